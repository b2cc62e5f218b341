import Model

/// Handles incoming messages and completed writes; terms are compared first (paper §5.1).
extension RaftEngine {
    mutating func receive(
        _ message: RaftMessage, from sender: NodeID, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        // Ignore terms above `termMax`: adopting one would prevent all future elections.
        guard sender != id, message.term <= RaftEngine.termMax else { return }
        switch message.content {
        case .preVoteRequest(let lastIndex, let lastTerm):
            answerPreVote(
                term: message.term, lastIndex: lastIndex, lastTerm: lastTerm, from: sender,
                at: now, emit: emit)
            return
        case .preVoteReply(let isGranted) where isGranted:
            // A granted pre-vote carries the proposed term, which no node has entered yet.
            countPreVote(
                term: message.term, isGranted: true, from: sender, at: now, emit: emit)
            return
        case .voteRequest(_, _, let isTransfer)
        where message.term > term && !isTransfer && isLeaderBelievedIn(at: now):
            return  // Ignore candidates while the leader is alive (thesis §4.2.3).
        default:
            break
        }
        if message.term > term {
            enter(term: message.term, at: now, emit: emit)
        } else if message.term < term {
            return answerStale(message, from: sender, emit: emit)
        }
        take(message.content, from: sender, at: now, emit: emit)
    }

    private mutating func take(
        _ content: RaftMessage.Content, from sender: NodeID, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        switch content {
        case .preVoteRequest: break  // answered before terms are compared
        case .preVoteReply(let isGranted):
            countPreVote(term: term, isGranted: isGranted, from: sender, at: now, emit: emit)
        case .voteRequest(let lastIndex, let lastTerm, _):
            answerVote(
                lastIndex: lastIndex, lastTerm: lastTerm, from: sender, at: now, emit: emit)
        case .voteReply(let isGranted):
            countVote(isGranted: isGranted, from: sender, at: now, emit: emit)
        case .append(
            let previousIndex, let previousTerm, let entries, let commit, let round, let quiescence):
            guard role != .leader else { return }  // a faulty peer claims this term too
            follow(sender, quiescentFor: quiescence, at: now, emit: emit)
            takeAppend(
                previousIndex: previousIndex, previousTerm: previousTerm, entries: entries,
                commit: commit, round: round, from: sender, emit: emit)
        case .snapshot(
            let index, let term, let members, let offset, let total, let chunk, let round):
            guard role != .leader else { return }
            let part = RaftSnapshot(index: index, term: term, members: members, payload: chunk)
            follow(sender, at: now, emit: emit)
            takeSnapshot(
                part, offset: offset, totalBytes: total, round: round, from: sender, emit: emit)
        case .appendReply(let matchIndex, let round):
            appended(by: sender, upTo: matchIndex, round: round, at: now, emit: emit)
        case .appendReject(let previousIndex, let hintIndex, let round):
            rejected(
                by: sender, previousIndex: previousIndex, hintIndex: hintIndex, round: round,
                at: now, emit: emit)
        case .snapshotReply(let index, let receivedBytes, let round):
            snapshotReceived(
                by: sender, index: index, receivedBytes: receivedBytes, round: round, at: now,
                emit: emit)
        case .timeoutNow:
            guard role != .leader, leader == sender, members.voters.contains(id) else { return }
            campaign(isTransfer: true, at: now, emit: emit)
        case .leaderMissed:
            leaderMissed(by: sender, at: now, emit: emit)
        }
    }

    /// Replies to a stale leader or candidate, so that it learns the newer term.
    private func answerStale(
        _ message: RaftMessage, from sender: NodeID, emit: (RaftEffect) -> Void
    ) {
        switch message.content {
        case .append(let previousIndex, _, _, _, let round, _):
            send(
                .appendReject(previousIndex: previousIndex, hintIndex: log.lastIndex, round: round),
                to: sender, emit: emit)
        case .snapshot(let index, _, _, _, _, _, let round):
            send(
                .snapshotReply(index: index, receivedBytes: 0, round: round), to: sender, emit: emit
            )
        case .voteRequest:
            send(.voteReply(isGranted: false), to: sender, emit: emit)
        default:
            break
        }
    }

    /// Handles a durable write: sends the messages that waited for it, and tries to commit.
    mutating func persisted(
        _ ticket: RaftTicket, at now: Instant, emit: (RaftEffect) -> Void
    ) {
        for (message, receiver) in storage.complete(ticket) where message.term == term {
            if receiver == id {
                countVote(isGranted: true, from: id, at: now, emit: emit)
            } else {
                emit(.send(message, to: receiver))
            }
        }
        commitByCounting(at: now, emit: emit)
    }
}
