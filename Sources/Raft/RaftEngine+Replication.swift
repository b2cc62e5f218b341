package import Model

/// The leader's log replication and commits. Source: paper §5.3, §7.
///
/// Entries are not resent on a timer, since duplicates would fill a slow link. Instead, each
/// heartbeat names the last entry sent. The channel is ordered, so the reply shows any loss.
extension RaftEngine {
    /// Sends new entries to each follower that is below its limit of appends in flight.
    mutating func replicate(emit: (RaftEffect) -> Void) {
        for peer in members.everyone where peer != id {
            sendAppend(to: peer, isHeartbeat: false, emit: emit)
        }
    }

    /// Sends `peer` the entries that it lacks and that are not in flight, or an empty heartbeat.
    mutating func sendAppend(
        to peer: NodeID, isHeartbeat: Bool, emit: (RaftEffect) -> Void
    ) {
        guard var progress = leading?.progress[peer], let round = leading?.round else { return }
        invariant(
            progress.matchIndex < progress.nextIndex && progress.nextIndex <= lastIndex + 1,
            "match < next <= last + 1: \(peer) has \(progress), and the log ends at \(lastIndex)")
        guard progress.nextIndex > log.snapshot.index,
            log.term(at: progress.nextIndex - 1) != nil
        else {
            if !progress.isSilent, progress.snapshot?.index != log.snapshot.index {
                sendPart(from: 0, to: peer, emit: emit)
            } else if isHeartbeat {
                sendHeartbeat(to: peer, round: round, emit: emit)
            }
            return
        }
        progress.snapshot = nil
        let hasRoom =
            !progress.isSilent
            && progress.inflight.count < (progress.isProbing ? 1 : configuration.inflightMax)
        guard let previous = log.term(at: progress.nextIndex - 1) else { return }
        let entries =
            hasRoom
            ? log.batch(from: progress.nextIndex, countMax: configuration.batchCountMax) : []
        guard isHeartbeat || !entries.isEmpty else { return }
        // A follower that receives entries expects prompt heartbeats, so end quiescence.
        if !entries.isEmpty { leading?.quiescence = .zero }
        send(
            .append(
                previousIndex: progress.nextIndex - 1, previousTerm: previous, entries: entries,
                commit: commitIndex, round: round,
                quiescence: progress.isSilent ? .zero : leading?.quiescence ?? .zero), to: peer,
            emit: emit)
        if !entries.isEmpty {
            progress.inflight.append(progress.nextIndex - 1 + UInt64(entries.count))
            if !progress.isProbing { progress.nextIndex += UInt64(entries.count) }
        }
        leading?.progress[peer] = progress
    }

    /// Sends an empty append to a peer that needs a snapshot, to learn whether the peer is up and
    /// which entries it has.
    private func sendHeartbeat(to peer: NodeID, round: UInt64, emit: (RaftEffect) -> Void) {
        send(
            .append(
                previousIndex: log.snapshot.index, previousTerm: log.snapshot.term, entries: [],
                commit: commitIndex, round: round), to: peer, emit: emit)
    }

    /// Sends the snapshot part at `offset`; the next part waits for its reply.
    private mutating func sendPart(
        from offset: UInt64, to peer: NodeID, emit: (RaftEffect) -> Void
    ) {
        guard let round = leading?.round else { return }
        let snapshot = log.snapshot
        leading?.progress[peer]?.snapshot = (snapshot.index, offset, round)
        leading?.quiescence = .zero
        let begin = min(Int(offset), snapshot.payload.count)
        let end = min(begin + configuration.chunkSizeBytes, snapshot.payload.count)
        send(
            .snapshot(
                index: snapshot.index, term: snapshot.term, members: snapshot.members,
                offset: UInt64(begin), totalBytes: UInt64(snapshot.payload.count),
                chunk: Array(snapshot.payload[begin..<end]), round: round), to: peer, emit: emit)
    }

    // MARK: Replies to the leader

    /// Whether a message is a mere heartbeat reply from a member that still lacks entries.
    ///
    /// A member whose disk hangs sends only such replies.
    package func showsNoProgress(_ message: RaftMessage, from peer: NodeID) -> Bool {
        guard case .appendReply(let matchIndex, _) = message.content,
            let progress = leading?.progress[peer]
        else { return false }
        return matchIndex <= progress.matchIndex && progress.matchIndex < log.lastIndex
    }

