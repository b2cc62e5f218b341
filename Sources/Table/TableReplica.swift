import CRDT
package import Model

/// One node's copy of the task table; it routes events to the table's storage, eager push and
/// anti-entropy.
///
/// Causal contexts serve only to avoid resending, never to infer deletions. Comparing record
/// fingerprints finds any remaining differences. A dot enters the context once its change is on
/// disk.
///
/// Source: Almeida et al. 2018 for deltas; Enes et al. (arXiv 1803.02750) for forwarding only what
/// changed the local state; Meyer 2023 for comparing ranges (`Docs/Internals/Decisions/0008`).
package struct TableReplica: Sendable {
    /// The local records.
    package internal(set) var table: TaskTable
    private(set) var push: TablePush
    private var repair: TableRepair
    /// The tasks that peers must store before the node leaves; `nil` unless it is leaving.
    private var handover: TableHandover?
    private var budget: WorkBudget
    private(set) var inbox = TableInbox()
    /// The message whose deltas are being merged.
    private var merge: TableMerge?
    /// Whether a round of collection is under way.
    private var isCollecting = false
    var io: TableIO

    /// How many bytes of answers count as work on one row.
    private static let answerBytesPerRow = 256

    /// Restores the table from disk; unreadable rows are skipped and counted.
    package init(
        node: NodeID, bootID: BootID, restored: DurableImage, configuration: TableConfiguration,
        seed: UInt64, at now: Instant
    ) {
        var random = SeededGenerator(seed: seed)
        table = TaskTable(node: node, bootID: bootID, restored: restored, configuration, at: now)
        push = TablePush(using: &random)
        repair = TableRepair(configuration, at: now)
        budget = WorkBudget(configuration)
        io = TableIO(node: node, configuration: configuration, random: random, now: now)
    }

    /// Handles one event, and emits its effects in the order in which to perform them.
    package mutating func handle(
        _ event: TableEvent, at now: Instant, emit: (TableEffect) -> Void
    ) {
        io.now = now
        repair.catchUp.expire(at: now)
        route(event, at: now)
        while budget.left > 0, let cost = work(atMost: budget.left) { budget.spend(cost, at: now) }
        table.noteFolds()
        repair.first.review(table, isTransferring: repair.catchUp.supplier != nil, io)
        if unsharedCount > 0 { secureUnsavedTasks() }
        if isHandingOver { table.writes.next.isUrgent = true }
        let isFinal = if case .flush = event { true } else { false }
        table.commit(isFinal: isFinal, &io)
        if push.flush(table.outbox, table, &io) { table.outbox = TableOutbox() }
        for effect in io.effects { emit(effect) }
        io.effects.removeAll(keepingCapacity: true)
    }

    // MARK: Queries

    /// When the table next wants `.deadlineReached`, if ever.
    package var nextDeadline: Instant? {
        var next = push.nextDeadline
        next.bringForward(to: repair.due)
        next.bringForward(to: budget.renewal)
        next.bringForward(to: table.writes.nextDeadline)
        return next
    }

    /// The table's encoded digest, short enough to piggyback on a gossip probe.
    package var digestBytes: [UInt8] { TableMessage.digest(table.digest).encoded }

    /// Whether any peer is reachable.
    package var hasPeers: Bool { !io.peers.isEmpty }

    /// Whether the node has just joined or started, and may lack tasks that its peers had by then.
    package func isIncomplete(at now: Instant) -> Bool { repair.first.isUnderWay(at: now) }

    /// Whether the node is leaving, and checking that peers have its tasks.
    package var isHandingOver: Bool { handover != nil }

    /// While leaving, how many unfinished tasks may exist only on this node's disk.
    package var unsharedCount: Int { handover?.count ?? 0 }

    // MARK: Routing

    private mutating func route(_ event: TableEvent, at now: Instant) {
        switch event {
        case .submit(let spec, let id, let wall, let copies):
            if let refusal = table.submit(spec, id: id, wall: wall, at: now) {
                return io.emit(.submitFailed(id, reason: refusal))
            }
            push.expect(id, copies: copies, io)
        case .secure(let id, let copies):
            table.writes.next.isUrgent = true
            push.secure(id, copies: copies, table, &io)
        case .cancel(let id): table.mutate(id, at: now) { $0.isCancelRequested = true }
        case .cancelAll(let ids, let author):
            for id in ids where table.record(id)?.isCancelRequested == false {
                table.mutate(id, at: now) {
                    ($0.isCancelRequested, $0.boxedUpdates) = (true, author.map(Box.init))
                }
            }
        case .update(let changes):
            for (id, updates) in changes {
                table.mutate(id, at: now) { $0.boxedUpdates = Box(updates) }
            }
        case .keepUntold(let id, true): table.untold.insert(id)
        case .keepUntold(let id, false): table.untold.remove(id)
        case .writeAttempt(let id, let row): table.writeAttempt(row, of: id, at: now)
        case .writeChunkAttempt(let id, let row): table.writeAttempt(row, ofChunk: id, at: now)
        case .collectedElsewhere(let id): table.collectedElsewhere(id, &io)
        case .close(let id, let outcome, let token, let wall):
            table.close(id, .init(outcome: outcome, token: token, time: wall), at: now)
        case .closeChunk(let id, let outcome, let token, let wall):
            table.close(chunk: id, .init(outcome: outcome, token: token, time: wall), at: now)
        case .writeCheckpoints(let id, let register):
            table.mutate(id, at: now) { $0.boxedCheckpoints = Box(register) }
        case .writeCheckpointExtras(let id, let extras):
            table.mutate(id, at: now) { $0.boxedExtras = Box(extras) }
        case .writeKeptFolder(let id, let entry):
            table.mutate(id, at: now) { $0.boxedFolders = Box(KeptFolders([entry])) }
        case .writeRoster(let id, let roster): table.write(roster, of: id, at: now)
        case .markResults(let marking, let wall): table.mark(marking, wall: wall, at: now)
        case .fold(let array): table.fold(array, at: now)
        case .schedule(let change): table.write(change, at: now)
        case .received(let bytes, let sender): inbox.add(bytes, from: sender)
        case .compared(let digest, let peer, let isAnswer):
            repair.compared(digest, with: peer, isAnswer: isAnswer, table, &io)
        case .peers(let peers):
            let present = Set(peers)
            // If a peer is lost while this node is leaving, check again that peers have all its
            // tasks: that peer may have had a task's only other copy.
            if isHandingOver, !io.peers.allSatisfy(present.contains) { route(.handOver, at: now) }
            io.peers = peers.sorted()
            repair.keep(present)
        case .started(let sponsor): repair.first.begin(sponsor: sponsor, table, &io)
        case .handOver:
            handover = TableHandover(table, hasPeers: hasPeers)
            repair.startOver(at: now)
        case .stay: handover = nil
        case .flush: break
        case .persisted(let ticket): persisted(ticket)
        case .persistFailed(let ticket): persistFailed(ticket)
        case .deadlineReached:
            budget.deadlineReached(at: now)
            if repair.due <= now {
                repair.beginRound(table, &handover, &io)
                repair.first.ask(table, &io)
                table.writes.retryRefused()
                isCollecting = true
                table.keepRunningTime(at: now)
            }
            push.resendSubmissions(table, &io)
        }
    }

    /// Does the most urgent work that waits, on about `count` rows.
    ///
    /// - Returns: The rows to count for it; `nil` if no work waits.
    private mutating func work(atMost count: Int) -> Int? {
        if !table.obsolete.isEmpty { return table.dropObsolete(atMost: count, &io) }
        if let cost = merge?.advance(in: &table, atMost: count, &io) {
            if merge?.isDone == true, let merge = merge.take() { finish(merge) }
            return cost
        }
        if let (bytes, sender) = inbox.take() {
            let sentCount = io.effects.count
            receive(bytes, from: sender)
            // An answer may have taken many rows.
            return io.effects[sentCount...].reduce(0) {
                guard case .send(let bytes, _, _) = $1 else { return $0 }
                return $0 + bytes.count / Self.answerBytesPerRow
            }
        }
        if isCollecting {
            let stable = repair.stableRevision(among: io.peers, table)
            let (cost, isMore) = table.collectDue(stable: stable, atMost: count, &io)
            isCollecting = isMore
            return cost
        }
        guard unsharedCount > 0 else { return nil }
        let known = repair.bestRevision(among: io.peers)
        return handover?.advance(to: known, table, atMost: count)
    }

    /// Answers a message whose deltas are all merged.
    private mutating func finish(_ merge: TableMerge) {
        let (taken, sender) = (merge.taken, merge.sender)
        switch merge.ending {
        case .push(let ack):
            // The supplier sends those records anyway, and an extra reply would look like its last.
            if !taken.unplaced.isEmpty, sender != repair.catchUp.supplier {
                io.send(.lacking(Array(taken.unplaced.prefix(TableMessage.lackingMax))), to: sender)
            }
            // A leaving node must not acknowledge a peer's push, since its disk does not count as a
            // copy.
            guard ack != 0, taken.isComplete, !isHandingOver,
                table.writes.next.acks.count < TableWrites.acksMax
            else { break }
            table.writes.next.acks.append((sender, ack))
        case .records(let voids, let reached, let isMore):
            let hasNews = table.learnVoids(voids, &io) || taken.isAnyNews
            if hasNews, isMore { repair.first.progressed(at: io.now) }
            guard
                repair.catchUp.took(
                    from: sender, reached: reached, hasNews: hasNews, isMore: isMore, io)
            else { break }
            if table.writes.contains(where: { !$0.isEmpty }) {
                table.writes.next.followUps.insert(sender)
            } else {
                repair.askForMore(sender, table, &io)
            }
        }
    }

    private mutating func receive(_ bytes: [UInt8], from sender: NodeID) {
        guard let message = try? TableMessage(decoding: bytes) else { return }
        switch consume message {
        case .push(let ack, let reach, let deltas):
            if case .span(let span) = reach {
                push.pass(bytes, after: TableMessage.pushHead(ack, reach).count, on: span, &io)
            }
            merge = TableMerge(deltas, from: sender, hops: reach.hopsLeft, ending: .push(ack: ack))
        case .stored(let ack):
            let confirmed = push.storedRemotely(ack, by: sender, &io)
            handover?.confirm(confirmed)
        case .digest(let theirs): repair.asked(by: sender, theirs, table, &io)
        case .same(let theirs): repair.heard(theirs, from: sender, table, &io)
        case .buckets(let set, let theirs):
            repair.compare(theirs, of: set, with: sender, table, &io)
        case .context(let page, let wantsReply):
            let origin = table.issuer.origin
            if let last = page.set.intervals(of: origin).last {
                table.issuer.heed(last.upperBound, of: origin, isBirth: false, &io)
            }
            repair.compare(page, wantsReply: wantsReply, with: sender, table, &io)
        case .records(let deltas, let voids, let isMore):
            let missing = deltas.readable.last?.dots.filter { !table.writes.context.contains($0) }
            merge = TableMerge(
                deltas, from: sender, hops: nil,
                ending: .records(voids: voids, reached: missing?.min(), isMore: isMore))
        case .collected(let page, let wantsReply):
            table.learnCollected(page.set, &io)
            if wantsReply { repair.answerCollected(page, to: sender, table, &io) }
        case .ranges(let ranges):
            guard ranges.count <= TableRange.comparedAtOnceMax,
                repair.comparesRanges(with: sender, at: io.now)
            else { break }
            budget.spend(ranges.count * TableRange.listedMax, at: io.now)
            let lost = RangeComparison(tasks: table.tasks).compare(ranges, with: sender, &io)
            for id in lost { table.lose(id) }
        case .lacking(let ids): repair.supply(sender, with: ids, table, &io)
        }
    }

    /// Handles a completed write, and notifies everything that waited for it.
    private mutating func persisted(_ ticket: TableTicket) {
        guard let done = table.writes.persisted(ticket, io.configuration.mutation) else { return }
        for id in done.own.sorted() { io.emit(.storedLocally(id)) }
        push.storedLocally(done.changed, table, &io)
        for (peer, ack) in done.acks { io.send(.stored(ack: ack), to: peer) }
        repair.sendPostponedPages(table, &io)
        for peer in done.followUps.sorted() { repair.askForMore(peer, table, &io) }
        if done.isRetry { table.writes.retryRefused() }
    }

    private mutating func persistFailed(_ ticket: TableTicket) {
        for id in table.writes.persistFailed(ticket)?.own.sorted() ?? [] {
            io.emit(.refusedLocally(id))
            push.refusedLocally(id, &io)
        }
        repair.sendPostponedPages(table, &io)
    }

    /// Asks peers to confirm the tasks of a handover that this node's disk has refused.
    private mutating func secureUnsavedTasks() {
        if table.writes.refused != nil, let handover {
            for id in handover.rest where push.submissions.count < TableHandover.confirmedAtOnceMax
            {
                guard push.submissions[id] == nil, handover.needsConfirmation(id, table) else {
                    continue
                }
                push.secure(id, copies: 1, table, &io)
            }
        }
    }
}
