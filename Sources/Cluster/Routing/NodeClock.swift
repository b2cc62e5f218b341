import Model

/// Converts the monotonic clock to the time of day, which is for display only.
struct WallClock: Sendable {
    private let reading: WallTime
    private let readAt: Instant

    init(_ reading: WallTime, at now: Instant) {
        self.reading = reading
        readAt = now
    }

    /// What the wall clock shows at an instant, going by its last reading.
    func time(at instant: Instant) -> WallTime { reading + (instant - readAt) }
}

/// A deadline, and the component that set it.
///
/// Timers are never canceled: the component checks whether one still matters when it expires.
enum NodeTimer: Sendable {
    case supervisor(ContainerSupervisor.Timer)
    /// For `PendingWrites`: the task's clients have waited long enough for other nodes' disks.
    case ackWaitEnded(TaskID)
    /// For `BulkCancels`: the cancel with this number takes its next step.
    case bulkCancel(UInt64)
    case gate(StartGate.Timer)
    case queries(TaskQueries.Timer)
    case logs(LogService.Timer)
    case trees(TreeService.Timer)
    /// For `Snapshots`: a query is to be repeated, or has taken too long.
    case snapshot(SnapshotID)
    case lifecycle(Lifecycle.Timer)
    case admin(ClusterAdmin.Timer)
}

/// The time of day, and the timers of all components.
///
/// Timers share one heap, so those with the same deadline expire in the order in which they were set.
struct NodeClock: Sendable {
    private(set) var wall: WallClock
    private var timers = TimerHeap<NodeTimer>()

    init(_ wallTime: WallTime, at now: Instant) {
        wall = WallClock(wallTime, at: now)
    }

    /// When the next timer expires.
    var nextDeadline: Instant? { timers.next }

    /// Takes a new reading of the wall clock.
    mutating func set(_ wallTime: WallTime, at now: Instant) { wall = WallClock(wallTime, at: now) }

    mutating func schedule(_ timer: NodeTimer, due: Instant) { timers.insert(timer, due: due) }

    /// Takes out the first timer that has expired, if any.
    mutating func popExpired(at now: Instant) -> NodeTimer? { timers.popDue(at: now) }
}
