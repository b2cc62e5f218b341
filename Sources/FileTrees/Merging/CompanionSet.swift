import Glibc

/// A local file and the files that must stay consistent with it, such as SQLite's journals.
struct CompanionSet {
    /// A file named like the main file plus a suffix.
    struct Companion {
        let name: [UInt8]
        let suffix: [UInt8]
        let status: FileStatus

        /// Whether this is a database journal rather than an index file; a stale journal corrupts
        /// data.
        var isJournal: Bool { suffix.first == UInt8(ascii: "-") }
    }

    static let journalSuffixes = ["-wal", "-shm", "-journal"].map { Array($0.utf8) }
    private static let suffixes = journalSuffixes + [".bai", ".csi", ".tbi"].map { Array($0.utf8) }

    /// The companion files, such as database journals, that exist beside the main file.
    let companions: [Companion]
    private let main: (name: [UInt8], status: FileStatus)
    private let folder: Descriptor

    /// Finds the main file and companions, such as a database and its journals, that `name` belongs
    /// to.
    ///
    /// The result is `nil` if the main file is missing, or if `name` is a file without companions.
    init?(around name: [UInt8], in folder: Descriptor) {
        func status(of name: [UInt8]) -> FileStatus? {
            folder.status(of: FileName(name)).flatMap { $0.kind == .file ? $0 : nil }
        }
        let mainName = Self.split(name)?.main ?? name
        guard let mainStatus = status(of: mainName) else { return nil }
        companions = Self.suffixes.compactMap { suffix in
            status(of: mainName + suffix).map {
                Companion(name: mainName + suffix, suffix: suffix, status: $0)
            }
        }
        guard mainName != name || !companions.isEmpty else { return nil }
        (main, self.folder) = ((mainName, mainStatus), folder)
    }

    /// Splits a companion file's name, such as `db-wal`, into main name and suffix; else `nil`.
    static func split(_ name: [UInt8]) -> (main: [UInt8], suffix: [UInt8])? {
        suffixes.first { name.count > $0.count && name.suffix($0.count).elementsEqual($0) }
            .map { (Array(name.dropLast($0.count)), $0) }
    }

    /// Whether the main file or a companion has changed, or is locked by a program.
    func isInUse(isUnchanged: (FileStatus) -> Bool) -> Bool {
        ([main] + companions.map { ($0.name, $0.status) }).contains {
            !isUnchanged($0.status) || Self.isLocked($0.name, in: folder)
        }
    }

    /// Whether a program holds a lock on a file.
    static func isLocked(_ name: [UInt8], in folder: Descriptor) -> Bool {
        guard let file = folder.openFile(FileName(name)) else { return false }
        var lock = flock()
        lock.l_type = Int16(F_WRLCK)
        return withExtendedLifetime(file) {
            fcntl(file.number, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK
        }
    }
}

extension TreePath {
    /// The main file that this companion file belongs to, such as a journal's database; `nil` if
    /// this is not a companion file.
    package var mainFile: TreePath? {
        CompanionSet.split(name).map { parent.appending($0.main[...]) }
    }

    /// Whether this is named like a database journal, a file that databases routinely create and
    /// delete.
    package var isJournal: Bool { CompanionSet.split(name)?.suffix.first == UInt8(ascii: "-") }

    /// The path of this journal's database, judged by name; `nil` if this is not a journal.
    package var database: TreePath? { isJournal ? mainFile : nil }

    /// The paths of the possible journal files of the database at this path.
    package var journals: [TreePath] {
        CompanionSet.journalSuffixes.map { TreePath(unchecked: bytes + $0) }
    }

    /// Whether this is a database journal with data, not an empty or `-shm` file left by a reader.
    package func holdsRows(sizeBytes: UInt64) -> Bool {
        isJournal && sizeBytes > 0 && !bytes.suffix(4).elementsEqual("-shm".utf8)
    }
}
