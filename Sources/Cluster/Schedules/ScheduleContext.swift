import Model

/// What schedules need to know about their node at one moment.
struct ScheduleContext {
    let now: Instant
    /// What this node's own clock shows, right or wrong.
    let wall: WallTime
    /// The time that most clocks have passed; `nil` while this node's clock disagrees with them.
    let agreedTime: WallTime?
    /// Why there is no agreed time.
    let disagreement: String?
    let ring: CandidateRing
    /// Whether the node takes work; one that is leaving writes no runs.
    let isActive: Bool
    let mutation: NodeMutation?
    private let agreement: ClockAgreement

    init(
        _ clock: NodeClock, _ ring: CandidateRing, _ lifecycle: Lifecycle,
        _ configuration: NodeConfiguration, at now: Instant
    ) {
        self.now = now
        self.ring = ring
        wall = clock.wall.time(at: now)
        agreedTime = clock.agreedTime(at: now)
        disagreement = agreedTime == nil ? clock.disagreement(at: now) : nil
        isActive = lifecycle.phase == .active
        mutation = configuration.mutation
        agreement = clock.agreement
    }

    /// The agreed time by clocks that were read after an instant; `nil` until they are.
    func agreedTime(since start: Instant) -> WallTime? {
        agreement.reached(since: start, own: wall, at: now)
    }
}
