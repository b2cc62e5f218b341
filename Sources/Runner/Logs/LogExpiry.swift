import Model

/// Decides when to delete the log files of removed containers, which happens long before their
/// tasks are collected.
///
/// A log's files are redundant if the log is empty or in the blob store. Only the oldest logs are
/// ever examined. The count and size limits also bound the daemon's work at startup.
struct LogExpiry {
    /// A raw log whose container was removed.
    struct Log: Hashable {
        var id: ContainerID
        var ended: WallTime
        var sizeBytes: UInt64
        var isRedundant: Bool
    }

    /// How long the files of an ended log are kept if the log is empty or in the blob store.
    ///
    /// Other logs are kept at least this long.
    static let age: Duration = .seconds(3_600)
    /// The maximum number of redundant logs (empty, or already in the blob store) that stay on disk
    /// as files; the oldest are deleted first.
    static let redundantCountMax = 2_048
    /// The limit on logs that have no copy in the blob store; above it, logs older than `age` are
    /// deleted.
    static let unstoredCountMax = 4_096
    /// The limit on the total size of logs that have no copy in the blob store; above it, logs
    /// older than `age` are deleted.
    static let unstoredSizeBytesMax: UInt64 = 1 << 30

    /// The logs that are empty or in the blob store, oldest first; `unstored` lists the other logs,
    /// also oldest first.
    private var redundant: [Log] = []
    private var unstored: [Log] = []
    private var unstoredSizeBytes: UInt64 = 0
    private var known: Set<ContainerID> = []

    mutating func add(_ log: Log) {
        guard known.insert(log.id).inserted else { return }
        if log.isRedundant {
            LogExpiry.insert(log, into: &redundant)
        } else {
            LogExpiry.insert(log, into: &unstored)
            unstoredSizeBytes += log.sizeBytes
        }
    }

    /// Forgets a log that was removed with its task.
    mutating func remove(_ id: ContainerID) {
        guard known.remove(id) != nil else { return }
        if let index = redundant.firstIndex(where: { $0.id == id }) {
            redundant.remove(at: index)
        } else if let index = unstored.firstIndex(where: { $0.id == id }) {
            unstoredSizeBytes -= unstored.remove(at: index).sizeBytes
        }
    }

    /// Removes and returns the logs that have expired by `now`.
    mutating func takeDue(at now: WallTime) -> [Log] {
        let oldCount = redundant.prefix { now - $0.ended >= LogExpiry.age }.count
        var due = Array(redundant.prefix(max(oldCount, redundant.count - Self.redundantCountMax)))
        redundant.removeFirst(due.count)
        var count = 0
        for log in unstored {
            guard now - log.ended >= LogExpiry.age,
                unstored.count - count > LogExpiry.unstoredCountMax
                    || unstoredSizeBytes > LogExpiry.unstoredSizeBytesMax
            else { break }
            unstoredSizeBytes -= log.sizeBytes
            count += 1
        }
        due += unstored.prefix(count)
        unstored.removeFirst(count)
        for log in due { known.remove(log.id) }
        return due
    }

    private static func insert(_ log: Log, into logs: inout [Log]) {
        logs.insert(log, at: logs.lastIndex { $0.ended <= log.ended }.map { $0 + 1 } ?? 0)
    }
}
