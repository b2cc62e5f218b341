import CRDT
import Model

/// Eager push: changes go out at once, and submissions until enough disks have them.
extension TableReplica {
    /// Whether a message of a table pushes changes; for those who count messages.
    package static func isPush(_ message: [UInt8]) -> Bool {
        message.first == TableMessage.pushTag
    }

    /// Pushes what has gathered: at once when the last push is a while ago, else a little later
    /// and together with what comes until then.
    mutating func push(at now: Instant, emit: (TableEffect) -> Void) {
        guard !outbox.isEmpty else {
            // What waited may have been dropped with its task.
            outbox.due = nil
            return
        }
        let due = outbox.lastPush + configuration.pushInterval
        guard due <= now || outbox.lastPush == .zero || outbox.isFull else {
            outbox.due = due
            return
        }
        var own = deltas(in: outbox.own)
        // Others pass these on as they are: what a direct push leaves to its sender is said.
        if !hasFewPeers { own = own.map { $0.passedOn(from: node) } }
        send(own, to: everybody(first: firstCandidate(in: own)), emit: emit)
        seekCopies(of: needingMoreThanHeads(in: own), at: now, emit: emit)
        if !outbox.passedOn.isEmpty {
            let reach = PushReach.rumour(hops: outbox.passedOn.hops)
            let targets = somebody(TableConfiguration.rumourFanout)
            send(deltas(in: outbox.passedOn), to: targets.map { ($0, reach) }, emit: emit)
        }
        outbox = TableOutbox()
        outbox.lastPush = now
    }

    /// What a lane says; the whole record where that is more than one delta may hold.
    private func deltas(in lane: TableOutbox.Lane) -> [TaskDelta] {
        lane.ids.compactMap { id in
            guard let delta = lane.deltas[id] else { return nil }
            return delta.isReadable ? delta : tasks[id].map(TaskDelta.init)
        }
    }

    // MARK: Whom

    /// A peer that is sent a push, and how far it passes it on.
    private typealias Target = (peer: NodeID, reach: PushReach)

    private var hasFewPeers: Bool { peers.count <= TableConfiguration.directPeersMax }

    /// All peers when they are few, else some who tell the rest.
    private mutating func everybody(first: NodeID?) -> [Target] {
        guard !hasFewPeers else { return peers.map { ($0, .none) } }
        guard let span = PushSpan.all(peers, around: node) else { return [] }
        return heads(of: span, first: first)
    }

    /// Who may ask for the first new task without a wait: it is told without a detour.
    private func firstCandidate(in deltas: [TaskDelta]) -> NodeID? {
        guard !hasFewPeers, let task = deltas.first(where: { $0.submission != nil }) else {
            return nil
        }
        return CandidateRing.first(for: task.id, among: peers, and: node)
    }

    private mutating func heads(of span: PushSpan, first: NodeID? = nil) -> [Target] {
        let parts = span.divided(
            among: TableConfiguration.spanFanout, of: peers, around: node, first: first,
            using: &random)
        return parts.map {
            ($0.head, $0.isLeaf ? .rumour(hops: TableConfiguration.hopsMax) : .span($0.span))
        }
    }

    /// So many peers by chance; all when they are few.
    private mutating func somebody(_ count: Int) -> [NodeID] {
        guard !hasFewPeers else { return peers }
        var chosen: [NodeID] = []
        while chosen.count < count, let peer = peers.randomElement(using: &random) {
            if !chosen.contains(peer) { chosen.append(peer) }
        }
        return chosen
    }

    /// Passes a push on to its span as it came, but for its head of `headSizeBytes` bytes; nobody
    /// there vouches for a copy of it.
    mutating func pass(
        _ bytes: [UInt8], after headSizeBytes: Int, on span: PushSpan, emit: (TableEffect) -> Void
    ) {
        for (peer, reach) in heads(of: span) {
            send(
                TableMessage.pushHead(0, reach) + bytes[headSizeBytes...], to: peer, emit: emit)
        }
    }

