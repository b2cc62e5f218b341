package import Model

/// Elections: pre-vote, vote, and who may win. Source: paper §5.2, §5.4.1; thesis §9.6.
extension RaftEngine {
    /// Starts a pre-vote: asks whether an election could be won, without raising the term.
    mutating func campaignBeforeVote(at now: Instant, emit: (RaftEffect) -> Void) {
        becomeFollower(leader: nil, at: now, emit: emit)
        guard term < RaftEngine.termMax else { return }
        role = .preCandidate
        grants = [id]
        refusals = []
        if hasQuorum(where: { grants.contains($0) }) || configuration.mutation.isOn(.skipsPreVote) {
            return campaign(isTransfer: false, at: now, emit: emit)
        }
        let request = RaftMessage(
            term: term + 1, .preVoteRequest(lastIndex: log.lastIndex, lastTerm: log.lastTerm))
        for peer in voterPeers { emit(.send(request, to: peer)) }
    }

    /// Whether this node may ask for votes.
    ///
    /// Voters may, and so may a voter whose removal is not committed yet, since it may be the only
    /// node with all entries (thesis §4.2.2).
    package var mayCampaign: Bool {
        if members.isVoter(id) { return true }
        guard membersIndex > max(commitIndex, hardState.leftAtIndex),
            !configuration.mutation.isOn(.leavesTooEarly)
        else { return false }
        return log.members(at: membersIndex - 1).isVoter(id)
    }

    /// Whether a node is a member, or its removal is not yet committed.
    package func names(_ node: NodeID) -> Bool {
        members.everyone.contains(node)
            || !areMembersCommitted
                && log.members(at: membersIndex - 1).everyone.contains(node)
    }

    /// Records, once, that this node's removal from the voters is committed.
    mutating func settleDeparture() {
        guard areMembersCommitted, hardState.leftAtIndex < membersIndex, !members.isVoter(id),
            membersIndex > log.snapshot.index
        else { return }
        hardState.leftAtIndex = membersIndex
        storage.write.hardState = hardState
    }

    /// Starts an election: the node begins a new term, votes for itself, and requests the other
    /// votes.
    ///
    /// The node's own vote counts only once it is on disk; otherwise a sole voter could restart and
    /// become leader of the same term again.
    mutating func campaign(isTransfer: Bool, at now: Instant, emit: (RaftEffect) -> Void) {
        guard term < RaftEngine.termMax, mayCampaign else { return }
        endLeading(emit: emit)
        setLeader(nil, emit: emit)
        role = .candidate
        hardState.term += 1
        hardState.vote = id
        storage.write.hardState = hardState
        resetElectionTimer(at: now)
        grants = []
        refusals = []
        storage.sendWhenDurable(RaftMessage(term: term, .voteReply(isGranted: true)), to: id)
        if configuration.mutation.isOn(.leadsOnUnwrittenVote), hasQuorum(where: { $0 == id }) {
            return lead(at: now, emit: emit)
        }
        let request = RaftMessage(
            term: term,
            .voteRequest(
                lastIndex: log.lastIndex, lastTerm: log.lastTerm, isTransfer: isTransfer))
        for peer in voterPeers { storage.sendWhenDurable(request, to: peer) }
    }

    mutating func answerPreVote(
        term requested: UInt64, lastIndex: UInt64, lastTerm: UInt64, from candidate: NodeID,
        at now: Instant, emit: (RaftEffect) -> Void
    ) {
        let isGranted =
            requested > term && isUpToDate(lastIndex: lastIndex, lastTerm: lastTerm)
            && !isLeaderBelievedIn(at: now)
        emit(
            .send(
                RaftMessage(
                    term: isGranted ? requested : term, .preVoteReply(isGranted: isGranted)),
                to: candidate))
        if !isGranted { leaderMissed(by: candidate, at: now, emit: emit) }
    }

