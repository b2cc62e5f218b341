import Model
import Raft

/// Tracks who votes and who leads.
///
/// The node's own log may be missing or outdated, so the tracker also keeps what leaders report.
struct LeaderTracker: Sendable {
    private let id: NodeID
    /// The voters that a leader named in its latest answer to a renewal.
    private(set) var reportedVoters: [NodeID] = []
    /// Whether no leader is updating this node's log, so that the voter list from the last lease
    /// renewal is more current than the log's.
    private var isLogOutdated = false
    /// The voters in the latest `votersChanged` effect.
    private var announcedVoters: [NodeID] = []
    /// The leader according to replies and redirects.
    private var hint: NodeID?
    /// An already connected node, which is asked first if no leader is known.
    private var firstContact: NodeID?
    /// Whether the election timeout has passed, even if this node may not campaign.
    private var isLeaderSilent = false

    init(id: NodeID) { self.id = id }

    // MARK: Events

    /// Records whether the leader has timed out, even on a node that may not campaign.
    mutating func checkLeader(of engine: RaftEngine, at now: Instant) {
        isLeaderSilent = engine.role != .leader && engine.nextDeadline.map { $0 <= now } ?? false
    }

    /// Records a sign that `node` leads.
    mutating func assumeLeader(_ node: NodeID) { hint = node }

    /// Forgets the presumed leader after a timeout, since that node may be down or no longer the
    /// leader.
    mutating func forgetLeader() { hint = nil }

    /// Sets the node to ask first while no leader is known.
    mutating func setFirstContact(_ node: NodeID?) { firstContact = node }

    /// Records Raft's new leader, which will keep this node's log up to date.
    mutating func engineFollows(_ leader: NodeID) {
        hint = leader
        isLogOutdated = false
    }

    /// Records that Raft's voters or learners changed, so the local log counts as current again.
    mutating func logMembersChanged() { isLogOutdated = false }

    /// Forgets the presumed leader if it is dead or has left.
    mutating func membersChanged(_ members: MemberDirectory) {
        if let node = hint, members[node]?.isInReach == false { hint = nil }
    }

    /// Handles a redirect; returns whether it points to another node that is worth asking.
    mutating func redirected(by sender: NodeID, to leader: NodeID?) -> Bool {
        if hint == sender { hint = nil }
        guard let leader, leader != sender, leader != id else { return false }
        hint = leader
        return true
    }

    /// Records the voters that `leader` named when it renewed the lease.
    mutating func leaderReported(_ voters: [NodeID], leader: NodeID, engine: RaftEngine) {
        hint = leader
        reportedVoters = voters
        // A learner cannot tell when the leader stops sending it entries, so never trust its log to
        // list the current voters.
        isLogOutdated = !engine.members.isVoter(id) || engine.leader != leader || isLeaderSilent
    }

    /// Forgets what the leaders of an earlier generation reported.
    mutating func enterNewGeneration() {
        reportedVoters = []
        isLogOutdated = false
        hint = nil
    }

    /// Emits `votersChanged` if the voters differ from those announced last.
    mutating func announceVoters(_ members: RaftMembers, emit: (LockEffect) -> Void) {
        let voters = voters(members)
        guard voters != announcedVoters else { return }
        announcedVoters = voters
        emit(.votersChanged(voters))
    }

    /// Picks a node to ask who the leader is.
    ///
    /// The candidates are the reachable voters and `laterLeaders`. Those not yet `asked` are tried
    /// first, at random, and then all in turn. Without candidates, any reachable member is picked.
    mutating func pickContact(
        laterLeaders: [NodeID], asked: [NodeID], view: QuorumView,
        using random: inout SeededGenerator
    ) -> NodeID? {
        if let contact = firstContact.take(), view.members.isReachable(contact) { return contact }
        let known = view.voters.filter { $0 != id && view.members.isReachable($0) } + laterLeaders
        guard !known.isEmpty else {
            return view.members.reachablePeers.randomElement(using: &random)
        }
        return known.filter { !asked.contains($0) }.randomElement(using: &random)
            ?? asked.first(where: known.contains)
    }

    // MARK: Queries

    /// The voters, sorted, from the log or a leader's report, whichever is newer.
    func voters(_ members: RaftMembers) -> [NodeID] {
        isLogOutdated && !reportedVoters.isEmpty ? reportedVoters : loggedVoters(members)
    }

    /// The voters according to this node's log or, if the log lists this node as neither voter nor
    /// learner, according to the leader's last report.
    func loggedVoters(_ members: RaftMembers) -> [NodeID] {
        reportedVoters.isEmpty || members.everyone.contains(id) ? members.voters : reportedVoters
    }

    /// The presumed leader.
    ///
    /// An active voter that hears from Raft's leader returns that leader. Any other node returns
    /// the leader that it learned from replies and redirects.
    func leader(of engine: RaftEngine, isSuspended: Bool) -> NodeID? {
        engine.members.isVoter(id) && !isSuspended && hearsLeader(of: engine) ? engine.leader : hint
    }

    /// Whether Raft knows a leader, and has heard from it within the election timeout.
    func hearsLeader(of engine: RaftEngine) -> Bool { engine.leader != nil && !isLeaderSilent }
}
