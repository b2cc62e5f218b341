import Cluster
import Model

/// Records what a schedule's client did, and which of the schedule's runs were seen in containers
/// and in the lock.
///
/// A run's number is its due minute, a multiple of `interval`. If the schedule fires again in the
/// minutes that repeat when clocks are put back, `shift` is added to all later numbers to keep them
/// unique.
struct ScheduleLedger {
    let id: TaskID
    var spec: TaskSpec
    /// The minutes between two runs.
    let interval: Int64
    /// The minutes that occur twice, and so have two runs.
    let repeated: ClosedRange<Int64>?
    private let zone: FastZone

    /// The amount added to minute numbers after clocks are put back, to keep them unique.
    ///
    /// It exceeds the length of `repeated`, and is a multiple of every possible `interval`.
    private static let shift: Int64 = 60

    // The times of the client's actions, in virtual nanoseconds.
    var addAt: Int64 = 0
    var pause: Range<Int64>?
    var runNowAt: Int64?
    var removeAt: Int64?

    /// The machine that was last asked to add the schedule.
    var machine: Int?
    /// When a node first acknowledged the schedule.
    var acknowledged: Int64?
    /// Since when every node has shown the schedule as paused.
    var pausedEverywhere: Int64?
    /// The outputs of the last run that the lock has closed as complete, if they were stored.
    var lastOutputs = AttemptOutputs()
    /// The latest start of a run, not counting restarts.
    private(set) var lastStart = Int64.min
    /// The task of each run that has a record.
    private(set) var tasks: [Int64: TaskID] = [:]
    private var started: Set<Int64> = []
    /// The due minutes of the runs that the lock has closed, excluding skipped runs.
    private var ended: Set<Int64> = []
    private var skipped: [ClosedRange<Int64>] = []

    init(id: TaskID, spec: TaskSpec, interval: Int64, zone: FastZone, repeats: Bool) {
        (self.id, self.spec, self.interval, self.zone) = (id, spec, interval, zone)
        repeated = repeats ? zone.fold?.minutes : nil
    }

    // MARK: Events

    /// Records a scheduled run's task ID; returns an error text if the run's time is not in the
    /// schedule, or if the run already has another ID.
    mutating func identify(_ task: TaskID, due: Int64) -> String? {
        guard due.isMultiple(of: interval) else { return "does not match its expression" }
        defer { tasks[due] = task }
        return tasks[due].map { "has two IDs, \($0) and \(task)" }
    }

    /// Records that a run's program has started; returns whether this is its first start.
    mutating func didStart(_ due: Int64, at time: Int64) -> Bool {
        guard started.insert(due).inserted else { return false }
        lastStart = time
        return true
    }

    /// Records that the lock has closed a run that was not skipped.
    mutating func didEnd(_ due: Int64) { ended.insert(due) }

    /// Records that the lock has skipped the runs in `dues`; if one of those runs had started
    /// anyway, returns its due minute.
    mutating func didSkip(_ dues: ClosedRange<Int64>) -> Int64? {
        skipped.append(dues)
        return started.filter(dues.contains).min()
    }

    // MARK: Queries

    /// The minute number that identifies a scheduled run.
    ///
    /// Once clocks have been put back, `shift` is added, so that repeated local minutes get
    /// distinct numbers.
    func minute(of due: DueTime) -> Int64 {
        guard let repeated, due.isRepeat || due.minute.value > repeated.upperBound else {
            return due.minute.value
        }
        return due.minute.value + Self.shift
    }

    /// The number of the latest minute that the schedule's time zone has reached at `time`.
    func latestMinute(at time: WallTime) -> Int64 {
        guard repeated != nil, let fold = zone.fold, fold.at <= time else {
            return zone.latestMinute(at: time)
        }
        return zone.latestMinute(at: time, sinceFold: true) + Self.shift
    }

    /// The wall time at which minute number `due` begins; the minute must be within a day of
    /// `time`.
    func instant(of due: Int64, near time: WallTime) -> WallTime {
        var (early, late) = (time.milliseconds - 86_400_000, time.milliseconds + 86_400_000)
        while late - early > 1 {
            let middle = (early + late) / 2
            let isDue = latestMinute(at: WallTime(milliseconds: middle)) >= due
            if isDue { late = middle } else { early = middle }
        }
        return WallTime(milliseconds: late)
    }

    func isSkipped(_ due: Int64) -> Bool { skipped.contains { $0.contains(due) } }

    /// The first run in a range of minutes that has neither ended nor been skipped.
    func firstUnaccounted(after first: Int64, through last: Int64) -> Int64? {
        stride(from: (first / interval + 1) * interval, through: last, by: Int(interval))
            .first { exists($0) && !ended.contains($0) && !isSkipped($0) }
    }

    /// The range of scheduled times, in minutes, of the runs that `skip` skips; the first run is at
    /// `due`.
    func dues(coveredBy skip: RunSkip, from due: DueTime) -> ClosedRange<Int64> {
        var last = due
        last.minute.value += Int64(skip.count - 1) * interval
        guard skip.cause == .removed else { return minute(of: due)...minute(of: last) }
        // Removing a schedule skips all its later runs. But if the first skipped run is in the
        // minutes that repeat when clocks go back, this skip ends with those minutes.
        guard due.isRepeat, let repeated else { return minute(of: due)...Int64.max }
        return minute(of: due)...(repeated.upperBound + Self.shift)
    }

    /// Whether `due` is a valid minute number; the numbering has a gap where clocks are put back.
    private func exists(_ due: Int64) -> Bool {
        repeated.map { due <= $0.upperBound || due >= $0.lowerBound + Self.shift } ?? true
    }
}