    mutating func answerVote(
        lastIndex: UInt64, lastTerm: UInt64, from candidate: NodeID, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        let hasVote = hardState.vote == nil || hardState.vote == candidate
        let mayVote = hasVote && leader == nil || configuration.mutation.isOn(.votesTwice)
        let isGranted = mayVote && isUpToDate(lastIndex: lastIndex, lastTerm: lastTerm)
        if isGranted {
            hardState.vote = candidate
            storage.write.hardState = hardState
            resetElectionTimer(at: now)
        }
        let reply = RaftMessage(term: term, .voteReply(isGranted: isGranted))
        if configuration.mutation.isOn(.votesBeforeDisk) {
            return emit(.send(reply, to: candidate))
        }
        storage.sendWhenDurable(reply, to: candidate)
    }

    mutating func countPreVote(
        term granted: UInt64, isGranted: Bool, from voter: NodeID, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        guard role == .preCandidate else { return }
        // A granted pre-vote echoes the requested term; ignore grants for earlier requests.
        guard
            granted == term + 1 || !isGranted || configuration.mutation.isOn(.countsStalePreVotes)
        else { return }
        count(isGranted, of: voter)
        if hasQuorum(where: { grants.contains($0) }) {
            campaign(isTransfer: false, at: now, emit: emit)
        } else if isLost {
            becomeFollower(leader: nil, at: now, emit: emit)
        }
    }

    mutating func countVote(
        isGranted: Bool, from voter: NodeID, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        guard role == .candidate else { return }
        count(isGranted, of: voter)
        if hasQuorum(where: { grants.contains($0) }) {
            lead(at: now, emit: emit)
        } else if isLost {
            becomeFollower(leader: nil, at: now, emit: emit)
        }
    }

    /// Becomes a follower without changing the term.
    mutating func becomeFollower(
        leader: NodeID?, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        endLeading(emit: emit)
        role = .follower
        grants = []
        refusals = []
        resetElectionTimer(at: now)
        setLeader(leader, emit: emit)
    }

    /// Moves to a newer term as a follower, clearing the vote and the leader.
    mutating func enter(term newer: UInt64, at now: Instant, emit: (RaftEffect) -> Void) {
        hardState.term = newer
        hardState.vote = nil
        storage.write.hardState = hardState
        becomeFollower(leader: nil, at: now, emit: emit)
    }

    mutating func setLeader(_ newer: NodeID?, emit: (RaftEffect) -> Void) {
        guard leader != newer else { return }
        leader = newer
        emit(.leaderChanged(newer, term: term))
    }

    /// Whether this node leads, or heard from a leader too recently to allow an election.
    ///
    /// This keeps a leader in place while a majority answers it (thesis §4.2.3).
    func isLeaderBelievedIn(at now: Instant) -> Bool {
        if configuration.mutation.isOn(.disturbsLeaders) { return false }
        return role == .leader || leader != nil && now < leaderHeardUntil
    }

    /// Whether `holds` is true for a majority of voters; during a membership change, both the old
    /// and the new voters need a majority.
    func hasQuorum(where holds: (NodeID) -> Bool) -> Bool {
        if configuration.mutation.isOn(.countsJointAsOne) {
            return RaftMembers(voters: members.voters + members.outgoingVoters)
                .hasQuorum(where: holds)
        }
        return members.hasQuorum(where: holds)
    }

    private mutating func count(_ isGranted: Bool, of voter: NodeID) {
        guard members.isVoter(voter) else { return }
        if isGranted { grants.insert(voter) } else { refusals.insert(voter) }
    }

    private var isLost: Bool {
        !hasQuorum(where: { !refusals.contains($0) })
    }

    private func isUpToDate(lastIndex: UInt64, lastTerm: UInt64) -> Bool {
        if configuration.mutation.isOn(.votesWithoutLogCheck) { return true }
        return RaftLogEnd(term: lastTerm, index: lastIndex) >= logEnd
    }

    var voterPeers: [NodeID] {
        members.everyone.filter { $0 != id && members.isVoter($0) }
    }
}
