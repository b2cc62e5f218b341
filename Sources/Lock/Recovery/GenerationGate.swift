import Model

/// Decides what to do with a message of another generation of the lock.
///
/// Messages carry their generation, unless it is the first. A node rejects earlier generations.
/// While in contact with a quorum, it accepts a later generation only from that generation's
/// leader.
struct GenerationGate: Sendable {
    enum Action: Sendable {
        case deliver
        case drop
        /// The sender is in an earlier generation: send it a redirect with the current one.
        case redirect
        /// Switch this node to the message's generation, then deliver the message.
        case follow
        /// Two generations are live and this node is in the older: end its session, and switch.
        case yield
    }

    /// The largest accepted jump in generation number.
    ///
    /// It is far more than a node could fall behind by missing forced quorums.
    static let stepMax: UInt32 = 1 << 20
    /// The largest jump in generation number that one forced quorum causes, plus a margin.
    private static let usualStepMax: UInt32 = 1 << 13
    /// For this long after a generation change, a further jump above `usualStepMax` is refused.
    private static let largeStepInterval: Duration = .seconds(60)
    /// The minimum time between two reports of a competing live generation.
    private static let reportInterval: Duration = .seconds(60)

    private let configuration: LockConfiguration
    /// A later generation seen during the startup check for disk rollback, and its sender.
    private var deferred: (generation: UInt32, sender: NodeID)?
    /// When this node last followed another node into a later generation.
    private var followedAt: Instant?
    /// When this node last reported a competing live generation.
    private var reportedAt: Instant?

    init(configuration: LockConfiguration) { self.configuration = configuration }

    /// Decides how to handle a lock message that was sent in `generation`.
    ///
    /// This node does not reveal a generation that it forced until that is on disk (`isUnwritten`).
    /// During the startup rollback check, it defers later generations so its leader can reply
    /// first.
    mutating func admit(
        _ message: LockMessage, of generation: UInt32, from sender: NodeID, view: QuorumView,
        isUnwritten: Bool, isPolling: Bool, at now: Instant, emit: (LockEffect) -> Void
    ) -> Action {
        if isUnwritten, generation <= view.generation { return .drop }
        if generation == view.generation { return .deliver }
        if generation < view.generation {
            return configuration.mutation.isOn(.heedsOldGenerations) ? .deliver : .redirect
        }
        guard !view.isHalted, isCredible(step: generation - view.generation, at: now) else {
            return .drop
        }
        if view.hasQuorumContact {
            guard case .redirect(sender?) = message else { return .drop }
            return meetOtherLock(generation, leader: sender, view: view, at: now, emit: emit)
        }
        guard message.showsLock else { return .drop }
        guard isPolling else { return .follow }
        deferred = (max(generation, deferred?.generation ?? 0), sender)
        return .drop
    }

    /// Returns the later generation deferred at startup, unless the current one still has a quorum.
    mutating func takeDeferred(
        view: QuorumView, isUnwritten: Bool
    ) -> (generation: UInt32, sender: NodeID)? {
        guard let later = deferred.take(), !view.hasQuorumContact, !view.isHalted, !isUnwritten,
            later.generation > view.generation
        else { return nil }
        return later
    }

    /// Records that the node has entered a later generation.
    mutating func enterNewGeneration(isForcedHere: Bool, at now: Instant) {
        deferred = nil
        if !isForcedHere { followedAt = now }
    }

    /// Whether the rate limit allows a jump of `step` generations now.
    ///
    /// Using up the generation numbers would prevent recovery; the limit makes that attack take
    /// days.
    private func isCredible(step: UInt32, at now: Instant) -> Bool {
        guard step <= Self.stepMax else { return false }
        guard let followedAt else { return true }
        let pause =
            step <= Self.usualStepMax ? configuration.requestTimeout : Self.largeStepInterval
        return now - followedAt >= pause
    }

    /// Handles a second live lock, which arises if operators force a quorum in two partitions.
    ///
    /// If both generations were forced, the later one wins. A node in the original generation 1
    /// never switches, or one malicious member could end it by claiming to lead a later one.
    private mutating func meetOtherLock(
        _ generation: UInt32, leader: NodeID, view: QuorumView, at now: Instant,
        emit: (LockEffect) -> Void
    ) -> Action {
        let yields = view.generation > 1
        let isReported = reportedAt.map { now - $0 < Self.reportInterval } ?? false
        if yields || !isReported {
            reportedAt = now
            emit(.otherLock(leader, generation: generation, isEntered: yields))
        }
        return yields ? .yield : .drop
    }
}
