/// Picks alternative names for incoming entries that conflict with local ones in a merge.
struct BesideNames {
    /// How many alternative names are tried per entry.
    static let countMax = 10_000

    private let suffix: [UInt8]
    /// The alternative names given so far, by the conflicting local path.
    private var given: [String: [UInt8]] = [:]

    init(suffix: String) {
        self.suffix = suffix.utf8.prefix(128).filter { $0 != .slash && $0 != 0 }
    }

    /// The names to try for a conflict copy, in order.
    ///
    /// For a database journal, the first name matches the database's conflict copy, as in
    /// `db.task-wal`.
    func candidates(for name: [UInt8], in folder: OutputFolder) -> some Sequence<[UInt8]> {
        let following = self.name(following: name, in: folder)
        return (0...Self.countMax).lazy.compactMap { [suffix] number -> [UInt8]? in
            guard number > 0 else {
                return following?.count ?? 0 <= TreeLimits.nameSizeBytesMax ? following : nil
            }
            let ending = suffix + (number == 1 && !suffix.isEmpty ? "" : ".\(number)").utf8
            return Array(name.prefix(TreeLimits.nameSizeBytesMax - ending.count)) + ending
        }
    }

    /// The name for a companion file, such as a journal, whose main file was renamed; else `nil`.
    func name(following name: [UInt8], in folder: OutputFolder) -> [UInt8]? {
        CompanionSet.split(name).flatMap { main, ending in
            given[folder.localPath(of: main)].map { $0 + ending }
        }
    }

    mutating func note(_ name: [UInt8], savedAs other: [UInt8], in folder: OutputFolder) {
        given[folder.localPath(of: name)] = other
    }

    static func exhaustion(beside name: [UInt8], in folder: OutputFolder) -> FileTreeError {
        FileTreeError(
            .limit,
            "\(FileTreeError.quoted(folder.localPath(of: name))) already has \(countMax) other "
                + "versions beside it; remove some")
    }
}
