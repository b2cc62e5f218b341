import Model
import Raft

/// The floor: every member keeps the highest signed commit index, and who is behind it must not
/// lead.
///
/// Raft counts on disks that keep what they have confirmed. When one is restored from a copy, its
/// voter and one that lags make a majority that lacks committed entries, and would grant again what
/// is held. So a voter that starts asks the others first, and neither campaigns nor votes meanwhile.
extension LockNode {
    /// How many request time-outs a voter that starts waits for what others know.
    static let quietRequests = 2

    /// Whether the log lacks entries that are known to be committed.
    package var isBehind: Bool {
        guard let mark = markForVotes, !configuration.mutation.isOn(.leadsBehind) else {
            return false
        }
        return engine.lastIndex < mark.index
    }

    /// Whether nobody is known to have entries that this node's log lacks.
    private var mayLead: Bool { !isBehind && !isOutdone }

    /// When the engine wants to be called; a voter that may not lead has no reason to campaign.
    var engineDeadline: Instant? {
        guard let due = engine.nextDeadline, engine.role != .leader else {
            return engine.nextDeadline
        }
        if !mayLead { return quietUntil }
        return quietUntil.map { max($0, due) } ?? due
    }

    /// Who may not campaign must not go on believing in a leader that is silent either.
    mutating func noteSilence(at now: Instant) {
        isLeaderSilent =
            engine.role != .leader && engine.nextDeadline.map { $0 <= now } ?? false
        if !idleVoters.isEmpty, isInTouch { idleVoters = [:] }
    }

    /// Time has come: what was asked after the start has had its time to be answered.
    mutating func endQuiet(at now: Instant, emit: (LockEffect) -> Void) {
        if let until = quietUntil, until <= now {
            quietUntil = nil
            floorAsked = []
            followLaterLock(at: now, emit: emit)
            judgeLog(emit: emit)
        }
        if let until = heedsMembersUntil, until <= now {
            heedsMembersUntil = nil
            judgeLog(emit: emit)
            // Who knows of no other voter can't tell whether it still is the only one.
            if !knowsNoOtherVoter { unprovenFloors = [:] }
            relayedSigners = []
            furthestEnd = nil
        }
    }

    /// A leader has told who votes.
    mutating func heard(_ told: [NodeID], from leader: NodeID, emit: (LockEffect) -> Void) {
        toldVoters = told
        // Learners don't notice that their leader is silent.
        isLogOutdated = !engine.members.isVoter(id) || engine.leader != leader || isLeaderSilent
        proveFloors(emit: emit)
        tellVoters(emit: emit)
        judgeLog(emit: emit)
    }

    /// Tells that this voter's disk has lost entries, once that is certain.
    ///
    /// Who was away may have been replaced, and learns that from a leader as it renews its lease; who
    /// hears from none for a lease has to take it for true.
    mutating func judgeLog(emit: (LockEffect) -> Void) {
        guard isLogInQuestion, quietUntil == nil else { return }
        // Who does not vote has no log.
        let isLacking = isBehind && engine.members.isVoter(id)
        let isCatchingUp = engine.leader != nil && !isLeaderSilent
        let isTold = !toldVoters.isEmpty || heedsMembersUntil == nil
        guard !isLacking || isTold && !isCatchingUp else { return }
        isLogInQuestion = false
        if isLacking, voters.contains(id) { emit(.logBehind) }
    }

    /// A voter that has just started asks whoever is there.
    ///
    /// Voters that it knows are called on; the others are many, and a datagram does: a connection to
    /// each would cost a cluster that starts as many handshakes as there are pairs of nodes.
    mutating func askForFloors(at now: Instant, emit: (LockEffect) -> Void) {
        guard quietUntil != nil else { return }
        for member in sortedMembers
        where member.id != id && member.isInReach && floorAsked.insert(member.id).inserted {
            let isKnownVoter = voters.contains(member.id)
            send(
                .askFloor, to: member.id, via: isKnownVoter ? .stream : .datagram, at: now,
                emit: emit)
            // It may have asked before this node was there to answer.
            if isKnownVoter { tellLogEnd(to: member.id, at: now, emit: emit) }
        }
    }

    /// Tells a node what is known, if anything.
    mutating func tellFloor(
        to node: NodeID, via channel: Channel = .stream, at now: Instant,
        emit: (LockEffect) -> Void
    ) {
        if let floor { send(.floor(floor), to: node, via: channel, at: now, emit: emit) }
    }

    /// A leader that has committed more has it signed, at most once in `upkeepInterval`.
    mutating func signFloor(at now: Instant, emit: (LockEffect) -> Void) {
        let mark = FencingToken(generation: generation, index: engine.commitIndex)
        guard mark > floor?.mark ?? .zero, let due = leadership?.floorDue, due <= now else {
            return
        }
        leadership?.floorDue = now + LockNode.upkeepInterval
        emit(.signFloor(mark))
    }

    /// The own signature is there: the other voters hear of it at once, the rest when they renew.
    mutating func floorSigned(_ signed: LockFloor, at now: Instant, emit: (LockEffect) -> Void) {
        take(signed, emit: emit)
        for voter in engine.members.voters where voter != id {
            tellFloor(to: voter, at: now, emit: emit)
        }
    }