    mutating func appended(
        by peer: NodeID, upTo matchIndex: UInt64, round: UInt64, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, var progress = leading?.progress[peer],
            matchIndex <= log.lastIndex
        else { return }
        take(round, into: &progress)
        progress.inflight.removeAll { $0 <= matchIndex }
        // Probing is over: any entries still in flight may be lost, so stop waiting for them.
        if progress.isProbing { progress.inflight = [] }
        progress.isProbing = false
        progress.snapshot = nil
        progress.matchIndex = max(progress.matchIndex, matchIndex)
        progress.nextIndex = max(progress.nextIndex, progress.matchIndex + 1)
        leading?.progress[peer] = progress
        // Check for a majority only if the commit index can advance; this skips half the replies.
        if matchIndex > commitIndex { commitByCounting(at: now, emit: emit) }
        guard role == .leader else { return }
        sendAppend(to: peer, isHeartbeat: false, emit: emit)
        finishTransfer(emit: emit)
        advanceChange(emit: emit)
        confirmReads(at: now, emit: emit)
    }

    mutating func rejected(
        by peer: NodeID, previousIndex: UInt64, hintIndex: UInt64, round: UInt64,
        at now: Instant, emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, var progress = leading?.progress[peer] else { return }
        take(round, into: &progress)
        // Ignore rejections of outdated appends.
        if previousIndex > progress.matchIndex, previousIndex < progress.nextIndex {
            progress.nextIndex = max(
                progress.matchIndex + 1, min(previousIndex, hintIndex.saturatingSuccessor))
            progress.isProbing = true
            progress.inflight = []
        } else if hintIndex < progress.matchIndex, previousIndex == progress.matchIndex {
            // The follower lacks entries that it acknowledged (a rolled-back disk, or a stale
            // reply), so probe again. No commit is undone; the lock decides if the follower may
            // still vote.
            progress.matchIndex = 0
            progress.nextIndex = hintIndex + 1
            progress.isProbing = true
            progress.inflight = []
        }
        leading?.progress[peer] = progress
        if let part = progress.snapshot, part.index == log.snapshot.index, progress.hasLostPart {
            sendPart(from: part.sentBytes, to: peer, emit: emit)
        } else {
            sendAppend(to: peer, isHeartbeat: false, emit: emit)
        }
        confirmReads(at: now, emit: emit)
    }

    mutating func snapshotReceived(
        by peer: NodeID, index: UInt64, receivedBytes: UInt64, round: UInt64, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        guard role == .leader, var progress = leading?.progress[peer] else { return }
        take(round, into: &progress)
        leading?.progress[peer] = progress
        defer { confirmReads(at: now, emit: emit) }
        guard let sent = progress.snapshot, sent.index == index, index == log.snapshot.index,
            receivedBytes != sent.sentBytes,
            receivedBytes < UInt64(log.snapshot.payload.count)
        else { return }
        // A lower byte count than before means that the receiver restarted the snapshot transfer.
        if configuration.mutation.isOn(.forgetsRestartedReceivers), receivedBytes < sent.sentBytes {
            return
        }
        sendPart(from: receivedBytes, to: peer, emit: emit)
    }

    private func take(_ round: UInt64, into progress: inout RaftLeading.Progress) {
        guard let current = leading?.round, round <= current else { return }
        progress.answeredRound = max(progress.answeredRound, round)
        progress.unansweredHeartbeats = 0
    }

    /// Commits the current term's entries that a majority has on disk (paper §5.4.2, figure 8).
    mutating func commitByCounting(at now: Instant, emit: (RaftEffect) -> Void) {
        guard role == .leader, log.lastIndex > commitIndex, let leading else { return }
        let own =
            configuration.mutation.isOn(.countsUnpersisted) ? log.lastIndex : persistedIndex
        let everyone = members.everyone
        let stored = everyone.map { $0 == id ? own : leading.progress[$0]?.matchIndex ?? 0 }
        func has(_ node: NodeID, _ index: UInt64) -> Bool {
            everyone.firstIndex(of: node).map { stored[$0] >= index } ?? false
        }
        var index = commitIndex
        for candidate in stored
        where candidate > index && hasQuorum(where: { has($0, candidate) }) {
            index = candidate
        }
        guard index > commitIndex else { return }
        guard log.term(at: index) == term || configuration.mutation.isOn(.commitsOldTerms) else {
            return
        }
        advanceCommit(to: index, emit: emit)
        afterCommit(at: now, emit: emit)
    }

    private mutating func afterCommit(at now: Instant, emit: (RaftEffect) -> Void) {
        releaseEarlyReads(at: now, emit: emit)
        advanceChange(emit: emit)
        // A leader steps down once its own removal is committed (paper §6).
        if !members.isVoter(id), !members.isJoint, membersIndex <= commitIndex {
            replicate(emit: emit)
            becomeFollower(leader: nil, at: now, emit: emit)
        } else if role == .leader {
            // Followers learn of the commit with the next append or heartbeat.
            replicate(emit: emit)
        }
    }
}

extension UInt64 {
    /// The value plus one, saturating at `max`.
    var saturatingSuccessor: UInt64 { self == .max ? self : self + 1 }
}
