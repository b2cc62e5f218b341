import FileTrees
import Glibc
import Model

/// Packs one rank's checkpoint folder as its part of a multi-node checkpoint.
struct PartPacker: Sendable {
    let folder: CheckpointFolder
    let blobs: BlobStore

    /// The most entries per directory that `outside` examines.
    private static let outsideCountMax = 1_024

    /// The file with the `RankPart.Notes` recorded before the program started.
    private var startFile: String { "\(folder.records)/part-start" }
    /// A marker file present only on rank 0, whose checkpoint part includes unchanged files too.
    private var leaderMark: String { "\(folder.records)/part-leader" }

    /// When `prepare` ran; `nil` if the container is no rank, or an older release started it.
    var prepared: WallTime? { Files.written(startFile) }

    /// Records the metadata of the files in the checkpoint folder before the program starts.
    func prepare(isLeader: Bool) {
        var initial: [TreePath: EntryVersion] = [:]
        var options = PackOptions()
        options.filter = { path, status in
            if folder.contains(path) { initial[path] = EntryVersion(status) }
            return .descend
        }
        // Ignore errors: an empty or unreadable folder simply has no files to record.
        _ = try? folder.pack(into: blobs.writer(for: .outputs), options: options)
        var notes = RankPart.Notes()
        notes.initial = initial
        if isLeader { try? Files.write([], to: leaderMark) }
        try? Files.replace(startFile, with: notes.encoded)
    }

    /// Packs the folder with its `RankPart.Notes`; flush the `FolderJournal` first.
    func pack(into writer: TreeWriter, options: PackOptions, end: RankPart.End? = nil) throws
        -> FileTree
    {
        var notes =
            Files.read(startFile).flatMap { try? RankPart.Notes(decoding: $0) } ?? RankPart.Notes()
        (notes.moves, notes.end) = (FolderJournal.savedMoves(of: folder), end)
        notes.outside = outside
        var options = options
        var omitted: Set<TreePath> = []
        if let initial = notes.initial, !Files.exists(leaderMark) {
            options.filter = { [mapped = options.uncachedPaths] path, status in
                guard status.kind != .folder, !mapped.contains(path),
                    let version = initial[path], version == EntryVersion(status)
                else { return .include }
                omitted.insert(path)
                return .skip
            }
        }
        var listing = FileListing()
        do {
            let tree = try folder.pack(into: writer, options: options)
            listing = try FileListing(tree.digest, from: blobs.treeSource)
        } catch let failure as CheckpointFailure where failure.cause == .empty {
            // An empty folder is fine: other ranks may have files.
        }
        notes.omitted = omitted
        return try RankPart(listing, notes).write(into: writer)
    }

    /// The non-empty folders that the rank changed outside its checkpoint folders.
    ///
    /// Only the siblings of a checkpoint folder, and of its ancestors, are examined.
    private var outside: Set<TreePath> {
        guard let start = prepared else { return [] }
        var found: Set<TreePath> = []
        for path in folder.paths where !path.isRoot {
            var parent = ""
            for next in Files.components("\(path)") {
                let place = "\(folder.work.root)/\(parent)"
                for name in Files.names(in: place).sorted().prefix(Self.outsideCountMax) {
                    guard let other = try? TreePath(parent + name), !folder.contains(other),
                        !other.contains(path), Self.isFolder(place + name),
                        Files.written(place + name).map({ $0 >= start }) == true,
                        !Files.names(in: place + name).isEmpty
                    else { continue }
                    found.insert(other)
                }
                guard Self.isFolder(place + next) else { break }
                parent += "\(next)/"
            }
        }
        return found
    }

    private static func isFolder(_ path: String) -> Bool {
        Files.status(path).map { $0.st_mode & S_IFMT } == S_IFDIR
    }
}

extension RankPart.End {
    init(_ end: FolderEnd, _ occasion: CheckpointRequest.Occasion, moves: [FolderMove]) {
        let changed = max(end.survey.latestChange?.nanoseconds ?? 0, moves.last?.nanoseconds ?? 0)
        self.init(
            !end.isTrusted ? .none : occasion == .failed ? .failure : .success,
            cut: end.cut ?? WallTime(milliseconds: 0),
            changed: WallTime(milliseconds: changed / 1_000_000), doubtfulFile: end.doubtfulFile)
        wasStopped = end.wasStopped
    }
}
