package import Model

/// Leading: heartbeats, check-quorum, proposals, reads and handing over.
extension RaftEngine {
    /// Becomes leader, and begins the term with a no-op entry (paper §8).
    mutating func lead(at now: Instant, emit: (RaftEffect) -> Void) {
        role = .leader
        grants = []
        refusals = []
        leading = RaftLeading(
            roundBegan: now, quorumDeadline: now + patience,
            firstIndexOfTerm: log.lastIndex + 1)
        for peer in members.everyone where peer != id {
            leading?.progress[peer] = RaftLeading.Progress(nextIndex: log.lastIndex + 1)
        }
        setLeader(id, emit: emit)
        append(RaftEntry(term: term, content: .noop), emit: emit)
        heartbeat(at: now, emit: emit)
    }

    /// Clears the leader state, and drops all pending reads.
    mutating func endLeading(emit: (RaftEffect) -> Void) {
        guard let leading else { return }
        self.leading = nil
        heartbeatDeadline = nil
        for read in leading.reads { emit(.readDropped(context: read.context)) }
        for context in leading.earlyReads { emit(.readDropped(context: context)) }
    }

    /// Sends heartbeats; steps down when a majority no longer answers.
    mutating func heartbeat(at now: Instant, emit: (RaftEffect) -> Void) {
        heartbeatDeadline = now + configuration.heartbeatInterval
        if let leading, leading.quorumDeadline <= now {
            let isHeard = hasQuorum { peer in
                peer == id || leading.progress[peer]?.answeredRound ?? 0 > leading.quorumRound
            }
            guard isHeard || configuration.mutation.isOn(.leadsWithoutQuorum) else {
                return becomeFollower(leader: nil, at: now, emit: emit)
            }
            self.leading?.quorumRound = leading.round
            self.leading?.quorumDeadline = now + configuration.electionTimeout
            self.leading?.transferTarget = nil
        }
        for peer in members.everyone where peer != id {
            leading?.progress[peer]?.unansweredHeartbeats += 1
        }
        beginRound(at: now, emit: emit)
    }

    /// Begins a heartbeat round, which confirms only the reads requested before it.
    mutating func beginRound(at now: Instant, emit: (RaftEffect) -> Void) {
        leading?.round += 1
        leading?.roundBegan = now
        leading?.roundDue = nil
        let quiescence = isSettled ? configuration.quiescenceInterval : .zero
        leading?.quiescence = quiescence
        for peer in members.everyone where peer != id {
            sendAppend(to: peer, isHeartbeat: true, emit: emit)
        }
        confirmReads(at: now, emit: emit)
    }

    // MARK: Proposals

    mutating func propose(
        _ command: [UInt8], context: UInt64, canWait: Bool, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, leading?.transferTarget == nil, members.isVoter(id),
            command.count <= RaftEntry.commandSizeBytesMax,
            log.lastIndex - commitIndex < configuration.uncommittedMax,
            log.sizeBytes(after: commitIndex) < configuration.uncommittedSizeBytesMax
        else { return emit(.dropped(context: context, leader: role == .leader ? nil : leader)) }
        append(RaftEntry(term: term, content: .command(command)), emit: emit)
        emit(.proposed(context: context, index: log.lastIndex))
        guard canWait else { return replicate(emit: emit) }
        for peer in members.everyone where leading?.progress[peer]?.inflight.isEmpty == true {
            sendAppend(to: peer, isHeartbeat: false, emit: emit)
        }
    }

    // MARK: Members (paper §6)

    mutating func proposeMembers(
        voters: [NodeID], at now: Instant, emit: (RaftEffect) -> Void
    ) {
        let voters = Array(Set(voters)).sorted()
        guard role == .leader, !voters.isEmpty, voters.count <= RaftMembers.countMax / 2,
            mayChangeMembers, voters != members.voters
        else { return }
        let joiners = voters.filter { !members.isVoter($0) }
        leading?.change = RaftLeading.Change(voters: voters)
        if members.learners != joiners {
            appendMembers(RaftMembers(voters: members.voters, learners: joiners), emit: emit)
        } else {
            advanceChange(emit: emit)
        }
    }

    /// Whether the previous membership change and an entry of this term are both committed.
    private var mayChangeMembers: Bool {
        if configuration.mutation.isOn(.overlapsChanges) { return true }
        return !members.isJoint && membersIndex <= commitIndex && hasCommittedInTerm
    }

    /// Takes the next step of a membership change, once the last step is committed.
    mutating func advanceChange(emit: (RaftEffect) -> Void) {
        guard role == .leader, membersIndex <= commitIndex, hasCommittedInTerm else { return }
        if members.isJoint {
            return appendMembers(RaftMembers(voters: members.voters), emit: emit)
        }
        guard let change = leading?.change else { return }
        let joiners = change.voters.filter { !members.isVoter($0) }
        guard joiners.allSatisfy(hasCaughtUp) else { return }
        leading?.change = nil
        guard change.voters != members.voters else { return }
        var next = RaftMembers(voters: change.voters, outgoingVoters: members.voters)
        if configuration.mutation.isOn(.skipsJoint) { next.outgoingVoters = [] }
        appendMembers(next, emit: emit)
    }

