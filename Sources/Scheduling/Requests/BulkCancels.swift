import CRDT
import Messaging
import Model
import Table

/// The requests to cancel every task that matches a filter, or that a list names.
struct BulkCancels: Sendable {
    /// How many bulk cancels may be in progress.
    static let countMax = 64
    /// The pause between steps of a long scan, in which the node handles other events.
    static let stepInterval: Duration = .milliseconds(1)
    /// The most tasks that one bulk cancel or update names.
    static let namedCountMax = 16_384

    private var cancels: [UInt64: BulkCancel] = [:]

    var count: Int { cancels.count }

    /// The most tasks that one step of a bulk cancel or update changes.
    ///
    /// Each step waits for the disk, so it is never as small as a simulation's slices.
    static func sliceSize(_ table: TaskTable) -> Int { max(table.configuration.sliceSize, 64) }

    /// The time until the next step; the longer there was no progress, the longer it is.
    static func pause(after waited: Duration) -> Duration {
        max(min(waited / 4, .milliseconds(250)), stepInterval)
    }

    /// Throws if a request names too many tasks.
    static func checkCount(of tasks: [TaskID]) throws(Refusal) {
        guard tasks.count > namedCountMax else { return }
        throw Refusal(.invalid, "a request names at most \(namedCountMax) tasks; split the list")
    }

    /// Starts a bulk cancel; `peers` are the reachable peers.
    mutating func start(
        _ filter: TaskFilter, of submitter: String?, by author: TaskUpdates? = nil,
        for request: RequestID, number: UInt64,
        peers: [NodeID],
        _ holds: CancelHolds, _ table: TaskTable, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard CancelSelection.isWithinBounds(filter) else {
            throw Refusal(
                .invalid,
                "the filter has more than \(CancelSelection.termsMax) names or labels, or one that "
                    + "is longer than \(TaskFilter.labelSizeBytesMax) bytes; cancel in several steps"
            )
        }
        guard cancels.count < BulkCancels.countMax, holds.count < CancelHolds.countMax else {
            throw .tooManyCancels
        }
        guard let last = table.tasks.lastKey else { return [.reply(request, .canceled([]))] }
        cancels[number] = BulkCancel(
            CancelSelection(number: number, filter: filter, lastTask: last, submitter: submitter),
            by: author, for: request, peers: peers, hasOtherPeers: false, at: now)
        return advance(number, table, at: now)
    }

    /// Starts a cancel of the named tasks.
    ///
    /// A `CancelHolds` message has no room for their IDs, so no node holds them back. The newest
    /// are flagged first, which puts dependents before their parents, and running ones last.
    mutating func start(
        _ tasks: [TaskID], of submitter: String?, by author: TaskUpdates?, for request: RequestID,
        number: UInt64, hasPeers: Bool, _ table: TaskTable, at now: Instant
    ) throws(Refusal) -> [Action] {
        try BulkCancels.checkCount(of: tasks)
        guard cancels.count < BulkCancels.countMax else { throw .tooManyCancels }
        let named = Set(tasks).sorted()
        guard let last = named.last else { return [.reply(request, .canceled([]))] }
        cancels[number] = BulkCancel(
            CancelSelection(
                number: number, filter: TaskFilter(), lastTask: last, submitter: submitter),
            among: named, by: author, for: request, peers: [], hasOtherPeers: hasPeers, at: now)
        return advance(number, table, at: now)
    }

    /// Records a peer's confirmation that it will not start the tasks of bulk cancel `number`.
    mutating func held(
        _ number: UInt64, by peer: NodeID, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        cancels[number]?.held(by: peer, at: now)
        return advance(number, table, at: now)
    }

    /// Takes a cancel's next step, if that is due.
    mutating func advance(_ number: UInt64, _ table: TaskTable, at now: Instant) -> [Action] {
        let actions = cancels[number]?.advance(table, at: now) ?? []
        if cancels[number]?.isDone == true { cancels[number] = nil }
        return actions
    }
}

/// One bulk cancel in progress: stops all nodes from claiming the selected tasks, sets the tasks'
/// cancel flags in batches, and answers the client.
private struct BulkCancel: Sendable {
    private enum Phase: Equatable, Sendable {
        /// Waiting for peers to confirm that they will not start the selected tasks.
        case holding
        case flagging(from: TaskID?)
        /// Waiting for queued tasks' cancel flags to reach peers that might still start the tasks.
        case spreading
        case flaggingDeferred
        case storing
        /// The client has its answer; the tasks stay held back until the lock has closed them.
        case closing
        case done
    }

    /// How long a bulk cancel waits for peers to confirm that they won't start its tasks.
    ///
    /// It waits as long again for the cancel flags to reach the peers that did not confirm.
    private static let peerWait: Duration = .seconds(1)
    /// How long a batch of cancel flags waits for the previous batch to reach the disk.
    private static let diskWait: Duration = .milliseconds(100)
    private static let renewalInterval: Duration = .seconds(1)
    /// The longest time for which nodes avoid claiming a bulk cancel's tasks; the scheduler then
    /// closes those that are still open.
    private static let holdTimeMax: Duration = .seconds(60)

    private let selection: CancelSelection
    private let author: TaskUpdates?
    private let request: RequestID
    private let peers: [NodeID]
    /// Whether some reachable peer is not among `peers`, and so holds nothing back.
    private let hasOtherPeers: Bool
    /// The tasks of a list that have yet to be examined, in rising order; `nil` for a filter.
    private var named: [TaskID]?
    private let began: Instant
    private var unconfirmed: Set<NodeID>
    private var phase = Phase.holding
    private var lastProgress: Instant
    private var due: Instant
    private var nextRenewal: Instant
    private var canceled: [TaskID] = []
    /// The running tasks, which are canceled last; otherwise a peer could use the freed room to
    /// start a queued task that is about to be canceled.
    private var deferred: [TaskID] = []
    private var unstored: [TaskID] = []
    private var isRefused = false
    private var lastClose: TaskID?

