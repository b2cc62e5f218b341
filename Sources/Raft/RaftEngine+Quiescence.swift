import Model

/// Quiescence: an idle leader sends fewer heartbeats, until a follower asks for one.
///
/// Safety does not depend on it: votes and reads still need majorities. It only changes when a
/// follower campaigns or grants votes.
extension RaftEngine {
    // MARK: The leader

    /// Whether the leader is idle: all entries are committed, and every responsive node has them.
    ///
    /// A missed heartbeat makes this false. `LockNode` then sends the next heartbeat over a stream,
    /// in the format that older versions can read.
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

    /// Whether a majority, including all responsive members, has answered the last heartbeat round.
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

    /// Schedules the next heartbeat: after the quiescence interval if idle, otherwise soon.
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

    /// Restores the normal election timeout, and asks a quiescent leader for a heartbeat.
    ///
    /// The other voters restore their timeouts too, so that a dead leader is replaced in time.
    mutating func doubtLeader(at now: Instant, emit: (RaftEffect) -> Void) {
        guard expectLeaderSoon(at: now) else { return }
        for peer in voterPeers { send(.leaderMissed, to: peer, emit: emit) }
    }

    /// Handles a voter's report that it has not heard from the leader.
    mutating func leaderMissed(
        by voter: NodeID, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        guard members.isVoter(voter), !configuration.mutation.isOn(.restsThroughDoubts) else {
            return
        }
        if role == .leader {
            // A leader that is not quiescent sends a heartbeat soon anyway.
            guard let due = heartbeatDeadline, due > now + configuration.heartbeatInterval else {
                return
            }
            sendAppend(to: voter, isHeartbeat: true, emit: emit)
        } else if let leader, expectLeaderSoon(at: now) {
            send(.leaderMissed, to: leader, emit: emit)
        }
    }

    /// Shortens a quiescence-extended election timeout to normal; returns whether it changed.
    private mutating func expectLeaderSoon(at now: Instant) -> Bool {
        let soon = now + configuration.electionTimeout
        guard role == .follower, leader != nil, leaderHeardUntil > soon else { return false }
        leaderHeardUntil = soon
        resetElectionTimer(at: now)
        return true
    }
}
