import CRDT
import Model

/// What changes on disk, and what hangs on it.
///
/// Events gather in `next`, which is written at once unless many writes are under way: on a slow
/// disk, changes wait here, each task once, instead of in a queue that grows.
package struct TableWrites: Sendable {
    /// What one write, or several that were joined, puts on disk.
    package struct Batch: Sendable {
        /// Records to write, or to remove if they are gone by then; without order, and a few of them
        /// twice.
        var changed: [TaskID] = []
        /// How many there were when they were last sorted.
        private var sortedCount = 0
        /// Mutations whose effects are written with the records, or that stand for nothing.
        var dots = DotSet()
        /// Births that were collected.
        var births = DotSet()
        /// Tasks that this node itself has changed.
        var own: Set<TaskID> = []
        /// Whom to tell once it is on disk.
        var acks: [(peer: NodeID, ack: UInt64)] = []
        /// Who has more to send once this is on disk.
        var followUps: Set<NodeID> = []
        /// All changes up to this one are on disk once it is, and all before it; 0 for none.
        var revision: UInt64 = 0
        /// For how long the node has run (`RunningTime`); 0 when that is not to be written.
        var runningMinutes: UInt32 = 0
        /// Whether some of it was refused before.
        var isRetry = false

        var isEmpty: Bool {
            changed.isEmpty && dots.isEmpty && births.isEmpty && runningMinutes == 0
        }

        mutating func absorb(_ other: Batch) {
            changed += other.changed
            // Not each time: a disk may refuse many writes, and much may be held back already.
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

        /// Takes out as many records as are tried again at once; `nil` when there are no more than that.
        ///
        /// Births come before the removals that they explain. Dots, and whoever waits, stay until the
        /// last record is written.
        mutating func takePart() -> Batch? {
            guard changed.count > TableWrites.retriedAtOnceMax else { return nil }
            var part = Batch()
            part.changed = Array(changed.suffix(TableWrites.retriedAtOnceMax))
            changed.removeLast(TableWrites.retriedAtOnceMax)
            swap(&part.births, &births)
            return part
        }

        /// Takes over who is to be told; beyond the bound, peers push again.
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

    private let intervalsMax: Int
    /// The mutations whose effects are on this disk.
    private(set) var context = DotSet()
    /// All changes up to this one are on disk.
    private(set) var durableRevision: UInt64 = 0
    /// What is to be written next; the table adds to it.
    var next = Batch()
    /// What was given to the disk, in order.
    private(set) var outstanding: [(ticket: TableTicket, batch: Batch)] = []
    /// What the disk refused; part of it is tried again with the next repair, and the rest in parts
    /// once the disk has taken that.
    package private(set) var refused: Batch?
    private var lastTicket = TableTicket(0)
    /// The count of changes at which `next` began to gather.
    private(set) var gatheredFrom: UInt64 = 0

    /// How many writes are under way before changes gather.
    static let underWayMax = 64
    /// How many acknowledgements wait for the disk; a push beyond is not vouched for, and repeated.
    static let acksMax = 16_384
    /// How many records that a disk refused it is asked to take at once.
    static let retriedAtOnceMax = 256

    init(intervalsMax: Int) { self.intervalsMax = intervalsMax }

    /// Whether something holds for any of what is not on disk yet.
    func contains(where isIn: (Batch) -> Bool) -> Bool {
        isIn(next) || outstanding.contains { isIn($0.batch) } || refused.map(isIn) == true
    }

    /// In rising order, each once.
    private static func sorted(_ ids: [TaskID]) -> [TaskID] {
        let all = ids.sorted()
        return all.indices.filter { $0 == 0 || all[$0] != all[$0 - 1] }.map { all[$0] }
    }

    /// Takes some dots, and all changes up to a revision, for written.
    mutating func settle(_ dots: DotSet, revision: UInt64) {
        context.join(dots)
        next = Batch()
        gatheredFrom = revision
        durableRevision = revision
    }

    /// Claims the dots of a delta that was not taken in.
    mutating func void(_ dots: DotList) {
        guard next.dots.intervalCount < intervalsMax else { return }
        for dot in dots { next.dots.insert(dot) }
    }

    /// Claims dots that stand for nothing; returns whether any is new.
    ///
    /// They may take half of the room for intervals: the rest is for what is there.
    mutating func void(_ interval: ClosedRange<UInt64>, of origin: UInt64) -> Bool {
        let hasRoom = context.intervalCount + next.dots.intervalCount < intervalsMax / 2
        return (hasRoom || context.touches(interval, of: origin))
            && next.dots.insert(interval, of: origin)
    }

    /// Gives the disk what has gathered.
    mutating func commit(
        _ tasks: TaskTable.Tasks, collected: DotSet, revision: UInt64, _ io: inout TableIO
    ) {
        if refused != nil {
            // What is asked for may be among what the disk refused: it is vouched for with that.
            refused?.absorbAcks(of: next)
            next.removeAcks()
        }
        guard !next.isEmpty else { return acknowledgeKnown(&io) }
        guard outstanding.count < TableWrites.underWayMax else { return }
        var batch = next
        next = Batch()
        batch.revision = refused == nil ? revision : 0
        batch.dots = claimable(batch.dots)
        gatheredFrom = revision
        batch.changed = TableWrites.sorted(batch.changed)
        var rows = batch.changed.map { id -> DurableWrite in
            guard let record = tasks[id] else { return .delete(.task, key: id.value.bytes) }
            return .put(.task, key: id.value.bytes, value: TaskRow(record).encoded)
        }
        TableRow.append(batch.dots, of: .context, within: context, to: &rows)
        TableRow.append(batch.births, of: .collected, within: collected, to: &rows)
        if batch.runningMinutes > 0 { rows.append(RunningTime.row(batch.runningMinutes)) }
        lastTicket = TableTicket(lastTicket.value + 1)
        outstanding.append((lastTicket, batch))
        io.emit(.persist(rows, lastTicket))
    }

    /// Nothing new was said: all of it is on disk, or on its way there under earlier tickets.
    private mutating func acknowledgeKnown(_ io: inout TableIO) {
        guard !next.acks.isEmpty || !next.followUps.isEmpty else { return }
        let batch = next
        next.removeAcks()
        if let last = outstanding.indices.last {
            outstanding[last].batch.absorbAcks(of: batch)
        } else {
            // Who has more to send, but sent nothing new, is asked with the next repair.
            for (peer, ack) in batch.acks { io.send(.stored(ack: ack), to: peer) }
        }
    }

    /// A write is on disk, and its dots are claimed; returns what it held.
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

    /// Of these dots, those for whose intervals there is room: in memory, and on disk.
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

    /// The write is lost: all of it is held in memory and written again later; returns what it held.
    mutating func persistFailed(_ ticket: TableTicket) -> Batch? {
        guard let index = outstanding.firstIndex(where: { $0.ticket == ticket }) else { return nil }
        let lost = outstanding.remove(at: index).batch
        if refused == nil { refused = Batch() }
        refused?.absorb(lost)
        // Whatever the disk takes after this, it lacks something that is older.
        for later in outstanding.indices { outstanding[later].batch.revision = 0 }
        return lost
    }

    /// Puts what the disk refused into the next write, or a part of it: the disk may refuse for hours,
    /// and all that has gathered is not encoded each time.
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
