import Glibc

/// Keeps the files that one download replaces for `undo`, as hard links where it can.
final class KeptVersions {
    private let folder: JournalFolder
    private let journal: String
    private let root: String
    private lazy var ownStore = folder.ownStore
    /// The store for each other file system, by device number.
    private var others: [UInt64: VersionStore] = [:]
    private var openFolders: [String: OutputFolder] = [:]
    /// For each `VersionStore.Unit` that has got a version, the first file's path.
    private var subjects: [String: String] = [:]
    private var addedBytes: UInt64 = 0
    private var copiedBytes: UInt64 = 0
    private var homeCount = 0

    /// How many small files of another file system are copied to where `git clean` cannot remove them.
    private static let homeCountMax = 100
    /// How much a download copies where hard links do not work.
    static let copiedSizeBytesMax: UInt64 = 256 << 20

    init(in folder: JournalFolder, of journal: JournalFile, root: String) {
        (self.folder, self.journal, self.root) = (folder, journal.name, root)
    }

    /// Keeps a file or link, and returns the real path of the version.
    func keep(_ file: LocalFile, being status: FileStatus) throws(FileTreeError) -> TreePath {
        let device = UInt64(file.folder.file.rawStatus?.st_dev ?? 0)
        var slot = try slot(for: status, in: others[device] ?? ownStore)
        var isKept = file.link(to: slot.file)
        let isAcross = !isKept && errno == EXDEV
        if isAcross || others[device] != nil, status.sizeBytes < VersionStore.largeSizeBytes,
            homeCount < Self.homeCountMax,
            let own = try? self.slot(for: status, in: ownStore),
            (try? file.copy(to: own.file)) != nil
        {
            if isKept { try? slot.file.remove() }
            (slot, isKept, homeCount) = (own, true, homeCount + 1)
        } else if isAcross, others[device] == nil {
            let isInRoot = Files.target(root).map { UInt64($0.st_dev) } == device
            others[device] =
                folder.addStore(in: isInRoot ? root : file.folder.localPath) ?? ownStore
            slot = try self.slot(for: status, in: others[device] ?? ownStore)
            isKept = file.link(to: slot.file)
        }
        if !isKept {
            guard copiedBytes + status.sizeBytes <= Self.copiedSizeBytesMax else {
                throw FileTreeError(
                    .limit,
                    "hard links do not work there, and a download copies at most "
                        + "\(Self.copiedSizeBytesMax >> 20) MiB")
            }
            try file.copy(to: slot.file)
            copiedBytes += status.sizeBytes
        }
        addedBytes += max(status.sizeBytes, 4_096)
        if subjects[slot.unit] == nil { subjects[slot.unit] = file.path }
        return TreePath(real: slot.file.path)
    }

    /// Gives a backup a second name outside the user's folders, if a hard link can do that.
    func link(_ backup: LocalFile) -> TreePath? {
        guard let status = backup.status, let slot = try? slot(for: status, in: ownStore),
            backup.link(to: slot.file)
        else { return nil }
        addedBytes += max(status.sizeBytes, 4_096)
        return TreePath(real: slot.file.path)
    }

    /// Forgets the open folders, which another client may remove between two batches.
    func close() { openFolders = [:] }

    /// Removes versions on the file system of `destination`; `false` if it has none.
    func makeRoom(in destination: String) -> Bool {
        close()
        let device = (Files.target(destination) ?? Files.target(root)).map { UInt64($0.st_dev) }
        return folder.stores.contains { $0.device == device && $0.makeRoom() }
    }

    /// Removes old versions if that is due; returns paths whose versions from this download are gone.
    func prune() -> [String] {
        let budget = others.values.reduce(ownStore.budgetBytes) { min($0, $1.budgetBytes) }
        if folder.isSurveyDue(adding: addedBytes, budgetBytes: budget) { folder.prune() }
        defer { (addedBytes, subjects) = (0, [:]) }
        return subjects.filter { !Files.exists($0.key) }.values.sorted()
    }

    /// Notes that a version has returned to the user's folder.
    func forget(_ version: TreePath) { subjects["/\(version)"] = nil }

    private func slot(for status: FileStatus, in store: VersionStore) throws(FileTreeError) -> (
        file: LocalFile, unit: String
    ) {
        let isLarge = status.sizeBytes >= VersionStore.largeSizeBytes
        let path = isLarge ? store.path : "\(store.path)/\(journal)"
        let parent: OutputFolder
        if let known = openFolders[path] {
            parent = known
        } else {
            try? Files.makeDirectory(path)
            parent = try .destination(path)
            openFolders[path] = parent
        }
        let number = String(UInt64.random(in: 0 ... .max), radix: 36)
        let file = LocalFile(Array((isLarge ? "\(journal).\(number)" : number).utf8), in: parent)
        return (file, isLarge ? file.path : path)
    }
}
