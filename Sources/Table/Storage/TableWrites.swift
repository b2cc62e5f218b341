import CRDT
import Model

/// The table's pending disk writes, and the acknowledgements that wait for them.
///
/// Changes accumulate in `next`, which is always written whole. That happens at once if anything
/// waits for it, and otherwise after `batchWait`, so that other nodes' tasks share their syncs. On a
/// slow disk, changes coalesce per task instead of growing a queue.
package struct TableWrites: Sendable {
    /// What one write, or several that were joined, puts on disk.
    package struct Batch: Sendable {
        /// The tasks whose records are to be written, or deleted from disk if no longer in the
        /// table; unordered, with a few duplicates.
        var changed: [TaskID] = []
        /// The size of `changed` when it was last sorted.
        private var sortedCount = 0
        /// The dots that this write adds to the causal context, including obsolete ones.
        var dots = DotSet()
        /// The submission dots of collected tasks.
        var births = DotSet()
        /// Tasks that this node itself has changed.
        var own: Set<TaskID> = []
        /// The acknowledgements to send once the batch is on disk.
        var acks: [(peer: NodeID, ack: UInt64)] = []
        /// The peers to ask for more records once the batch is on disk.
        var followUps: Set<NodeID> = []
        /// The table revision that this and all earlier batches make durable; 0 for none.
        var revision: UInt64 = 0
        /// The `RunningTime` to save; 0 for none.
        var runningMinutes: UInt32 = 0
        /// Whether the batch retries part of a failed write.
        var isRetry = false
        /// Whether the batch must not wait, for a reason that its other fields do not show.
        var isUrgent = false

        /// Whether nothing waits for the batch, and it is small enough to collect more changes.
        var mayWait: Bool {
            !isUrgent && !isRetry && own.isEmpty && acks.isEmpty && followUps.isEmpty
                && changed.count < TableWrites.waitingMax
        }

        var isEmpty: Bool {
            changed.isEmpty && dots.isEmpty && births.isEmpty && runningMinutes == 0
        }

        mutating func absorb(_ other: Batch) {
            changed += other.changed
            // Deduplicate only when the list has doubled, since sorting a long one is slow.
            if changed.count > 2 * sortedCount {
                changed = TableWrites.sorted(changed)
                sortedCount = changed.count
            }
            dots.join(other.dots)
            births.join(other.births)
            own.formUnion(other.own)
            runningMinutes = max(runningMinutes, other.runningMinutes)
            absorbAcks(of: other)
        }

        /// Splits off a batch of `retriedAtOnceMax` records to retry; `nil` if this batch is no
        /// larger.
        ///
        /// The dots of collected tasks go in the first batch, ahead of those tasks' deletions.
        /// Other dots and acknowledgements wait for the last batch.
        mutating func takePart() -> Batch? {
            guard changed.count > TableWrites.retriedAtOnceMax else { return nil }
            var part = Batch()
            part.changed = Array(changed.suffix(TableWrites.retriedAtOnceMax))
            changed.removeLast(TableWrites.retriedAtOnceMax)
            swap(&part.births, &births)
            return part
        }

        /// Takes over another batch's acknowledgements; beyond `acksMax`, peers must push again.
        mutating func absorbAcks(of other: Batch) {
            let room = TableWrites.acksMax - acks.count
            acks += other.acks.prefix(max(room, 0))
            followUps.formUnion(other.followUps)
        }

        mutating func removeAcks() {
            acks = []
            followUps = []
        }
    }

    /// The rows of the newest write, while its records are being encoded.
    private struct Encoding: Sendable {
        /// The records as they were when the batch was closed.
        let tasks: TaskTable.Tasks
        var rest: ArraySlice<TaskID>
        var rows: [DurableWrite] = []
        /// The rows that follow those of the records.
        let lastRows: [DurableWrite]
        /// When the next slice is encoded.
        var due: Instant
    }

    private let intervalsMax: Int
    /// The dots of the changes that are on this node's disk.
    private(set) var context = DotSet()
    /// All changes up to this revision are on disk.
    private(set) var durableRevision: UInt64 = 0
    /// What is to be written next; the table adds to it.
    var next = Batch()
    /// When `next` is written at the latest; `nil` unless it is waiting for more changes.
    private var due: Instant?
    private var encoding: Encoding?
    /// The writes in flight, in order; the last one may still be in `encoding`.
    private(set) var outstanding: [(ticket: TableTicket, batch: Batch)] = []
    /// The failed disk writes, merged into one batch.
    ///
    /// Each anti-entropy round retries a part of the batch; if that succeeds, the rest follows.
    package private(set) var refused: Batch?
    private var lastTicket = TableTicket(0)
    /// The table's revision when changes began to accumulate for the next write.
    private(set) var gatheredFrom: UInt64 = 0

    /// How long changes that nothing waits for stay in memory; peers resend them after a crash.
    static let batchWait: Duration = .seconds(1)
    /// With this many changed records, a batch waits no longer.
    static let waitingMax = 256
    /// How many slices of `WorkBudget` one event encodes for a write, so that it keeps up with them.
    static let slicesEncodedMax = 4
    /// About the most bytes that one event encodes for a write.
    private static let encodedSizeBytesMax = 2 << 20
    /// The most writes in flight; further changes accumulate in `next`.
    static let underWayMax = 64
    /// The most acknowledgements that wait for the disk; further pushes get none and are resent.
    static let acksMax = 16_384
    /// The most records of failed writes that are retried at once.
    static let retriedAtOnceMax = 256

    init(intervalsMax: Int) { self.intervalsMax = intervalsMax }

    /// When `commit` must next be called.
    var nextDeadline: Instant? { encoding?.due ?? due }

    /// Whether the causal context lacks received dots only because their batch is waiting.
    var isContextHeldBack: Bool { due != nil && outstanding.isEmpty && !next.dots.isEmpty }

    /// The causal context, and the dots of the changes that wait for the disk.
    var mergedDots: DotSet {
        var dots = context
        dots.join(next.dots)
        for write in outstanding { dots.join(write.batch.dots) }
        if let refused { dots.join(refused.dots) }
        return dots
    }

    /// Whether any batch that is not yet on disk satisfies `isIn`.
    func contains(where isIn: (Batch) -> Bool) -> Bool {
        isIn(next) || outstanding.contains { isIn($0.batch) } || refused.map(isIn) == true
    }

    /// The IDs sorted, without duplicates.
    private static func sorted(_ ids: [TaskID]) -> [TaskID] {
        let all = ids.sorted()
        return all.indices.filter { $0 == 0 || all[$0] != all[$0 - 1] }.map { all[$0] }
    }

    /// Marks the dots, and all changes up to a revision, as written.
    mutating func settle(_ dots: DotSet, revision: UInt64) {
        context.join(dots)
        (next, due) = (Batch(), nil)
        gatheredFrom = revision
        durableRevision = revision
    }

    /// Marks the dots of a discarded delta as seen.
    mutating func void(_ dots: DotList) {
        guard next.dots.intervalCount < intervalsMax else { return }
        for dot in dots { next.dots.insert(dot) }
    }

    /// Adds obsolete dots to the causal context; returns whether any is new.
    ///
    /// Obsolete dots may fill the context only to half of `intervalsMax` intervals; the rest is
    /// reserved for the dots of existing records.
    mutating func void(_ interval: ClosedRange<UInt64>, of origin: UInt64) -> Bool {
        let hasRoom = context.intervalCount + next.dots.intervalCount < intervalsMax / 2
        return (hasRoom || context.touches(interval, of: origin))
            && next.dots.insert(interval, of: origin)
    }

    /// Starts a disk write of the accumulated changes, unless they may wait.
    ///
    /// With `isFinal`, nothing is left for a later event.
    mutating func commit(
        _ tasks: TaskTable.Tasks, collected: DotSet, revision: UInt64, isFinal: Bool,
        _ io: inout TableIO
    ) {
        encodeSlice(isFinal: isFinal, &io)
        if refused != nil {
            // Peers' changes may be part of the failed write, so acknowledge them only once that
            // write has been retried.
            refused?.absorbAcks(of: next)
            next.removeAcks()
        }
        if next.isEmpty || io.configuration.mutation.isOn(.acknowledgesWaitingBatch) {
            acknowledgeKnown(&io)
        }
        guard !next.isEmpty else { return next.isUrgent = false }
        if next.mayWait, refused == nil, !isFinal {
            let end = due ?? io.now + TableWrites.batchWait
            if io.configuration.mutation.isOn(.advertisesWaitingBatch) { context.join(next.dots) }
            if io.now < end { return due = end }
        }
        (next.isUrgent, due) = (true, nil)
        guard encoding == nil, outstanding.count < TableWrites.underWayMax else { return }
        var batch = next
        next = Batch()
        batch.revision = refused == nil ? revision : 0
        batch.dots = claimable(batch.dots)
        gatheredFrom = revision
        batch.changed = TableWrites.sorted(batch.changed)
        var rows: [DurableWrite] = []
        TableRow.append(batch.dots, of: .context, within: context, to: &rows)
        TableRow.append(batch.births, of: .collected, within: collected, to: &rows)
        if batch.runningMinutes > 0 { rows.append(RunningTime.row(batch.runningMinutes)) }
        lastTicket = TableTicket(lastTicket.value + 1)
        outstanding.append((lastTicket, batch))
        encoding = Encoding(tasks: tasks, rest: batch.changed[...], lastRows: rows, due: io.now)
        encodeSlice(isFinal: isFinal, &io)
    }

    /// Encodes the next records of the newest write if that is due, and emits it after the last.
    private mutating func encodeSlice(isFinal: Bool, _ io: inout TableIO) {
        guard let due = encoding?.due, due <= io.now || isFinal, var write = encoding.take() else {
            return
        }
        var count = TableWrites.slicesEncodedMax * io.configuration.sliceSize
        var sizeBytes = TableWrites.encodedSizeBytesMax
        while count > 0 && sizeBytes > 0 || isFinal, let id = write.rest.popFirst() {
            let (key, value) = (id.value.bytes, write.tasks[id].map { TaskRow($0).encoded })
            write.rows.append(
                value.map { .put(.task, key: key, value: $0) } ?? .delete(.task, key: key))
            count -= 1
            sizeBytes -= value?.count ?? 0
        }
        if write.rest.isEmpty { return io.emit(.persist(write.rows + write.lastRows, lastTicket)) }
        write.due = io.now + WorkBudget.pause
        encoding = write
    }

    /// Acknowledges pushes that brought nothing new, once earlier writes are on disk.
    private mutating func acknowledgeKnown(_ io: inout TableIO) {
        guard !next.acks.isEmpty || !next.followUps.isEmpty else { return }
        let batch = next
        next.removeAcks()
        if let last = outstanding.indices.last {
            outstanding[last].batch.absorbAcks(of: batch)
        } else {
            // Only ack: a peer that sent nothing new is not asked for more records.
            for (peer, ack) in batch.acks { io.send(.stored(ack: ack), to: peer) }
        }
    }

    /// Adds a completed write's dots to the context; returns the write's batch.
    mutating func persisted(_ ticket: TableTicket, _ mutation: TableMutation?) -> Batch? {
        guard let index = outstanding.firstIndex(where: { $0.ticket == ticket }) else { return nil }
        let done = outstanding.remove(at: index).batch
        context.join(done.dots)
        if mutation.isOn(.claimsBelowHighest) {
            done.dots.forEach { origin, interval in
                context.insert(min(1, interval.upperBound)...interval.upperBound, of: origin)
            }
        }
        if index == 0 { durableRevision = max(durableRevision, done.revision) }
        return done
    }

    /// The subset of `dots` that the causal context can take within its limit on intervals.
    private func claimable(_ dots: DotSet) -> DotSet {
        let underWay =
            outstanding.reduce(0) { $0 + $1.batch.dots.intervalCount }
            + (refused?.dots.intervalCount ?? 0)
        var room = intervalsMax - context.intervalCount - underWay
        guard dots.intervalCount > room else { return dots }
        var claimed = DotSet()
        dots.forEach { origin, interval in
            if !context.touches(interval, of: origin) {
                guard room > 0 else { return }
                room -= 1
            }
            claimed.insert(interval, of: origin)
        }
        return claimed
    }

    /// Keeps a failed write's batch in memory for a retry, and returns it.
    mutating func persistFailed(_ ticket: TableTicket) -> Batch? {
        guard let index = outstanding.firstIndex(where: { $0.ticket == ticket }) else { return nil }
        let lost = outstanding.remove(at: index).batch
        if encoding.take() != nil, let unsent = outstanding.popLast()?.batch {
            // The disk has not got this write, so it would not fail with the earlier one.
            next.absorb(unsent)
            next.isRetry = next.isRetry || unsent.isRetry
        }
        if refused == nil { refused = Batch() }
        refused?.absorb(lost)
        // Later writes can't advance the durable revision: an older change is missing.
        for later in outstanding.indices { outstanding[later].batch.revision = 0 }
        return lost
    }

    /// Adds the failed writes, or a part of them, to the next write.
    ///
    /// The disk may fail for hours, so don't encode the whole backlog for each retry.
    mutating func retryRefused() {
        let isRetrying = next.isRetry || outstanding.contains { $0.batch.isRetry }
        guard !isRetrying else { return }
        if let part = refused?.takePart() {
            next.absorb(part)
        } else if let rest = refused {
            refused = nil
            next.absorb(rest)
        } else {
            return
        }
        next.isRetry = !next.isEmpty
    }
}
