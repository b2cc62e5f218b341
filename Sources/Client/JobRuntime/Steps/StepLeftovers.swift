import Glibc

/// Decides when to kill a step's leftover processes: as soon as they are idle.
///
/// So `program > >(gzip >out.gz)` can finish its file, but an idle server can't block the step.
struct StepLeftovers {
    enum Verdict: Equatable {
        case wait
        /// Kill the remaining processes, which have these names.
        case kill([String])
    }

    private(set) var deadline: ContinuousClock.Instant
    private let end: ContinuousClock.Instant
    private var last: [pid_t: ProcessTree.Status]

    /// How long the leftover processes may be idle before they are killed.
    static let window: Duration = .milliseconds(200)
    /// The most CPU ticks that leftover processes may use in one `window` and still count as idle
    /// (10% of a core).
    private static let idleTicksMax = 2

    /// Starts waiting for a step's leftover processes, once its last task has ended.
    init(_ processes: [pid_t: ProcessTree.Status], at now: ContinuousClock.Instant) {
        (last, deadline, end) = (processes, now + Self.window, now + JobProgram.killWait)
    }

    mutating func judge(_ processes: [pid_t: ProcessTree.Status], at now: ContinuousClock.Instant)
        -> Verdict
    {
        guard deadline <= now else { return .wait }
        let working = processes.filter { id, status in
            status.isBusy || status.ticks - (last[id]?.ticks ?? 0) > Self.idleTicksMax
        }
        (last, deadline) = (processes, now + Self.window)
        return working.isEmpty || end <= now
            ? .kill(Set(processes.values.map(\.name)).sorted()) : .wait
    }
}
