import Model

/// A follower's log replication. Source: paper §5.3, §7.
extension RaftEngine {
    /// Accepts the sender as the leader of this term.
    mutating func follow(
        _ sender: NodeID, quiescentFor quiescence: Duration = .zero, at now: Instant,
        emit: (RaftEffect) -> Void
    ) {
        if role != .follower || leader != sender {
            becomeFollower(leader: sender, at: now, emit: emit)
        }
        resetElectionTimer(at: now, after: quiescence)
        leaderHeardUntil = now + quiescence + configuration.electionTimeout
    }

    mutating func takeAppend(
        previousIndex: UInt64, previousTerm: UInt64, entries: [RaftEntry], commit: UInt64,
        round: UInt64, from sender: NodeID, emit: (RaftEffect) -> Void
    ) {
        guard areInOrder(entries, after: previousTerm) else { return }
        let (lastNew, overflow) = previousIndex.addingReportingOverflow(UInt64(entries.count))
        guard !overflow else { return }
        guard previousIndex < log.snapshot.index || log.term(at: previousIndex) == previousTerm
        else {
            let hint = min(log.lastIndex, previousIndex &- 1)
            storage.sendWhenDurable(
                RaftMessage(
                    term: term,
                    .appendReject(
                        previousIndex: previousIndex, hintIndex: max(hint, commitIndex),
                        round: round)), to: sender)
            return
        }
        if configuration.mutation.isOn(.truncatesAlways),
            max(previousIndex, commitIndex) < log.lastIndex
        {
            truncate(from: max(previousIndex, commitIndex) + 1, emit: emit)
        }
        let lastBefore = log.lastIndex
        guard join(entries, behind: previousIndex, emit: emit) else { return }
        var matched = max(lastNew, log.snapshot.index)
        if configuration.mutation.isOn(.answersLastIndex) { matched = max(lastBefore, matched) }
        // Answer a heartbeat without waiting for the disk, or a slow disk would make the leader
        // step down and end every lease. This is safe only once the current term is on disk, which
        // is certain if an entry of that term is on disk.
        if entries.isEmpty, log.term(at: persistedIndex) == term {
            let stored = min(matched, persistedIndex)
            send(.appendReply(matchIndex: stored, round: round), to: sender, emit: emit)
        } else {
            acknowledge(matched, round: round, to: sender, emit: emit)
        }
        let isUnchecked = configuration.mutation.isOn(.commitsUnchecked)
        advanceCommit(to: isUnchecked ? commit : min(commit, matched), emit: emit)
    }

    /// Replies with the match index, once the log is durable up to it.
    private mutating func acknowledge(
        _ matched: UInt64, round: UInt64, to sender: NodeID, emit: (RaftEffect) -> Void
    ) {
        let reply = RaftMessage(term: term, .appendReply(matchIndex: matched, round: round))
        if configuration.mutation.isOn(.answersBeforeDisk) { return emit(.send(reply, to: sender)) }
        storage.sendWhenDurable(reply, to: sender)
    }

    /// Whether the entries' terms never decrease, and do not exceed the current term.
    private func areInOrder(_ entries: [RaftEntry], after previousTerm: UInt64) -> Bool {
        var last = previousTerm
        for entry in entries {
            guard entry.term >= last else { return false }
            last = entry.term
        }
        return last <= term
    }

    /// Adds entries to the log; returns `false` if one conflicts with a committed entry.
    private mutating func join(
        _ entries: [RaftEntry], behind previousIndex: UInt64, emit: (RaftEffect) -> Void
    ) -> Bool {
        var index = previousIndex
        for entry in entries {
            index += 1
            guard index > log.snapshot.index else { continue }
            if let known = log.term(at: index) {
                if known == entry.term { continue }
                guard index > commitIndex else { return false }
                truncate(from: index, emit: emit)
            }
            append(entry, emit: emit)
        }
        return true
    }

    private mutating func truncate(from index: UInt64, emit: (RaftEffect) -> Void) {
        invariant(
            index > commitIndex, "\(id) cuts entry \(index), but has committed \(commitIndex)")
        log.truncate(from: index)
        storage.write.entries.removeAll { $0.index >= index }
        storage.write.truncateFrom = min(storage.write.truncateFrom ?? index, index)
        if membersIndex >= index, !configuration.mutation.isOn(.keepsLostMembers) {
            (members, membersIndex) = log.newestMembers
            emit(.membersChanged(members))
        }
    }

    mutating func takeSnapshot(
        _ snapshot: RaftSnapshot, offset: UInt64, totalBytes: UInt64, round: UInt64,
        from sender: NodeID, emit: (RaftEffect) -> Void
    ) {
        guard totalBytes <= UInt64(RaftSnapshot.payloadSizeBytesMax), snapshot.term <= term,
            snapshot.index <= RaftLog.indexMax
        else { return }
        if snapshot.index <= commitIndex {
            return acknowledge(commitIndex, round: round, to: sender, emit: emit)
        }
        if incomingSnapshot?.index != snapshot.index || incomingSnapshot?.term != snapshot.term
            || incomingSnapshot?.totalBytes != totalBytes
            || incomingSnapshot?.leaderTerm != term && !configuration.mutation.isOn(.mixesSnapshots)
        {
            incomingSnapshot = RaftIncomingSnapshot(
                leaderTerm: term, index: snapshot.index, term: snapshot.term,
                totalBytes: totalBytes, payload: [])
        }
        guard var incoming = incomingSnapshot else { return }
        if offset == UInt64(incoming.payload.count),
            UInt64(snapshot.payload.count) <= totalBytes - offset
        {
            incoming.payload += snapshot.payload
            incomingSnapshot = incoming
        }
        guard UInt64(incoming.payload.count) == totalBytes else {
            send(
                .snapshotReply(
                    index: snapshot.index, receivedBytes: UInt64(incoming.payload.count),
                    round: round), to: sender, emit: emit)
            return
        }
        var whole = snapshot
        whole.payload = incoming.payload
        install(whole, round: round, for: sender, emit: emit)
    }

    private mutating func install(
        _ snapshot: RaftSnapshot, round: UInt64, for sender: NodeID, emit: (RaftEffect) -> Void
    ) {
        incomingSnapshot = nil
        storage.write.truncateFrom = nil
        storage.write.entries = []
        let keepsLog =
            log.term(at: snapshot.index) == snapshot.term
            || configuration.mutation.isOn(.keepsLogBehindSnapshot)
                && log.term(at: snapshot.index) != nil
        if keepsLog {
            log.compact(into: snapshot)
        } else {
            log.replace(by: snapshot)
            storage.write.dropsEntries = true
        }
        storage.write.snapshot = snapshot
        (members, membersIndex) = log.newestMembers
        commitIndex = snapshot.index
        appliedIndex = snapshot.index
        emit(.membersChanged(members))
        emit(
            .installSnapshot(
                index: snapshot.index, term: snapshot.term, payload: snapshot.payload))
        emit(.applied(upTo: snapshot.index))
        acknowledge(snapshot.index, round: round, to: sender, emit: emit)
    }
}
