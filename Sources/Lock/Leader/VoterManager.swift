import Model
import Raft

/// The leader's record of departing and unresponsive nodes, from which `VoterChoice` picks the
/// voters.
struct VoterManager: Sendable {
    /// A node's request to leave expires after this many request timeouts unless repeated.
    private static let leavingRequests = 10
    /// How long an unresponsive node is not chosen as a voter, in multiples of `replaceAfter`.
    private static let passedOverFactor = 10

    private let id: NodeID
    private let configuration: LockConfiguration
    /// When this leadership began.
    private let since: Instant
    /// The nodes that have asked to leave, each with the time at which its request expires unless
    /// repeated.
    private var leaving: [NodeID: Instant] = [:]
    /// When each voter or learner last sent a Raft message.
    private var lastHeard: [NodeID: Instant] = [:]
    /// The nodes that are alive in gossip but silent in Raft, and when that was last observed.
    private var unresponsive: [NodeID: Instant] = [:]
    /// The set of voters that was proposed and is not in force yet.
    private var wanted: (voters: [NodeID], since: Instant)?

    init(id: NodeID, configuration: LockConfiguration, since: Instant) {
        self.id = id
        self.configuration = configuration
        self.since = since
    }

    /// Records when a node last sent a Raft message.
    ///
    /// Learners count too, so that they do not seem silent when they become voters.
    mutating func didHear(_ node: NodeID, engine: RaftEngine, at now: Instant) {
        if engine.members.everyone.contains(node) { lastHeard[node] = now }
    }

    /// Records that `node` must give up its vote, because it leaves or is being evicted.
    mutating func markLeaving(_ node: NodeID, at now: Instant) {
        leaving[node] = now + configuration.requestTimeout * Self.leavingRequests
    }

    mutating func markStaying(_ node: NodeID) { leaving[node] = nil }

    /// Returns the voters to propose, or `nil` if the current ones are right.
    mutating func nextVoters(
        members: MemberDirectory, engine: RaftEngine, at now: Instant
    ) -> [NodeID]? {
        guard !members.all.isEmpty else { return nil }
        // Forget nodes that have left: if one rejoins, it may become a voter again.
        leaving = leaving.filter { node, until in until > now && members[node]?.state != .left }
        updateUnresponsive(members: members, engine: engine, at: now)
        let voters = VoterChoice.choose(
            VoterChoice.Situation(
                members: members.all, leaving: Set(leaving.keys), unheard: Set(unresponsive.keys),
                voters: engine.members.voters, leader: id,
                replaceAfter: configuration.replaceAfter, now: now))
        guard voters != engine.members.voters else {
            wanted = nil
            return nil
        }
        if wanted?.voters != voters { wanted = (voters, now) }
        return voters
    }

    /// The live voter most recently heard from, which is the best one to take over as leader.
    func successor(among voters: [NodeID], members: MemberDirectory) -> NodeID? {
        let others = voters.filter { $0 != id && members[$0]?.state == .alive }
        return others.max { left, right in
            let (one, two) = (lastHeard[left] ?? .zero, lastHeard[right] ?? .zero)
            return one == two ? left > right : one < two
        }
    }

    /// The other leaving nodes whose removal from the voters is committed, sorted.
    func departed(engine: RaftEngine) -> [NodeID] {
        guard engine.hasCommittedInTerm, engine.areMembersCommitted else { return [] }
        return leaving.keys.sorted().filter { $0 != id && !engine.members.isVoter($0) }
    }

    private mutating func updateUnresponsive(
        members: MemberDirectory, engine: RaftEngine, at now: Instant
    ) {
        func aliveSince(_ node: NodeID) -> Instant? {
            members[node].flatMap { $0.state == .alive ? $0.since : nil }
        }
        let timeout = configuration.replaceAfter
        unresponsive = unresponsive.filter { node, marked in
            let hasCaughtUp = engine.members.learners.contains(node) && engine.hasCaughtUp(node)
            let isBack = aliveSince(node).map { $0 > marked } ?? false
            return now - marked < timeout * Self.passedOverFactor && !hasCaughtUp && !isBack
        }
        for voter in engine.members.voters where voter != id {
            // The time during which a voter was down does not count as silence.
            let heard = max(lastHeard[voter] ?? since, aliveSince(voter) ?? .zero)
            unresponsive[voter] = now - heard >= timeout && members.isReachable(voter) ? now : nil
        }
        // After a timeout, mark the proposed voters that have not caught up as unresponsive, since
        // they block the whole change.
        guard let wanted, now - wanted.since >= timeout * 2 else { return }
        for node in wanted.voters
        where !engine.members.voters.contains(node) && !engine.hasCaughtUp(node) {
            unresponsive[node] = now
        }
    }
}
