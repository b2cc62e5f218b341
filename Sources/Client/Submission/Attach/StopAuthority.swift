import ControlAPI

/// Who can stop a signaled or canceled task, according to the connected node.
enum StopAuthority {
    /// The node that has it; its program has its grace, however long that is.
    case node
    /// The lock, which ends at once what waits, and by and by what a lost node had.
    case lock
    /// Nobody, until a majority of the lock's voters is in reach again.
    case nobody

    init(of task: TaskView, among nodes: [NodeView]) {
        // Another node may have the name of a lost one; the node that was asked knows who is who.
        let isHeld = task.state != .queued && task.waitsFor == nil
        if isHeld, nodes.contains(where: { $0.name == task.node && $0.state.isUp }) {
            self = .node
            return
        }
        let voters = nodes.filter(\.voter)
        let isCutOff = !voters.isEmpty && voters.count(where: \.state.isUp) <= voters.count / 2
        // An array's running chunks have their grace, and the lock ends those of lost nodes.
        let hasRunningChunks = task.array?.counts[.running] ?? 0 > 0 && task.waitsFor == nil
        self = isCutOff ? .nobody : hasRunningChunks ? .node : .lock
    }
}

/// Decides when the client gives up waiting for a task to stop.
///
/// One bad observation is not enough: a busy node may wrongly consider others dead, and the lock needs
/// a moment to elect a leader.
struct StopDeadline {
    /// How long the lock may be without a majority: whoever ends the client kills it soon.
    static let majorityWait: Duration = .seconds(5)
    /// How long the lock may take: more than the longest lease of a lost node.
    static let lockWait: Duration = .seconds(180)

    private var lastNode: ContinuousClock.Instant
    private var lastMajority: ContinuousClock.Instant

    init(at now: ContinuousClock.Instant) {
        lastNode = now
        lastMajority = now
    }

    /// Takes in another look, and tells whether the wait is over.
    mutating func isOver(_ prospect: StopAuthority, at now: ContinuousClock.Instant) -> Bool {
        if prospect == .node { lastNode = now }
        if prospect != .nobody { lastMajority = now }
        return now - lastMajority > StopDeadline.majorityWait
            || now - lastNode > StopDeadline.lockWait
    }
}
