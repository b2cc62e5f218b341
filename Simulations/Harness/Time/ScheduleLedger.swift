import Cluster
import Model

/// One schedule: what its client wants, and what became of its runs by containers and the lock's closes.
///
/// Runs are named by their due minute, which is a multiple of `interval`.
struct ScheduleLedger {
    let id: TaskID
    let spec: TaskSpec
    /// The minutes between two runs.
    let interval: Int64

    // What the client does, in virtual nanoseconds.
    var addAt: Int64 = 0
    var pause: Range<Int64>?
    var runNowAt: Int64?
    var removeAt: Int64?

    /// The machine that was last asked to add it.
    var machine: Int?
    /// When a node first acknowledged it.
    var acknowledged: Int64?
    /// Since when every node has shown it as paused.
    var pausedEverywhere: Int64?
    /// When a run last started for the first time.
    private(set) var lastStart = Int64.min
    /// The task of each run that has a record.
    private(set) var tasks: [Int64: TaskID] = [:]
    private var started: Set<Int64> = []
    /// The runs that the lock has closed, other than by a skip.
    private var ended: Set<Int64> = []
    private var skipped: [ClosedRange<Int64>] = []

    init(id: TaskID, spec: TaskSpec, interval: Int64) {
        (self.id, self.spec, self.interval) = (id, spec, interval)
    }

    // MARK: Events

    /// A node has a record of a run; returns what is wrong with that.
    mutating func identify(_ task: TaskID, due: Int64) -> String? {
        guard due.isMultiple(of: interval) else { return "does not match its expression" }
        defer { tasks[due] = task }
        return tasks[due].map { "has two IDs, \($0) and \(task)" }
    }

    /// A run's program has started; returns whether for the first time.
    mutating func didStart(_ due: Int64, at time: Int64) -> Bool {
        guard started.insert(due).inserted else { return false }
        lastStart = time
        return true
    }

    /// The lock has closed a run that was not skipped.
    mutating func didEnd(_ due: Int64) { ended.insert(due) }

    /// The lock has closed runs as skipped; returns one of them that has started, if any.
    mutating func didSkip(_ dues: ClosedRange<Int64>) -> Int64? {
        skipped.append(dues)
        return started.filter(dues.contains).min()
    }

    // MARK: Queries

    func isSkipped(_ due: Int64) -> Bool { skipped.contains { $0.contains(due) } }

    /// The first run in a range of minutes that has neither ended nor been skipped.
    func firstUnaccounted(after first: Int64, through last: Int64) -> Int64? {
        stride(from: (first / interval + 1) * interval, through: last, by: Int(interval))
            .first { !ended.contains($0) && !isSkipped($0) }
    }

    /// The runs that a skip of the run at `due` covers.
    func dues(coveredBy skip: RunSkip, from due: Int64) -> ClosedRange<Int64> {
        due...(skip.cause == .removed ? .max : due + Int64(skip.count - 1) * interval)
    }
}
