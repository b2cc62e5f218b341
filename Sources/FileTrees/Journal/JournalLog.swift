import Glibc

/// The entries of one download, in memory and in its `JournalFile`.
///
/// The file is made by the first change. Its owner must hold the journal's lock.
struct JournalLog {
    /// The file; `nil` if the entries are only in memory.
    let file: JournalFile?
    private(set) var entries: [TreePath: JournalEntry] = [:]
    /// The paths that are not final yet, by rank or chunk.
    private(set) var open: [Int: Set<TreePath>] = [:]
    /// Why the file could not be written during this batch.
    private(set) var failure: FileTreeError?

    private let header: JournalHeader
    private var paths: [UInt64: TreePath] = [:]
    /// The hashes of new files' paths that are only in the file, since a data set has millions.
    private var created: Set<UInt64> = []
    private var descriptor: Descriptor?
    /// The file's status after the last batch.
    private var known: FileStatus?
    /// How many of the file's records later ones have replaced; `nil` if it must be written again.
    private var staleCount: Int?
    private var isSynced = true

    /// How many replaced records a file may have beyond the number of its entries.
    static let staleCountMax = 10_000
    /// The number of entries from which those of new files are no longer kept in memory.
    private static let cachedCountMax = 100_000

    init(_ file: JournalFile?, _ header: JournalHeader) {
        (self.file, self.header) = (file, header)
    }

    /// Begins a batch; returns whether another client has changed the file, which is then read again.
    mutating func begin() -> Bool {
        failure = nil
        guard let file, case let status = file.status, status != known else { return false }
        self = JournalLog(file, header)
        known = status
        for entry in file.entries.values { index(entry) }
        return true
    }

    mutating func end() {
        guard descriptor.take() != nil else { return }
        known = file?.status
    }

    /// Makes the file ready for an entry; `false` if it cannot be written.
    mutating func prepare() -> Bool {
        guard let file, failure == nil else { return false }
        if staleCount.map({ $0 > entries.count + created.count + Self.staleCountMax }) ?? true {
            // This also drops a torn record, which would hide all later ones.
            let all = created.isEmpty ? entries : file.entries.merging(entries) { $1 }
            let draft = "\(file.path).tmp"
            guard let new = Descriptor(path: draft, O_WRONLY | O_CREAT | O_TRUNC),
                new.write(JournalFile.encode(header, all.values)),
                all.isEmpty || fsync(new.number) == 0, rename(draft, file.path) == 0
            else {
                defer { unlink(draft) }
                return fail()
            }
            (descriptor, staleCount) = (new, 0)
        }
        descriptor = descriptor ?? Descriptor(path: file.path, O_WRONLY | O_APPEND)
        return descriptor != nil || fail()
    }

    mutating func add(_ entry: JournalEntry) {
        let isWritten =
            prepare() && (descriptor?.write(JournalFile.record(entry.encode)) == true || fail())
        isSynced = false
        if entries[entry.path] != nil {
            staleCount? += 1
        } else if entries.count >= Self.cachedCountMax, entry.before == nil, entry.round == nil,
            isWritten || file == nil
        {
            created.insert(entry.path.stableHash)
            return
        }
        index(entry)
    }

    /// Flushes the file to the disk; returns whether anything was new.
    mutating func sync() -> Bool {
        guard !isSynced, let file, let opened = Descriptor(path: file.path) else { return false }
        isSynced = true
        withExtendedLifetime(opened) { _ = fsync(opened.number) }
        return true
    }

    /// The entry of a path, at which `local` is now.
    func entry(at path: TreePath, having local: FileStatus?) -> JournalEntry? {
        entries[path]
            ?? (!created.isEmpty && created.contains(path.stableHash)
                ? JournalEntry(path: path, after: local) : nil)
    }

    /// The entry whose change has left this very file.
    func entry(leaving local: FileStatus) -> JournalEntry? {
        paths[local.inode].flatMap { entries[$0] }.flatMap {
            local.isSameFile(as: $0.after) ? $0 : nil
        }
    }

    private mutating func index(_ entry: JournalEntry) {
        if let old = entries.updateValue(entry, forKey: entry.path) {
            if let inode = old.after?.inode, paths[inode] == old.path { paths[inode] = nil }
            if let round = old.round { open[round.writer]?.remove(old.path) }
        }
        if let after = entry.after { paths[after.inode] = entry.path }
        if let round = entry.round { open[round.writer, default: []].insert(entry.path) }
        if entry.before == nil, entry.after == nil {
            entries[entry.path] = nil
            created.remove(entry.path.stableHash)
        }
    }

    private mutating func fail() -> Bool {
        let path = file?.path ?? ""
        (failure, staleCount) = (.system("write the journal", path), nil)
        return false
    }
}
