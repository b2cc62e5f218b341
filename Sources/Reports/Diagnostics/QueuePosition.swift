import Gossip
import Model
import Scheduling
import Table

/// Finds what is ahead of a queued task in the whole cluster, ignoring placement.
///
/// It scans the whole table, so only `client why` uses it, and task lists never do.
struct QueuePosition {
    /// A competing submitter, with its number of queued tasks at the waiting task's priority.
    ///
    /// It goes first, because its dominant share is smaller than that of the waiting task's
    /// submitter.
    private struct Rival {
        let name: String
        let share: Double
        let count: Int
    }

    private let ownShare: Double
    private var higherCount = 0
    private var rivals: [Rival] = []
    private var olderCount = 0
    private var firstCount = 0

    /// The most submitters listed in `text`.
    private static let namesMax = 5

    /// Finds what is ahead of `record`; `nil` if it is not waiting for its turn.
    init?(
        of record: TaskRecord, _ table: TaskTable, _ arrays: TaskArrays, _ gate: StartGate,
        _ holders: HolderIndex, _ membership: Membership
    ) {
        guard record.state == .queued,
            let task = table.record(record.queueID), Self.waitingCount(of: task, arrays, gate) > 0
        else { return nil }
        let key = QueueKey(task.spec)
        var equals: [String: Int] = [:]
        for other in table.records where other.spec.priority >= key.priority {
            let count = Self.waitingCount(of: other, arrays, gate)
            guard count > 0 else { continue }
            if other.spec.priority > key.priority {
                higherCount += count
            } else if QueueKey(other.spec).submitter != key.submitter {
                equals[QueueKey(other.spec).submitter, default: 0] += count
            } else if QueueKey(other.spec).isPut(before: key) {
                firstCount += count
            } else if Self.order(of: other) < Self.order(of: task) {
                olderCount += count
            }
        }
        var shares = holders.shares
        shares.capacity = holders.capacity(of: membership)
        let ownShare = shares.share(of: key.submitter)
        self.ownShare = ownShare
        rivals = equals.map {
            Rival(name: $0.key, share: shares.share(of: $0.key), count: $0.value)
        }
        .filter { $0.share < ownShare }.sorted { ($0.share, $0.name) < ($1.share, $1.name) }
    }

    /// Describes the tasks that are ahead in the queue; `nil` if there are none.
    var text: String? {
        var parts: [String] = []
        if higherCount > 0 { parts.append("\(Self.tasks(higherCount)) with a higher priority") }
        if !rivals.isEmpty {
            var names = rivals.prefix(Self.namesMax).map {
                "\($0.name.isEmpty ? "(unknown)" : $0.name) "
                    + "(\(Self.percent($0.share)), \($0.count) queued)"
            }
            if rivals.count > names.count { names.append("and \(rivals.count - names.count) more") }
            parts.append(
                "submitters with a smaller share of the cluster than its submitter's "
                    + "\(Self.percent(ownShare)): \(names.joined(separator: ", "))")
        }
        if firstCount > 0 {
            parts.append("\(Self.tasks(firstCount)) of the same submitter with --first")
        }
        if olderCount > 0 {
            parts.append("\(Self.tasks(olderCount, "older ")) of the same submitter")
        }
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// How many queued tasks a record stands for: 1 for a plain task, the number of queued members
    /// for an array, and 0 for a chunk.
    static func waitingCount(of record: TaskRecord, _ arrays: TaskArrays, _ gate: StartGate) -> Int
    {
        guard record.state == .queued, !record.isCancelRequested, record.kind.owner == nil,
            record.kind.hasState, !gate.holdsBack(record)
        else { return 0 }
        guard let array = arrays.report(record.id) else { return 1 }
        return array.obstacle == nil ? array.status.counts[.queued] ?? 0 : 0
    }

    /// The sort key among one submitter's tasks; the lowest starts first.
    static func order(of record: TaskRecord) -> (Int32, Int64, WallTime, TaskID) {
        let start = max(record.submitted, record.spec.notBefore ?? record.submitted)
        return (-record.spec.priority, -QueueKey(record.spec).place, start, record.id)
    }

    private static func tasks(_ count: Int, _ kind: String = "") -> String {
        "\(count) \(kind)\(count == 1 ? "task" : "tasks")"
    }

    private static func percent(_ share: Double) -> String {
        let tenths = Int((min(share, 1) * 1_000).rounded())
        return "\(tenths / 10)\(tenths % 10 == 0 ? "" : ".\(tenths % 10)")%"
    }
}
