import FileTrees

/// The files that a task had open for writing, saved to disk for use by the final checkpoint and by
/// a restarted daemon.
struct OpenFileRecord: Equatable {
    /// The files treated as logs, because they stayed open for a whole checkpoint interval.
    var logs: Set<TreePath> = []
    /// An arbitrary non-log file that was open for writing, and so may be half-written.
    var unfinished: TreePath?
    /// When the `unfinished` file was seen open, by the clock that timestamps files.
    var seenNanoseconds: Int64 = 0

    /// The encoded record: the time, `unfinished` and `logs`, separated by NUL bytes.
    var bytes: [UInt8] {
        let fields = [Array("\(seenNanoseconds)".utf8), unfinished?.bytes ?? []]
        return Array((fields + logs.sorted().map(\.bytes)).joined(separator: [0]))
    }
}

extension OpenFileRecord {
    /// Decodes `bytes`; empty input means that nothing was open.
    init(_ bytes: [UInt8]) {
        let fields = bytes.split(separator: 0, omittingEmptySubsequences: false).map(Array.init)
        guard fields.count >= 2 else {
            self.init()
            return
        }
        self.init(
            logs: Set(fields.dropFirst(2).compactMap(TreePath.init(valid:))),
            unfinished: TreePath(valid: fields[1]),
            seenNanoseconds: Int64(String(decoding: fields[0], as: UTF8.self)) ?? 0)
    }
}
