import ControlAPI

/// Who can stop a signaled or canceled task, according to the connected node.
enum StopAuthority {
    /// The task's own node can stop the task, which may take the full grace period.
    case node
    /// The lock closes the task: at once if it is queued, and later if its node is lost.
    case lock
    /// Nothing can stop the task until a majority of the lock's voters is reachable again.
    case nobody

    init(of task: TaskView, among nodes: [NodeView]) {
        // Check `waitsFor` as well as the node's name: if the task's node was lost, a live node may
        // have reused that name.
        let isHeld = task.state != .queued && task.waitsFor == nil
        if isHeld, nodes.contains(where: { $0.name == task.node && $0.state.isUp }) {
            self = .node
            return
        }
        let voters = nodes.filter(\.voter)
        let isCutOff = !voters.isEmpty && voters.count(where: \.state.isUp) <= voters.count / 2
        // Live nodes stop their chunks with a grace period; the lock closes chunks on lost nodes.
        let hasRunningChunks = task.array?.counts[.running] ?? 0 > 0 && task.waitsFor == nil
        self = isCutOff ? .nobody : hasRunningChunks ? .node : .lock
    }
}

/// Decides when the client gives up waiting for a task to stop.
///
/// One bad observation is not enough: a busy node may wrongly consider others dead, and the lock needs
/// a moment to elect a leader.
struct StopDeadline {
    /// How long to wait without a quorum; short, since the client may soon be killed.
    static let majorityWait: Duration = .seconds(5)
    /// How long to wait for the lock to close the task; it exceeds the longest lease that a lost
    /// node can hold.
    static let lockWait: Duration = .seconds(180)

    private var lastNode: ContinuousClock.Instant
    private var lastMajority: ContinuousClock.Instant

    init(at now: ContinuousClock.Instant) {
        lastNode = now
        lastMajority = now
    }

    /// Records a poll's result, and returns whether to stop waiting.
    mutating func isOver(_ prospect: StopAuthority, at now: ContinuousClock.Instant) -> Bool {
        if prospect == .node { lastNode = now }
        if prospect != .nobody { lastMajority = now }
        return now - lastMajority > StopDeadline.majorityWait
            || now - lastNode > StopDeadline.lockWait
    }
}
