import Model
import Raft

/// Why a member objects to a new quorum on another node.
enum LockRecoveryObjection: UInt8, Sendable, CaseIterable {
    /// The member is in contact with a majority of the voters.
    case inTouch = 1
    /// The answering member should force the quorum instead of the asker: it is already doing so,
    /// or has a longer log.
    case first = 2
}

/// Forces a new quorum on an operator's request, after a majority of the voters is lost for good.
///
/// One node cannot tell whether that is safe: the voters may have changed while it was down, or another
/// operator may ask another node. So it runs a recovery poll and needs the consent of every reachable
/// member. A node that consents gives up its own poll, so of two nodes that hear each other at most one
/// goes ahead.
struct QuorumRecovery: Sendable {
    enum Action: Sendable {
        case none
        /// Send the recovery poll's request for consent to these members.
        case ask(LockMessage, [NodeID])
        /// All reachable members consented: enter this generation, then call `write`.
        case force(ForcedGeneration)
    }

    private struct Poll: Sendable {
        /// The tasks that the new generation starts with.
        let known: LockRecovery
        /// A nonce that identifies the answers to this poll.
        let number: UInt64
        var consenting: Set<NodeID> = []
        var roundCount = 0
        /// When the members that have not answered are polled again.
        var due: Instant
    }

    /// How many times a silent member is asked for its consent to force a quorum.
    static let roundsMax = 4
    /// The time after which a voter with no leader and no Raft traffic counts as lost.
    ///
    /// Such a voter has lost its log, or runs on a copied disk.
    static let idleVoterTimeout: Duration = .seconds(60)
    /// For how many polling rounds, each of which asks every voter once, a voter's "no leader"
    /// answer stays valid.
    ///
    /// Two rounds tolerate one lost answer. After that, the voter may have found a leader.
    private static let idleVoterRounds = 2

    private let configuration: LockConfiguration
    private var poll: Poll?
    /// A forced generation that is not on disk yet.
    private var unwritten: (generation: ForcedGeneration, ticket: LockTicket)?
    /// For each voter that keeps reporting that it has no leader, the times of its first and latest
    /// report.
    ///
    /// Empty while this node is in contact with a quorum.
    private var idleVoters: [NodeID: (since: Instant, last: Instant)] = [:]

    init(configuration: LockConfiguration) { self.configuration = configuration }

    // MARK: This node's poll

    /// Starts polling the members for consent to a new quorum; call `advance` next.
    ///
    /// Refuses, and returns `false`, if a quorum is alive.
    mutating func begin(
        with known: LockRecovery, view: QuorumView, using random: inout SeededGenerator,
        at now: Instant, emit: (LockEffect) -> Void
    ) -> Bool {
        guard mayForce(view: view, emit: emit) else { return false }
        poll = Poll(known: known, number: random.next(), due: now)
        return true
    }

    /// Forces the new quorum if all reachable members have consented; otherwise periodically asks
    /// the remaining members again.
    mutating func advance(
        view: QuorumView, log: ReplicatedLog, using random: inout SeededGenerator, at now: Instant,
        emit: (LockEffect) -> Void
    ) -> Action {
        guard let current = poll else { return .none }
        let awaited = view.members.reachablePeers.filter { !current.consenting.contains($0) }
        guard let first = awaited.first else {
            poll = nil
            return force(with: current.known, view: view, log: log, using: &random, emit: emit)
        }
        guard current.due <= now else { return .none }
        guard current.roundCount < Self.roundsMax else {
            abort(because: .silent(first), emit: emit)
            return .none
        }
        poll?.roundCount += 1
        poll?.due = now + configuration.requestTimeout
        return .ask(.wouldRecover(current.number, logEnd: view.logEnd), awaited)
    }

    /// Handles a member's answer to this node's request to force a quorum.
    ///
    /// Returns `true` if the member consents; the caller must then call `advance`.
    mutating func receiveAnswer(
        to number: UInt64, _ objection: LockRecoveryObjection?, from sender: NodeID,
        emit: (LockEffect) -> Void
    ) -> Bool {
        guard poll?.number == number else { return false }
        switch objection {
        case nil: poll?.consenting.insert(sender)
        case .inTouch: abort(because: .inTouch(sender), emit: emit)
        case .first: abort(because: .survivor(sender), emit: emit)
        }
        return objection == nil
    }

    /// Aborts this node's attempt to force a quorum, at any point before the new generation is
    /// announced.
    mutating func abort(because reason: RecoveryRefusal, emit: (LockEffect) -> Void) {
        guard poll != nil || unwritten != nil else { return }
        poll = nil
        unwritten = nil
        emit(.recoveryRefused(reason))
    }

    /// Writes a forced generation to disk; it takes effect only once the write is durable.
    mutating func write(
        _ forced: ForcedGeneration, writes: inout LockWriteQueue, emit: (LockEffect) -> Void
    ) {
        unwritten = (forced, writes.persist(forced.writes, emit: emit))
    }

