import Model

/// Decides when to delete removed containers' log files, long before their tasks are collected.
///
/// A log is redundant if it is empty or stored as a tree. Only the oldest logs are ever examined.
/// The count and size limits also bound the work of a starting daemon.
struct LogExpiry {
    /// A raw log whose container was removed.
    struct Log: Hashable {
        var id: ContainerID
        var ended: WallTime
        var sizeBytes: UInt64
        var isRedundant: Bool
    }

    /// How long an ended log's files are kept if it is empty or stored as a tree; else the minimum.
    static let age: Duration = .seconds(3_600)
    /// The most logs kept as files though empty or stored as trees; the oldest are deleted first.
    static let redundantCountMax = 2_048
    /// If more logs than this are not stored as trees, those older than `age` are deleted.
    static let unstoredCountMax = 4_096
    /// If logs not stored as trees exceed this total size, those older than `age` are deleted.
    static let unstoredSizeBytesMax: UInt64 = 1 << 30

    /// The logs that are empty or stored as trees, oldest first; `unstored` has the same order.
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
