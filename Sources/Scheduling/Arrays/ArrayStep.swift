import Lock
import Model
import Table

/// The node's state that is needed to decide what to do next for an array.
struct ArrayContext {
    let now: Instant
    /// How many nodes precede this one in the array's `CandidateRing`.
    let place: Int
    /// This node's stealing rank for the array, from 0; logarithmic in its ring position.
    let rank: Int
    /// How many chunks the array may have on offer.
    let windowCount: Int
    /// Whether the task table and the lock have space for more chunks' records.
    let mayBegin: Bool
    /// Whether the table and the lock have room for more closes.
    let mayClose: Bool
    let isLeaseHeld: Bool

    /// When to resume long work, so that other events run in between.
    var soon: Instant { now + TaskArrays.stepInterval }
}

/// What the node must do after advancing an array once; chunks are identified by number.
struct ArrayStep {
    /// The chunks to withdraw from the stealer.
    var withdrawn: [Int] = []
    var offered: [ChunkWindow.Offer] = []
    /// How long the array has had chunks on offer, minus how long it has had none; this counts as
    /// time already waited in its `DataDelay`.
    var backlogTime = Duration.zero
    /// The chunks in the task table that were held back and may now run.
    var admitted: [Int] = []
    /// Chunks to close in the lock as stopped.
    var stopped: [Int] = []
    /// Collected chunks whose results will never come.
    var givenUp: [Int] = []
    /// Whether the chunks whose results will never arrive (`givenUp`) count as stopped, not lost.
    var isStopped = false
    /// Whether to fold closed chunks into the array's summary.
    var folds = false
    /// The outcome with which to close the array in the lock.
    var outcome: TaskOutcome?
    /// Whether the array needs another step once the table and the lock have room for new chunks.
    var waitsToBegin = false
    var waitsToClose = false
    /// Whether the array's state, as clients see it, may have changed.
    var isChanged = false
    /// The latest time at which the array must be processed again.
    private(set) var deadline: Instant?

    mutating func wake(at instant: Instant?) { deadline.bringForward(to: instant) }

    /// Turns the step into actions, and records offered and closing chunks in `index`.
    func actions(
        for array: TaskRecord, _ names: PartNames, wall: WallTime, _ index: inout ArrayIndex
    ) -> [Action] {
        let id = array.id
        var actions = index.withdraw(withdrawn, of: names)
        let chunks = offered.map { names.id(ofChunk: $0.number) }
        for (task, offer) in zip(chunks, offered) {
            index.offers[task] = ChunkID(array: id, number: offer.number)
            actions.append(
                .scheduler(
                    .chunkOffered(
                        task, array.spec.resources, QueueKey(array.spec), waited: offer.waited)))
        }
        if !chunks.isEmpty { actions.append(.yieldToData(of: id, chunks, waited: backlogTime)) }
        actions += admitted.map { .reconsider(names.id(ofChunk: $0)) }
        let stop = TaskOutcome(kind: .canceled)
        for number in stopped {
            let task = names.id(ofChunk: number)
            index.closing[task] = ChunkID(array: id, number: number)
            actions.append(.lock(.close(task, nil, stop, birth: names.birth(ofChunk: number))))
        }
        for number in givenUp {
            let loss = TaskOutcome(kind: .lost, reason: "the nodes that had its result were lost")
            let chunk = ChunkID(array: id, number: number)
            actions.append(
                .table(.closeChunk(chunk, isStopped ? stop : loss, token: nil, wall: wall)))
        }
        if folds { actions.append(.table(.fold(id))) }
        if let outcome { actions.append(.lock(.close(id, nil, outcome, birth: array.birth))) }
        return isChanged ? actions + [.taskChanged(id)] : actions
    }
}
