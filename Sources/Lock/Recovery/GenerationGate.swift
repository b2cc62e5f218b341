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
        /// Enter the message's generation, then deliver it.
        case follow
        /// Two generations are live and this node's is older: end its session, and enter the newer.
        case yield
    }

    /// The largest accepted jump in generation number.
    ///
    /// No node can miss enough forced quorums to fall this far behind.
    static let stepMax: UInt32 = 1 << 20
    /// The largest jump in generation number that one forced quorum causes, plus a margin.
    private static let usualStepMax: UInt32 = 1 << 13
    /// How long after a generation change a jump above `usualStepMax` is refused.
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

    /// Decides how to handle a message of `generation`.
    ///
    /// A forced generation is not revealed until it is on disk (`isUnwritten`). During the startup
    /// rollback check, later generations are deferred so that this node's leader can reply first.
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
    /// The limit makes an attacker need days to use up the numbers, which would prevent recovery.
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