    /// Whether a node votes, by this node's log or by what a leader said as it renewed the lease.
    ///
    /// Who has lost its vote may never have been told: its log names those who voted before.
    private func votes(_ node: NodeID) -> Bool {
        loggedVoters.contains(node) || toldVoters.contains(node)
    }

    /// Somebody tells of a floor: only voters are believed, and only if they have signed it.
    mutating func heardFloor(
        _ heard: LockFloor, from sender: NodeID, emit: (LockEffect) -> Void
    ) {
        if heedsMembersUntil != nil, sender != heard.signer, members[heard.signer] != nil {
            relayedSigners.insert(heard.signer)
        }
        guard heard.mark.generation == generation, heard.mark > floor?.mark ?? .zero,
            votes(heard.signer) || isUnproven(heard)
        else { return }
        emit(.checkFloor(heard))
    }

    /// Whether a floor counts for votes alone, and for a lease after the start.
    ///
    /// Its signer is a member, and may have become a voter since this node's log was written. In that
    /// time a leader makes the log whole; a member that lies holds a voter up no longer.
    private func isUnproven(_ heard: LockFloor) -> Bool {
        heedsMembersUntil != nil && members[heard.signer] != nil
            && heard.mark > unprovenFloors[heard.signer]?.mark ?? .zero
    }

    /// Members in reach that have led since this node's log was written, as it seems, sorted: each has
    /// signed a floor, and another member keeps to it.
    ///
    /// They are asked for the lock as voters are. A single member that lies is not.
    var laterLeaders: [NodeID] {
        relayedSigners.filter { signer in
            members[signer]?.isInReach == true && !voters.contains(signer)
                && unprovenFloors[signer].map { $0.mark.index > engine.lastIndex } ?? false
        }.sorted()
    }

    private var knowsNoOtherVoter: Bool { loggedVoters.allSatisfy { $0 == id } }

    /// It is known better now who votes: their floors are believed.
    mutating func proveFloors(emit: (LockEffect) -> Void) {
        guard !unprovenFloors.isEmpty else { return }
        for signer in unprovenFloors.keys.sorted() where votes(signer) {
            if let proven = unprovenFloors.removeValue(forKey: signer) { take(proven, emit: emit) }
        }
    }

    /// What a candidate's log must reach, this node's own included.
    private var markForVotes: FencingToken? {
        var highest = floor?.mark
        for floor in unprovenFloors.values {
            highest = max(highest ?? floor.mark, floor.mark)
        }
        return highest
    }

    /// The signature is good.
    mutating func take(_ checked: LockFloor, emit: (LockEffect) -> Void) {
        guard checked.mark.generation == generation, checked.mark > floor?.mark ?? .zero else {
            return
        }
        guard votes(checked.signer) else {
            // One for each member.
            if isUnproven(checked) { unprovenFloors[checked.signer] = checked }
            return
        }
        floor = checked
        store(row: LockFloor.key, checked.encoded, emit: emit)
    }

    /// How far a stranger's term may be ahead of this node's: so many elections nobody has missed.
    static let termStepMax: UInt64 = 1 << 20

    /// Whether somebody's word in matters of the log counts.
    ///
    /// Voters alone are trusted with it. Who has no leader must hear one that it does not know yet,
    /// since its log may be older than that one's vote; but nobody may lead it to the last term,
    /// in which no leader is ever elected again.
    func isTrusted(_ sender: NodeID, with term: UInt64) -> Bool {
        // Voters of a lost generation are strangers in the next one.
        if configuration.mutation.isOn(.heedsOldGenerations) { return true }
        return engine.names(sender) || toldVoters.contains(sender) || leader == sender
            || !knowsWhoVotes && term <= engine.term + LockNode.termStepMax
    }

    /// Whether no voter can be unknown to this node for long.
    private var knowsWhoVotes: Bool {
        if isLeader { return true }
        // A voter goes by its leader: it may be needed to elect one that it does not know.
        guard engine.members.isVoter(id) else { return session != nil && !toldVoters.isEmpty }
        // A voter that has just started is told by the others first, if there are any.
        return engine.leader != nil && !isLeaderSilent || quietUntil != nil && !knowsNoOtherVoter
    }

    /// Whether a message of the log may reach the engine.
    mutating func mayHear(
        _ content: RaftMessage.Content, from sender: NodeID, at now: Instant,
        emit: (LockEffect) -> Void
    ) -> Bool {
        switch content {
        case .preVoteRequest(let lastIndex, let lastTerm),
            .voteRequest(let lastIndex, let lastTerm, _):
            guard !configuration.mutation.isOn(.leadsBehind) else { return true }
            if let mark = markForVotes, lastIndex < mark.index {
                tellFloor(to: sender, at: now, emit: emit)
                return false
            }
            return quietUntil == nil && mayElect(RaftLogEnd(term: lastTerm, index: lastIndex))
        // What it lacks may have been told while it campaigned.
        case .preVoteReply(isGranted: true), .voteReply(isGranted: true): return mayLead
        case .timeoutNow: return mayLead && quietUntil == nil
        default: return true
        }
    }
}
