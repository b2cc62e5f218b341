import Model

/// Rest: a leader with nothing to do speaks rarely, and says so; whoever misses it is answered.
///
/// Safety does not hang on it. Votes and reads need the same majorities as ever; how long a follower
/// believes in a silent leader decides only how soon it campaigns, and whom it helps.
extension RaftEngine {
    // MARK: The leader

    /// Whether nothing is under way, and all members that answer have all there is.
    ///
    /// Who has missed a heartbeat gets the next one in the form that versions without rest know, and
    /// over a stream (`LockNode`).
    var isSettled: Bool {
        guard let leading, hasCommittedInTerm, commitIndex == log.lastIndex, !members.isJoint,
            leading.change == nil, leading.transferTarget == nil
        else { return false }
        return members.everyone.allSatisfy { peer in
            guard let progress = leading.progress[peer] else { return peer == id }
            return progress.isSilent
                || progress.matchIndex == log.lastIndex && progress.unansweredHeartbeats <= 1
        }
    }

    /// Whether a majority has answered the last round, and all others but those that never do.
    private var isRoundAnswered: Bool {
        guard let leading else { return false }
        func hasAnswered(_ peer: NodeID) -> Bool {
            peer == id || leading.progress[peer]?.answeredRound == leading.round
        }
        return hasQuorum(where: hasAnswered)
            && members.everyone.allSatisfy {
                hasAnswered($0) || leading.progress[$0]?.isSilent == true
            }
    }

    /// Puts the next heartbeat off for as long as everybody knows that it may take, and has it come
    /// soon again when there is something to do.
    mutating func scheduleHeartbeat(at now: Instant) {
        guard role == .leader, let leading, configuration.quiescenceInterval > .zero else { return }
        if leading.quiescence > .zero, isSettled, isRoundAnswered {
            heartbeatDeadline = leading.roundBegan + leading.quiescence
        } else {
            heartbeatDeadline.bringForward(to: now + configuration.heartbeatInterval)
        }
        heartbeatDeadline.bringForward(to: leading.roundDue)
    }

    // MARK: Doubts

    /// Waits for the leader no longer than for a busy one, and asks it for a sign of life; the other
    /// voters hear of it, so that they do the same, and can elect another one in time.
    mutating func doubtLeader(at now: Instant, emit: (RaftEffect) -> Void) {
        guard expectLeaderSoon(at: now) else { return }
        for peer in voterPeers { send(.leaderMissed, to: peer, emit: emit) }
    }

    /// A voter misses the leader.
    mutating func leaderMissed(
        by voter: NodeID, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        guard members.isVoter(voter), !configuration.mutation.isOn(.restsThroughDoubts) else {
            return
        }
        if role == .leader {
            // A busy one is heard soon enough.
            guard let due = heartbeatDeadline, due > now + configuration.heartbeatInterval else {
                return
            }
            sendAppend(to: voter, isHeartbeat: true, emit: emit)
        } else if let leader, expectLeaderSoon(at: now) {
            send(.leaderMissed, to: leader, emit: emit)
        }
    }

    /// Ends the patience with a leader that rests; returns whether there was any.
    private mutating func expectLeaderSoon(at now: Instant) -> Bool {
        let soon = now + configuration.electionTimeout
        guard role == .follower, leader != nil, leaderHeardUntil > soon else { return false }
        leaderHeardUntil = soon
        resetElectionTimer(at: now)
        return true
    }
}
