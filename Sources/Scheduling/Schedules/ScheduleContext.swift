package import Content
package import Model
package import Table

/// What schedules need to know about their node at one moment.
package struct ScheduleContext {
    let now: Instant
    /// What this node's own clock shows, right or wrong.
    let wall: WallTime
    /// The time that most clocks have passed; `nil` while this node's clock disagrees with them.
    let agreedTime: WallTime?
    /// Why the nodes' clocks do not agree on the time, if they don't.
    let disagreement: String?
    let ring: CandidateRing
    let data: DataCatalog
    /// Whether the node takes work; one that is leaving writes no runs.
    let isActive: Bool
    let mutation: NodeMutation?
    private let agreement: ClockAgreement

    /// Reads the clocks at this instant.
    package init(
        _ clock: NodeClock, _ ring: CandidateRing, _ data: DataCatalog, isActive: Bool,
        mutation: NodeMutation?,
        at now: Instant
    ) {
        self.now = now
        self.ring = ring
        self.data = data
        wall = clock.wall.time(at: now)
        agreedTime = clock.agreedTime(at: now)
        disagreement = agreedTime == nil ? clock.disagreement(at: now) : nil
        (self.isActive, self.mutation) = (isActive, mutation)
        agreement = clock.agreement
    }

    /// The agreed time from clocks read after `start`; `nil` until they have been read.
    func agreedTime(since start: Instant) -> WallTime? {
        agreement.reached(since: start, own: wall, at: now)
    }
}