    /// Whether a member's log is complete enough for it to become a voter.
    package func hasCaughtUp(_ node: NodeID) -> Bool {
        if configuration.mutation.isOn(.promotesAtOnce) { return true }
        guard let progress = leading?.progress[node] else { return node == id }
        return log.lastIndex - min(progress.matchIndex, log.lastIndex)
            <= configuration.catchUpMargin && progress.matchIndex > 0
    }

    private mutating func appendMembers(_ members: RaftMembers, emit: (RaftEffect) -> Void) {
        append(RaftEntry(term: term, content: .members(members)), emit: emit)
        let present = Set(members.everyone)
        for peer in present.sorted() where peer != id && leading?.progress[peer] == nil {
            leading?.progress[peer] = RaftLeading.Progress(nextIndex: log.lastIndex)
        }
        replicate(emit: emit)
        for peer in (leading?.progress.keys.sorted() ?? []) where !present.contains(peer) {
            leading?.progress[peer] = nil
        }
    }

    // MARK: Reads (thesis §6.4)

    /// Queues a linearizable read, which may wait up to `patience` to share a heartbeat round.
    mutating func readIndex(
        context: UInt64, within patience: Duration = .zero, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, let leading,
            leading.reads.count + leading.earlyReads.count < configuration.readsMax
        else { return emit(.readDropped(context: context)) }
        guard hasCommittedInTerm || configuration.mutation.isOn(.readsBeforeOwnEntry) else {
            self.leading?.earlyReads.append(context)
            return
        }
        if configuration.mutation.isOn(.readsUnconfirmed) {
            return emit(.readReady(context: context, index: commitIndex))
        }
        let isOld = configuration.mutation.isOn(.readsWithOldRound)
        let round = leading.round + (isOld ? 0 : 1)
        self.leading?.reads.append(
            RaftLeading.Read(context: context, index: commitIndex, round: round))
        if isOld { return confirmReads(at: now, emit: emit) }
        // A heartbeat round in flight cannot confirm newer reads; they wait for the next round.
        let isUnderWay = leading.reads.first.map { $0.round <= leading.round } ?? false
        // Stop batching before the read queue fills up.
        let mayGather = patience > .zero && leading.reads.count < configuration.readsMax / 2
        if isUnderWay || mayGather, !hasQuorum(where: { $0 == id }) {
            let wait = max(patience, configuration.heartbeatInterval)
            self.leading?.roundDue.bringForward(to: now + wait)
        } else {
            beginRound(at: now, emit: emit)
        }
    }

    /// Answers the reads whose round a majority has confirmed, and begins a round for the rest.
    mutating func confirmReads(at now: Instant, emit: (RaftEffect) -> Void) {
        guard leading?.reads.isEmpty == false, role == .leader, let leading else { return }
        var confirmed = 0
        for read in leading.reads {
            let isConfirmed = hasQuorum { peer in
                peer == id || leading.progress[peer]?.answeredRound ?? 0 >= read.round
            }
            guard isConfirmed else { break }
            confirmed += 1
        }
        let ready = leading.reads.prefix(confirmed)
        self.leading?.reads.removeFirst(confirmed)
        for read in ready { emit(.readReady(context: read.context, index: read.index)) }
        let isDue = leading.roundDue.map { $0 <= now + configuration.heartbeatInterval } ?? false
        if let next = self.leading?.reads.first, confirmed > 0, next.round > leading.round, isDue {
            beginRound(at: now, emit: emit)
        }
    }

    /// Starts the reads that waited for this term's first entry to commit.
    mutating func releaseEarlyReads(at now: Instant, emit: (RaftEffect) -> Void) {
        guard let contexts = leading?.earlyReads, !contexts.isEmpty, hasCommittedInTerm else {
            return
        }
        leading?.earlyReads = []
        for context in contexts { readIndex(context: context, at: now, emit: emit) }
    }

    /// Whether an entry of this leader's own term is committed (paper §5.4.2, §8).
    package var hasCommittedInTerm: Bool {
        guard let leading else { return false }
        return commitIndex >= leading.firstIndexOfTerm
    }

    // MARK: Handing over (thesis §3.10)

    mutating func transferLeadership(
        to target: NodeID, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, target != id, members.voters.contains(target) else { return }
        leading?.transferTarget = target
        finishTransfer(emit: emit)
    }

    /// Tells the target of a leadership transfer to campaign, once the target has the whole log.
    mutating func finishTransfer(emit: (RaftEffect) -> Void) {
        guard let target = leading?.transferTarget,
            leading?.progress[target]?.matchIndex == log.lastIndex
                || configuration.mutation.isOn(.transfersTooEarly)
        else { return }
        send(.timeoutNow, to: target, emit: emit)
    }
}
