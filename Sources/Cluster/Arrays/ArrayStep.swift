import Model

/// What an array needs to know about its node for one step.
struct ArrayContext {
    let now: Instant
    /// How many nodes come before this one in the array's ring.
    let place: Int
    /// This node's rank in that ring, from 0; it grows with the logarithm of the place.
    let rank: Int
    /// How many chunks the array may have on offer.
    let windowCount: Int
    /// Whether table and lock have room for chunks that have no row yet.
    let mayBegin: Bool
    /// Whether they have room for more closes.
    let mayClose: Bool
    let isLeaseHeld: Bool

    /// When to go on with long work, so that other events come in between.
    var soon: Instant { now + TaskArrays.stepInterval }
}

/// What one step of an array asks of its node; chunks are named by their numbers.
struct ArrayStep {
    /// Chunks without a row to take from the stealer, and to give to it.
    var withdrawn: [Int] = []
    var offered: [ChunkWindow.Offer] = []
    /// Rows that were held back and may run.
    var admitted: [Int] = []
    /// Chunks to close in the lock as stopped.
    var stopped: [Int] = []
    /// Collected chunks whose results will never come.
    var givenUp: [Int] = []
    /// Whether to fold closed rows into the summary.
    var folds = false
    /// The close of the array to ask the lock for.
    var outcome: TaskOutcome?
    /// Whether the array needs another step once `mayBegin` holds, or `mayClose`.
    var waitsToBegin = false
    var waitsToClose = false
    /// Whether clients may see something new.
    var isChanged = false
    /// When the array needs another step at the latest.
    private(set) var deadline: Instant?

    mutating func wake(at instant: Instant?) { deadline.bringForward(to: instant) }
}