    init(
        _ selection: CancelSelection, among named: [TaskID]? = nil, by author: TaskUpdates?,
        for request: RequestID, peers: [NodeID], hasOtherPeers: Bool, at now: Instant
    ) {
        self.selection = selection
        self.named = named
        self.author = author
        self.request = request
        self.peers = peers
        self.hasOtherPeers = hasOtherPeers
        unconfirmed = Set(peers)
        (began, lastProgress, due, nextRenewal) = (now, now, now, now)
    }

    var isDone: Bool { phase == .done }

    mutating func held(by peer: NodeID, at now: Instant) {
        if unconfirmed.remove(peer) != nil, unconfirmed.isEmpty, phase == .holding { due = now }
    }

    mutating func advance(_ table: TaskTable, at now: Instant) -> [Action] {
        guard due <= now else { return [] }
        while let task = unstored.last, !table.isStoring(task) || table.isRefused(task) {
            if table.isRefused(task) { isRefused = true }
            unstored.removeLast()
        }
        let actions = renewHolds(at: now) + step(table, at: now)
        guard !isDone else { return actions }
        due = now + BulkCancels.pause(after: now - lastProgress)
        return actions + [.timer(.bulkCancel(selection.number), due: due)]
    }

    private mutating func renewHolds(at now: Instant) -> [Action] {
        guard named == nil, nextRenewal <= now, now - began < BulkCancel.holdTimeMax else {
            return []
        }
        nextRenewal = now + BulkCancel.renewalInterval
        return [.gate(.hold(selection))] + peers.map { .send(cancel: .hold(selection), to: $0) }
    }

    private mutating func step(_ table: TaskTable, at now: Instant) -> [Action] {
        let waited = now - lastProgress
        let isDiskReady = unstored.isEmpty || waited >= BulkCancel.diskWait
        switch phase {
        case .holding where unconfirmed.isEmpty || waited >= BulkCancel.peerWait:
            return flagPage(from: nil, table, at: now)
        case .flagging(let first) where isDiskReady: return flagPage(from: first, table, at: now)
        case .spreading where waited >= BulkCancel.peerWait, .flaggingDeferred where isDiskReady:
            let page = Array(deferred.suffix(BulkCancels.sliceSize(table)))
            deferred.removeLast(page.count)
            enter(deferred.isEmpty ? .storing : .flaggingDeferred, at: now)
            return flag(page.compactMap { table.record($0) })
        case .storing where unstored.isEmpty:
            enter(named == nil ? .closing : .done, at: now)
            defer { canceled = [] }
            if named != nil { canceled.reverse() }
            return [.reply(request, isRefused ? .refused(.unsavedCancels) : .canceled(canceled))]
        case .closing:
            let isOpen = lastClose.flatMap { table.record($0) }.map { $0.outcome == nil } ?? false
            if !isOpen || now - began >= BulkCancel.holdTimeMax { phase = .done }
            return []
        default: return []
        }
    }

    private mutating func flagPage(
        from first: TaskID?, _ table: TaskTable, at now: Instant
    ) -> [Action] {
        let (found, next) = page(from: first, table)
        // Tasks that already ended are not reported as canceled, but are still flagged.
        canceled += found.filter { !$0.state.isTerminal || $0.state == .canceled }.map(\.id)
        let isUnheld = hasOtherPeers || !unconfirmed.isEmpty
        let defers = isUnheld || named != nil
        if defers { deferred += found.filter { !$0.isClosedByCancel }.map(\.id) }
        let actions = flag(defers ? found.filter(\.isClosedByCancel) : found)
        if let next {
            enter(.flagging(from: next), at: now)
        } else if deferred.isEmpty {
            enter(.storing, at: now)
        } else {
            enter(lastClose != nil && isUnheld ? .spreading : .flaggingDeferred, at: now)
        }
        return actions
    }

    /// The next selected tasks, at most a slice of them, and the task at which to continue.
    private mutating func page(from first: TaskID?, _ table: TaskTable) -> (
        found: [TaskRecord], next: TaskID?
    ) {
        let countMax = BulkCancels.sliceSize(table)
        if let tasks = named.map({ Array($0.suffix(countMax).reversed()) }) {
            named?.removeLast(tasks.count)
            let records = tasks.compactMap(table.record)
            return (records.filter { $0.isListed && selection.contains($0) }, named?.last)
        }
        return selection.page(from: first, size: countMax, of: table)
    }

    private mutating func flag(_ records: [TaskRecord]) -> [Action] {
        guard !records.isEmpty else { return [] }
        let (tasks, queued) = (records.map(\.id), records.filter(\.isClosedByCancel).map(\.id))
        unstored += tasks
        lastClose = queued.last ?? lastClose
        return [.table(.cancelAll(tasks, by: author)), .gate(.close(queued))]
    }

    private mutating func enter(_ phase: Phase, at now: Instant) {
        self.phase = phase
        lastProgress = now
    }
}

extension TaskRecord {
    /// Whether the node that accepts a cancel also closes this task in the lock.
    ///
    /// Arrays instead end chunk by chunk, and schedules with their next run.
    var isClosedByCancel: Bool { state == .queued && kind.runs }
}

extension Refusal {
    fileprivate static let tooManyCancels = Refusal(
        .overloaded, "too many bulk cancels are under way; try again in 5 s")
    fileprivate static let unsavedCancels = Refusal(
        .storage,
        "could not save the cancellations: the disk of the data directory refused the write; the "
            + "tasks are being stopped, but may run again if this daemon stops before the disk has "
            + "space")
}
