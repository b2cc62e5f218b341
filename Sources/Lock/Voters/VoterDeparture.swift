import Model

/// Gives up this node's vote before the node leaves the cluster.
struct VoterDeparture: Sendable {
    enum Action: Sendable {
        case none
        /// Hand leadership to another voter, then ask it to remove this node from the voters. If no
        /// voter can take over, proceed as for `resign`.
        case transferLeadership
        /// This node, the leader, must choose a set of voters that excludes itself.
        case resign
        /// Ask the leader to choose voters without this node.
        case askLeader
    }

    private enum State: Sendable {
        case staying
        /// The node is leaving, and has tried to transfer leadership this many times.
        case leaving(transfers: Int)
        case left
    }

    /// How many leadership transfers a leader tries before it removes itself from the voters.
    private static let transfersMax = 3

    private let retryInterval: Duration
    private var state = State.staying
    /// When `advance` should be called again.
    private(set) var due: Instant?
    /// The node that was last asked to remove this voter; its redirect is trusted.
    private(set) var contact: NodeID?

    init(retryInterval: Duration) { self.retryInterval = retryInterval }

    /// Starts giving up this node's vote or, if already started, makes the next step due at once.
    mutating func begin(at now: Instant) {
        due = now
        if case .staying = state { state = .leaving(transfers: 0) }
    }

    /// Returns the next step in giving up this node's vote.
    ///
    /// The departure is complete once this node no longer votes, or if no peer is reachable.
    mutating func advance(
        view: QuorumView, areMembersCommitted: Bool, at now: Instant, emit: (LockEffect) -> Void
    ) -> Action {
        guard case .leaving(let transfers) = state else { return .none }
        let hasNoVote = !view.isVoter && !view.isLeader && areMembersCommitted
        if hasNoVote || view.members.reachablePeers.isEmpty {
            finish(emit: emit)
            return .none
        }
        due = now + retryInterval
        guard view.isLeader else { return .askLeader }
        guard transfers < Self.transfersMax else { return .resign }
        state = .leaving(transfers: transfers + 1)
        return .transferLeadership
    }

    /// Records which node was asked to remove this node from the voters.
    mutating func didAsk(_ node: NodeID) { contact = node }

    /// Handles a confirmation that this node is no longer a voter.
    ///
    /// Only a voter or the leader is trusted.
    mutating func confirmed(by sender: NodeID, view: QuorumView, emit: (LockEffect) -> Void) {
        guard case .leaving = state, view.voters.contains(sender) || view.leader == sender else {
            return
        }
        finish(emit: emit)
    }

    /// Cancels this node's departure from the voters, so that a late confirmation is ignored;
    /// returns `false` if the node has already given up its vote.
    mutating func cancel() -> Bool {
        guard !hasLeft else { return false }
        self = VoterDeparture(retryInterval: retryInterval)
        return true
    }

    /// Whether the node has given up its vote and may leave.
    var hasLeft: Bool {
        if case .left = state { true } else { false }
    }

    private mutating func finish(emit: (LockEffect) -> Void) {
        state = .left
        due = nil
        emit(.leftVoters)
    }
}