    /// Returns the forced generation if this write has made it durable.
    mutating func didPersist(upTo ticket: LockTicket) -> ForcedGeneration? {
        guard let awaited = unwritten?.ticket, awaited <= ticket else { return nil }
        return unwritten.take()?.generation
    }

    // MARK: Another node's poll

    /// Answers another node's request for consent to force a quorum; if this node consents, it
    /// aborts its own attempt to force one.
    mutating func answerPoll(
        of sender: NodeID, logEnd end: RaftLogEnd, view: QuorumView,
        ownRefusal: RecoveryRefusal?, emit: (LockEffect) -> Void
    ) -> LockRecoveryObjection? {
        if view.hasQuorumContact { return .inTouch }
        let ranksHigher = view.logEnd > end || view.logEnd == end && view.id < sender
        if !view.isHalted, ranksHigher, poll != nil || ownRefusal == nil { return .first }
        abort(because: .survivor(sender), emit: emit)
        return nil
    }

    // MARK: Idle voters

    /// Records whether a member that was asked for the leader could name one.
    mutating func redirected(
        by member: NodeID, to leader: NodeID?, voters: [NodeID], at now: Instant
    ) {
        guard voters.contains(member), leader == nil else { return markActive(member) }
        let since = idleSince(member, voterCount: voters.count, at: now)
        idleVoters[member] = (since ?? now, now)
    }

    /// Records that a member is active in Raft, so it no longer counts as a voter without a leader.
    mutating func markActive(_ member: NodeID) { idleVoters[member] = nil }

    /// Forgets which voters reported no leader, if this node is in contact with a quorum.
    mutating func checkQuorum(view: QuorumView) {
        if view.hasQuorumContact { idleVoters = [:] }
    }

    // MARK: Queries

    /// Whether a forced generation is still being written to disk; nothing is sent meanwhile.
    var isWriting: Bool { unwritten != nil }

    /// When the poll's next round starts.
    var due: Instant? { poll?.due }

    /// How many voters have answered that they know no leader.
    var idleVoterCount: Int { idleVoters.count }

    /// Why this node may not force a quorum, judged without polling other members.
    ///
    /// Only the surviving voter with the smallest ID may do so. If no voter survives, only the
    /// member with the smallest ID may.
    func refusal(
        view: QuorumView, isPermanentNonVoter: Bool, isBehind: Bool, at now: Instant
    ) -> RecoveryRefusal? {
        guard view.generation <= .max - ForcedGeneration.lostLogStep - ForcedGeneration.spread
        else { return .noGenerationLeft }
        guard !isPermanentNonVoter || view.members.reachablePeers.isEmpty else { return .lostLog }
        let voters = view.voters
        let isVoter = view.isVoter && voters.contains(view.id)
        let present = voters.filter { voter in
            let since = idleSince(voter, voterCount: voters.count, at: now)
            let isIdle = since.map { now - $0 >= Self.idleVoterTimeout } ?? false
            // Count an idle voter as lost only if this node is itself an up-to-date voter. Other
            // nodes get no Raft messages, so they cannot tell that a voter is silent.
            return view.members.isReachable(voter) && !(isIdle && isVoter && !isBehind)
        }
        // Refuse to force a quorum while a majority of voters is reachable, unless this node is a
        // voter that has lost committed entries.
        guard present.count <= voters.count / 2 || isVoter && isBehind else {
            return .voters(inReach: present.count, of: voters.count)
        }
        let first = present.first ?? view.members.all.first(where: \.isInReach)?.id ?? view.id
        return first == view.id ? nil : .survivor(first)
    }

    // MARK: Helpers

    private func mayForce(view: QuorumView, emit: (LockEffect) -> Void) -> Bool {
        guard view.hasQuorumContact || view.isHalted else { return true }
        emit(.recoveryRefused(.inTouch(view.id)))
        return false
    }

    private func force(
        with known: LockRecovery, view: QuorumView, log: ReplicatedLog,
        using random: inout SeededGenerator, emit: (LockEffect) -> Void
    ) -> Action {
        let number = ForcedGeneration.drawNumber(after: log, known: known, using: &random)
        guard mayForce(view: view, emit: emit) else { return .none }
        guard let number else {
            emit(.recoveryRefused(.noGenerationLeft))
            return .none
        }
        return .force(
            ForcedGeneration(
                number: number, voter: view.id, known: known, lost: log.table,
                configuration: configuration))
    }

    /// The time since which a voter has reported having no leader; `nil` unless its latest report
    /// is recent.
    ///
    /// The voters are asked in turn, one per request timeout.
    private func idleSince(_ voter: NodeID, voterCount: Int, at now: Instant) -> Instant? {
        let age = configuration.requestTimeout * (Self.idleVoterRounds * voterCount)
        guard let idle = idleVoters[voter], now - idle.last <= age else { return nil }
        return idle.since
    }
}
