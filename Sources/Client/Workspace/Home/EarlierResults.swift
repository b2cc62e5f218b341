import Console
import ControlAPI
import FileTrees
import Model

/// What a project's tasks have left in the home; its next runs get that, and so can add to it.
///
/// A name goes only while all in it is as it came from the cluster, so nothing of the user's leaves
/// this machine, and no task sees just a part of a folder.
struct EarlierResults {
    private let memo = Memo.results(LocalUser.current.variables)
    private let prefix: String

    /// How many names go along, the newest first, and their bounds together and for each.
    private static let nameCountMax = 64
    private static let sizeBytesMax: UInt64 = 256 << 20
    private static let entryCountMax = 2_000

    init(ofProject top: String) {
        prefix = BlobDigest(hashing: Array(top.utf8)).hex.prefix(16) + " "
    }

    /// Remembers the topmost of these entries of a task's home that belong to one program.
    func add(_ paths: Set<TreePath>) {
        let shared =
            (MissedPaths.sharedFolders + [".local/state"]).compactMap(HomePath.place) + [.taskHome]
        let tops = paths.filter { shared.contains($0.parent) && !shared.contains($0) }
        let names = tops.sorted().prefix(Self.nameCountMax).map { $0.shownFromHome.dropFirst(2) }
        _ = memo.add(names.filter { !$0.contains(where: \.isNewline) }.map { prefix + $0 })
    }

    /// The absolute paths that go with the next run.
    func paths(in home: UserHome) -> [String] {
        let names = memo.lines.filter { $0.hasPrefix(prefix) }.suffix(Self.nameCountMax)
        guard !names.isEmpty, let origins = UploadCacheFolder()?.origins(for: "") else { return [] }
        var roomBytes = Self.sizeBytesMax
        return names.reversed().map { "\(home.real)/\($0.dropFirst(prefix.count))" }.filter {
            let sizeBytes = origins.downloadedSizeBytes(at: $0, entryCountMax: Self.entryCountMax)
            guard let sizeBytes, sizeBytes <= roomBytes else { return false }
            roomBytes -= sizeBytes
            return true
        }
    }
}
