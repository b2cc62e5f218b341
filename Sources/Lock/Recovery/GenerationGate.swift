import Model

/// Decides what to do with a message from another generation of the lock.
///
/// Every message states its generation, except in generation 1. A node rejects messages from
/// earlier generations. While in contact with a quorum, it accepts a later generation only from
/// that generation's leader.
struct GenerationGate: Sendable {
    enum Action: Sendable {
        case deliver
        case drop
        /// The sender is in an earlier generation: send it a redirect with the current one.
        case redirect
        /// Switch this node to the message's generation, then deliver the message.
        case follow
        /// A newer generation is running alongside this node's own: end this node's session and
        /// enter the newer generation.
        case yield
    }

    /// The largest accepted jump in generation number.
    ///
    /// Each forced quorum raises the generation, but no node could miss nearly this many.
    static let stepMax: UInt32 = 1 << 20
    /// The largest jump in generation number that one forced quorum causes, plus a margin.
    private static let usualStepMax: UInt32 = 1 << 13
    /// For how long after a generation change the node refuses to advance by more than
    /// `usualStepMax` generations at once.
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
    /// While a generation that this node forced is not yet on disk (`isUnwritten`), the node does
    /// not reveal it. During the startup check for disk rollback, the node postpones entering a
    /// later generation, so that its current leader can reply first.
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

    /// Returns the later generation that this node postponed entering at startup; `nil` if its
    /// current generation still has a quorum.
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
    /// An attacker who exhausted the generation numbers would prevent any further forced quorum.
    /// With the limit, that takes days.
    private func isCredible(step: UInt32, at now: Instant) -> Bool {
        guard step <= Self.stepMax else { return false }
        guard let followedAt else { return true }
        let pause =
            step <= Self.usualStepMax ? configuration.requestTimeout : Self.largeStepInterval
        return now - followedAt >= pause
    }

    /// Handles a competing generation of the lock, which arises if operators force a quorum in two
    /// partitions.
    ///
    /// If both generations were forced, the later one wins. A node in the original generation (1)
    /// never switches. Otherwise one malicious member could end that generation by claiming to lead
    /// a later one.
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