    // MARK: Sending

    private mutating func send(
        _ deltas: [TaskDelta], to targets: [Target], emit: (TableEffect) -> Void
    ) {
        guard !targets.isEmpty, !deltas.isEmpty else { return }
        let parts = TablePart.divide(
            deltas, sizeBytesMax: TableConfiguration.messageSizeBytesMax)
        for part in parts {
            // Who gets less than the whole submission can't keep it, and so can't vouch for it.
            let ack = drawAck(for: part.submitted.filter { submissions[$0] != nil })
            var message: (reach: PushReach, bytes: [UInt8])?
            for (peer, reach) in targets {
                if message?.reach != reach {
                    let bytes = part.message {
                        TableMessage.encodePush(ack: ack, reach: reach, into: &$0)
                    }
                    message = (reach, bytes)
                }
                if let message { send(message.bytes, to: peer, emit: emit) }
            }
            guard configuration.mutation.isOn(.countsCopiesOnSend) else { continue }
            for (peer, _) in targets { storedRemotely(ack, by: peer, emit: emit) }
        }
    }

    /// Draws the number under which peers tell that they have these on disk; 0 for none.
    private mutating func drawAck(for waiting: [TaskID]) -> UInt64 {
        guard !waiting.isEmpty else { return 0 }
        lastAck += 1
        acks[lastAck] = waiting
        // Numbers are drawn in a row: the oldest go when there are too many.
        if lastAck > UInt64(TableConfiguration.acksMax) {
            acks[lastAck - UInt64(TableConfiguration.acksMax)] = nil
        }
        return lastAck
    }

    func send(_ bytes: [UInt8], to peer: NodeID, emit: (TableEffect) -> Void) {
        let channel: Channel =
            bytes.count <= TableConfiguration.datagramSizeBytesMax ? .datagram : .stream
        if configuration.mutation.isOn(.dropsOversized), channel == .stream { return }
        emit(.send(bytes, to: peer, via: channel))
    }

    // MARK: Copies

    /// The new tasks that more disks are to hold than those of the peers who tell the others: nobody
    /// else vouches for what it is told.
    private func needingMoreThanHeads(in deltas: [TaskDelta]) -> [TaskID] {
        guard !hasFewPeers else { return [] }
        return deltas.filter { delta in
            let wanted = submissions[delta.id]?.wantedCopies ?? 0
            return delta.submission != nil && wanted > TableConfiguration.spanFanout
        }.map(\.id)
    }

    /// Pushes submissions to peers that have not vouched for them.
    ///
    /// To as many as copies are lacking, and a few to spare; to all when they are few. What there is no
    /// room for now is due at the next look.
    private mutating func seekCopies(
        of ids: [TaskID], at now: Instant, emit: (TableEffect) -> Void
    ) {
        guard !ids.isEmpty else { return }
        copyBudget.renew(at: now, for: configuration.resendInterval)
        // In one order for all of them: what goes to the same peers goes in the same messages.
        let order = hasFewPeers ? peers : peers.shuffled(using: &random)
        var lots = [[TaskID]](repeating: [], count: order.count)
        for id in ids {
            guard let submission = submissions[id], let record = tasks[id] else { continue }
            let lacking = max(submission.wantedCopies - submission.copies, 0)
            let count = hasFewPeers ? order.count : lacking + TableConfiguration.copiesToSpare
            let others = order.indices.lazy.filter { !submission.holders.contains(order[$0]) }
            let chosen = Array(others.prefix(count))
            let paid = copyBudget.take(
                chosen.count, sizeBytes: TaskDelta(record).encoded.count)
            for index in chosen.prefix(paid) { lots[index].append(id) }
            submissions[id]?.wasPushed(toAll: paid == chosen.count)
        }
        // Whoever has heard of them passes nothing on.
        let reach: PushReach = hasFewPeers ? .none : .rumour(hops: TableConfiguration.hopsMax)
        var begin = 0
        while begin < order.count {
            let lot = lots[begin]
            let end = lots[begin...].firstIndex { $0 != lot } ?? order.count
            let deltas = lot.compactMap { tasks[$0].map(TaskDelta.init) }
            send(deltas, to: order[begin..<end].map { ($0, reach) }, emit: emit)
            begin = end
        }
    }

