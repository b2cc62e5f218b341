import Glibc

/// Keeps the files that one download replaces for `undo`, each on its own file system.
final class KeptVersions {
    private let folder: JournalFolder
    private let journal: String
    private let root: String
    private lazy var ownStore = folder.stores.own
    private lazy var ownDevice = Files.target(folder.path)?.st_dev
    private lazy var rootDevice = Files.target(root)?.st_dev
    /// The stores on other file systems, by device number.
    private var others: [dev_t: VersionStore] = [:]
    private var openFolders: [String: OutputFolder] = [:]
    /// The stores that have got a version since the last survey, and the size of those versions.
    private var added: (stores: Set<String>, sizeBytes: UInt64) = ([], 0)
    private var copiedBytes: UInt64 = 0
    private var notes: [MergeNote] = []

    /// How much a download copies where hard links do not work.
    static let copiedSizeBytesMax: UInt64 = 256 << 20

    init(in folder: JournalFolder, of journal: JournalFile, root: String) {
        (self.folder, self.journal, self.root) = (folder, journal.name, root)
    }

    /// Keeps a file or link, as a hard link if it can, and returns the real path of the version.
    func keep(_ file: LocalFile, being status: FileStatus) throws(KeepingObstacle) -> TreePath {
        let device = file.folder.file.rawStatus?.st_dev ?? 0
        var (store, version) = (ownStore, LocalFile?.none)
        var isAcross = device != ownDevice
        if !isAcross {
            version = try link(file, being: status, into: store)
            // No hard link leads out of a bind mount either.
            isAcross = version == nil && errno == EXDEV
        }
        if isAcross {
            store = try otherStore(on: device, for: file)
            version = try link(file, being: status, into: store)
        }
        let kept = if let version { version } else { try copy(file, being: status, into: store) }
        count(status, in: store)
        return TreePath(real: kept.path)
    }

    /// Gives a small backup a second name outside the user's folders, if a hard link can do that.
    ///
    /// A large one gets none, so that deleting it frees its room; nor does one from another disk.
    func addSpare(of backup: LocalFile, from file: LocalFile) -> TreePath? {
        guard let status = backup.status, status.sizeBytes < VersionStore.largeSizeBytes,
            [backup, file].allSatisfy({ $0.folder.file.rawStatus?.st_dev == ownDevice }),
            let spare = try? link(backup, being: status, into: ownStore)
        else { return nil }
        count(status, in: ownStore)
        return TreePath(real: spare.path)
    }

    /// Forgets the open folders, which another client may remove between two batches.
    func close() { (openFolders, others) = ([:], [:]) }

    /// Removes versions on the file system of `destination`; `nil` if it has none.
    func makeRoom(in destination: String) -> [MergeNote]? {
        close()
        let device = (Files.target(destination) ?? Files.target(root)).map { UInt64($0.st_dev) }
        return StoreSurvey(folder).makeRoom(on: device)
    }

    /// Removes old versions if that is due, and returns what the user must know about the stores.
    func survey() -> [MergeNote] {
        defer { (added, notes) = (([], 0), []) }
        let survey = StoreSurvey(folder)
        let freeBytes = added.stores.map { VersionStore(path: $0).freeBytes }.min() ?? .max
        let isDue = survey.isDue(
            adding: added.sizeBytes, budgetBytes: VersionStore.budgetBytes(of: freeBytes))
        return notes + (isDue ? survey.prune(grown: added.stores) : [])
    }

    /// The project's store, or for a linked folder on a third disk the one that the user has offered.
    private func otherStore(on device: dev_t, for file: LocalFile) throws(KeepingObstacle)
        -> VersionStore
    {
        if let known = others[device] { return known }
        if device == rootDevice {
            guard let store = folder.stores.add(inProject: root) else {
                throw .failure("could not create \(VersionStores.projectPath)")
            }
            if folder.stores.nextToldBytes(of: store) == nil {
                notes.append(.newStore("\(root)/\(VersionStores.projectPath)"))
                folder.stores.setNextToldBytes(0, of: store)
            }
            others[device] = store
            return store
        }
        let above = sequence(first: file.folder.realPath ?? .root) { $0.isRoot ? nil : $0.parent }
            .map { "/\($0)" }.prefix { Files.status($0)?.st_dev == device }
        guard let store = folder.stores.add(inOffered: Array(above)) else {
            let top = above.last { Files.owner(ofEntry: $0) == geteuid() }
            throw .otherDisk(offer: top.map { "\($0)/\(VersionStores.offeredName)" })
        }
        others[device] = store
        return store
    }

    /// Makes a hard link in a store; `nil`, with `errno` set, if the file system cannot.
    private func link(_ file: LocalFile, being status: FileStatus, into store: VersionStore)
        throws(KeepingObstacle) -> LocalFile?
    {
        let slot = try slot(for: status, in: store)
        return file.link(to: slot) ? slot : nil
    }

    private func copy(_ file: LocalFile, being status: FileStatus, into store: VersionStore)
        throws(KeepingObstacle) -> LocalFile
    {
        guard copiedBytes + status.sizeBytes <= Self.copiedSizeBytesMax else {
            throw .failure(
                "hard links do not work there, and it copies at most "
                    + "\(Self.copiedSizeBytesMax >> 20) MiB of a download")
        }
        let slot = try slot(for: status, in: store)
        do { try file.copy(to: slot) } catch { throw .failure("\(error)") }
        copiedBytes += status.sizeBytes
        return slot
    }

    private func count(_ status: FileStatus, in store: VersionStore) {
        added.stores.insert(store.path)
        added.sizeBytes += max(status.sizeBytes, 4_096)
    }

    private func slot(for status: FileStatus, in store: VersionStore) throws(KeepingObstacle)
        -> LocalFile
    {
        let isLarge = status.sizeBytes >= VersionStore.largeSizeBytes
        let path = isLarge ? store.path : "\(store.path)/\(journal)"
        let parent: OutputFolder
        if let known = openFolders[path] {
            parent = known
        } else {
            try? Files.makeDirectory(path)
            do { parent = try .destination(path) } catch { throw .failure("\(error)") }
            openFolders[path] = parent
        }
        let number = String(UInt64.random(in: 0 ... .max), radix: 36)
        return LocalFile(Array((isLarge ? "\(journal).\(number)" : number).utf8), in: parent)
    }
}

/// Why a version cannot be kept for `undo`.
package enum KeepingObstacle: Error, Hashable, Sendable {
    /// The file is neither on the project's disk nor on that of the journals; making the folder
    /// `offer` would cure that.
    case otherDisk(offer: String?)
    case failure(String)
}
