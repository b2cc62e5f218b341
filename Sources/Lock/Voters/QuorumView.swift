import Model
import Raft

/// A read-only snapshot of what this node knows about the voters and the leader.
///
/// It omits the log and the table to avoid copying them. Make a new one for each call, because any
/// step of the engine can make it stale.
struct QuorumView {
    /// How far an unknown sender's Raft term may exceed this node's.
    ///
    /// Each election raises the term, but no node could miss nearly this many.
    static let termStepMax: UInt64 = 1 << 20

    let id: NodeID
    let members: MemberDirectory
    let generation: UInt32
    let logEnd: RaftLogEnd
    let leader: NodeID?
    let isLeader: Bool
    /// Whether Raft knows a leader, and has heard from it within the election timeout.
    let hearsLeader: Bool
    /// Whether another machine has this node's identity.
    let isHalted: Bool
    private let hasSession: Bool
    private let isLogUnreadable: Bool
    private let logMembers: RaftMembers
    private let tracker: LeaderTracker
    private let mutation: LockMutation?

    init(
        log: ReplicatedLog, tracker: LeaderTracker, members: MemberDirectory, hasSession: Bool,
        isHalted: Bool, isSuspended: Bool, mutation: LockMutation?
    ) {
        id = log.engine.id
        generation = log.generation
        logEnd = log.engine.logEnd
        logMembers = log.engine.members
        isLogUnreadable = log.isUnreadable
        leader = tracker.leader(of: log.engine, isSuspended: isSuspended)
        isLeader = log.engine.role == .leader && !isSuspended
        hearsLeader = tracker.hearsLeader(of: log.engine)
        self.tracker = tracker
        self.members = members
        self.hasSession = hasSession
        self.isHalted = isHalted
        self.mutation = mutation
    }

    /// The voters, sorted, from the log or a leader's report, whichever is newer.
    var voters: [NodeID] { tracker.voters(logMembers) }

    /// Whether this node votes according to its own log.
    var isVoter: Bool { logMembers.isVoter(id) }

    /// Whether a leader has told this node who votes.
    var hasReportedVoters: Bool { !tracker.reportedVoters.isEmpty }

    var knowsNoOtherVoter: Bool { tracker.loggedVoters(logMembers).allSatisfy { $0 == id } }

    /// Whether `node` votes according to this node's log or to a leader's report.
    ///
    /// The log alone may be stale: a removed voter may never receive its removal.
    func isKnownVoter(_ node: NodeID) -> Bool {
        tracker.loggedVoters(logMembers).contains(node) || tracker.reportedVoters.contains(node)
    }

    /// Whether a lease or a leader shows that a majority of this generation's voters is alive.
    var hasQuorumContact: Bool {
        guard !mutation.isOn(.recoversWhileInTouch) else { return false }
        return hasSession || isLeader || !isLogUnreadable && isVoter && hearsLeader
    }

    /// Whether a Raft message from `sender` is trusted.
    ///
    /// Normally only voters and learners are trusted. A node without a leader also trusts unknown
    /// senders, which may be new voters. It limits their Raft term, because adopting the largest
    /// possible term would prevent all further elections.
    func trusts(_ sender: NodeID, term: UInt64, engine: RaftEngine, isPolling: Bool) -> Bool {
        // This mutation accepts messages from old generations, whose voters are unknown here.
        if mutation.isOn(.heedsOldGenerations) { return true }
        return engine.names(sender) || tracker.reportedVoters.contains(sender) || leader == sender
            || !knowsAllVoters(isPolling: isPolling) && term <= engine.term + Self.termStepMax
    }

    /// Whether this node knows every voter, or will soon.
    private func knowsAllVoters(isPolling: Bool) -> Bool {
        if isLeader { return true }
        guard isVoter else { return hasSession && hasReportedVoters }
        // A voter without a leader cannot be sure: the next leader may be a voter that it has not
        // heard of. But during the startup check for disk rollback, it relies on the voters that it
        // knows.
        return hearsLeader || isPolling && !knowsNoOtherVoter
    }
}