    mutating func storedRemotely(_ ack: UInt64, by peer: NodeID, emit: (TableEffect) -> Void) {
        guard let waiting = acks[ack] else { return }
        for id in waiting {
            guard submissions[id]?.holders.insert(peer).inserted == true else { continue }
            if isHandingOver { handover?.confirmed.insert(id) }
            reportCopies(of: id, emit: emit)
        }
        if !waiting.contains(where: { submissions[$0] != nil }) { acks[ack] = nil }
    }

    mutating func reportCopies(of id: TaskID, emit: (TableEffect) -> Void) {
        guard let submission = submissions[id], submission.copies > 0,
            submission.isOnOwnDisk || submission.isOwnDiskRefused
        else { return }
        emit(.stored(id, copies: submission.copies))
        if submission.copies >= submission.wantedCopies { submissions[id] = nil }
        if submissions.isEmpty {
            acks = [:]
            nextResend = nil
        }
    }

    /// Pushes submissions again that still lack copies, ever more rarely and for a bounded time.
    mutating func resendSubmissions(at now: Instant, emit: (TableEffect) -> Void) {
        guard let due = nextResend, due <= now else { return }
        var lacking: [(look: Int, id: TaskID)] = []
        for id in submissions.keys.sorted() {
            guard tasks[id] != nil, let submission = submissions[id] else {
                submissions[id] = nil
                continue
            }
            guard submission.looks < configuration.looksMax else {
                giveUpCopies(of: id, submission, emit: emit)
                continue
            }
            guard lacking.count < TableConfiguration.resentAtOnceMax else { break }
            submissions[id]?.looks += 1
            if submission.looks + 1 >= submission.nextPush {
                lacking.append((submission.nextPush, id))
            }
        }
        // Whoever has waited for longest comes first: there may not be room for all.
        lacking.sort { ($0.look, $0.id) < ($1.look, $1.id) }
        seekCopies(of: lacking.map(\.id), at: now, emit: emit)
        nextResend = submissions.isEmpty ? nil : now + configuration.resendInterval
        if submissions.isEmpty { acks = [:] }
    }

    /// No more copies are sought; the own disk, when it has not answered yet, is waited for.
    private mutating func giveUpCopies(
        of id: TaskID, _ submission: TableSubmission, emit: (TableEffect) -> Void
    ) {
        guard submission.isOnOwnDisk || submission.isOwnDiskRefused else { return }
        submissions[id] = nil
        if submission.copies == 0 { emit(.submitFailed(id, reason: TableReplica.diskRefusal)) }
    }

    /// A client repeats a submission that this node knows: its copies are counted anew.
    mutating func secure(
        _ id: TaskID, copies: Int, at now: Instant, emit: (TableEffect) -> Void
    ) {
        guard tasks[id] != nil else { return }
        if submissions[id] == nil {
            var submission = TableSubmission(wantedCopies: copies)
            submission.isOnOwnDisk = !writes.isUnderWay(id)
            submission.isOwnDiskRefused = isRefused(id)
            submissions[id] = submission
            nextResend = nextResend ?? now + configuration.resendInterval
            seekCopies(of: [id], at: now, emit: emit)
        } else {
            let wanted = submissions[id]?.wantedCopies ?? 0
            submissions[id]?.wantedCopies = max(wanted, copies)
        }
        reportCopies(of: id, emit: emit)
    }
}

extension TaskDelta {
    /// The delta as any node may say it that heard it from `sender`.
    fileprivate func passedOn(from sender: NodeID) -> TaskDelta {
        guard !patches.isEmpty else { return self }
        var delta = self
        delta.patches = patches.mapValues { $0.passedOn(from: sender) }
        return delta
    }
}
