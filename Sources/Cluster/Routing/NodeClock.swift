import Model

/// Converts the monotonic clock to the time of day, by this node's own unchecked clock.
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
    case schedules(Schedules.Timer)
    case queries(TaskQueries.Timer)
    case logs(LogService.Timer)
    case trees(TreeService.Timer)
    /// For `Snapshots`: a query is to be repeated, or has taken too long.
    case snapshot(SnapshotID)
    case checkpoints(CheckpointTaker.Timer)
    /// For `CheckpointInquiries`: a query is to be repeated, or has taken too long.
    case checkpointInquiry(UInt64)
    /// For `CheckpointRounds`: the queries of a round are to be repeated.
    indirect case checkpointRound(ContainerID, UInt64)
    /// For `LimitLedger`: a task that the table does not show as held counts no longer.
    case limits(TaskID)
    case lifecycle(Lifecycle.Timer)
    case admin(ClusterAdmin.Timer)
}

/// The time of day, and the timers of all components.
///
/// Timers share one heap, so those with the same deadline expire in the order in which they were set.
struct NodeClock: Sendable {
    private(set) var wall: WallClock
    var agreement: ClockAgreement
    private var timers = TimerHeap<NodeTimer>()
    /// Whether this node has `FeatureLevel.schedules`.
    private let isCompared: Bool

    init(_ wallTime: WallTime, _ configuration: NodeConfiguration, at now: Instant) {
        wall = WallClock(wallTime, at: now)
        agreement = ClockAgreement(mutation: configuration.mutation)
        isCompared = configuration.features >= .schedules
    }

    /// When the next timer expires, or the clocks are to be compared.
    var nextDeadline: Instant? {
        var next = timers.next
        next.bringForward(to: agreement.nextStep)
        return next
    }

    /// The latest time that this node's clock and most of its peers' have passed.
    ///
    /// It is `nil` unless they are known to agree, which needs an alarm to be set. It may step back.
    func agreedTime(at now: Instant) -> WallTime? {
        agreement.reached(own: wall.time(at: now), at: now)
    }

    /// Why there is no `agreedTime`, as a clause about this node: "its clock is 60 s behind …".
    func disagreement(at now: Instant) -> String? {
        agreement.disagreement(own: wall.time(at: now), at: now)
    }

    /// Takes a new reading of the wall clock.
    mutating func set(_ wallTime: WallTime, at now: Instant) {
        agreement.clockRead(jump: wallTime - wall.time(at: now), at: now)
        wall = WallClock(wallTime, at: now)
    }

    /// Takes in a peer's `ClockMessage`.
    mutating func received(_ bytes: [UInt8], from peer: NodeID, at now: Instant) -> [Action] {
        guard isCompared, let message = try? ClockMessage(decoding: bytes) else {
            return [.drop("malformed payload")]
        }
        return agreement.received(message, from: peer, own: wall.time(at: now), at: now)
    }

    mutating func schedule(_ timer: NodeTimer, due: Instant) { timers.insert(timer, due: due) }

    /// Takes out the first timer that has expired, if any.
    mutating func popExpired(at now: Instant) -> NodeTimer? { timers.popDue(at: now) }
}
