/// Array and dependency events that a run counts, to show that its checks were exercised.
package enum ArrayActivity: String, Sendable, CaseIterable {
    /// All members of an array have succeeded.
    case arrayComplete
    /// An array has run to its end, and some members have failed or were lost.
    case arrayFailed
    /// An array was stopped because too many of its members failed.
    case arrayStoppedByFailures
    /// An array was canceled.
    case arrayCanceled
    /// An array of a million members was canceled.
    case hugeArrayCanceled
    /// An array has ended with more than one page of results.
    case arrayWithSeveralPages
    /// An array was garbage-collected.
    case arrayCollected
    /// The program of a chunk has started.
    case chunkStarted
    /// The program of a chunk that had run before has started again.
    case chunkRestarted
    /// A chunk started in an array that has per-member input texts (`entries`).
    case chunkWithEntries
    /// A chunk has failed, and has listed its failed members.
    case chunkPartlyFailed
    /// A chunk was lost with its node.
    case chunkLost
    /// A chunk was closed because its array was stopped.
    case chunkStopped
    /// An array ran as many chunks at once as its `parallelMax` allows.
    case parallelLimitReached
    /// A chunk's log was read through a node that had already collected the chunk's row.
    case collectedChunkRead
    /// A task or chunk has started after the success of a parent.
    case startedAfterSuccess
    /// A task or chunk started under a dependency that accepts any outcome of its parent.
    case startedAfterAny
    /// A task or chunk has started after the failure of a parent.
    case startedAfterFailure
    /// A task or chunk that depends on an array has started.
    case startedAfterArray
    /// A chunk of an array with dependencies has started.
    case dependentChunkStarted
    /// A container was given the outputs of a task.
    case taskOutputsImported
    /// A container was given the outputs of several chunks of an array.
    case arrayOutputsImported
    /// A container was given the outputs of a retry array and of the original arrays.
    case retryOutputsImported
    /// A task was canceled because a parent's outcome did not meet the dependency's condition.
    case dependentCanceled
    /// A dependent has failed because a parent was collected.
    case dependentOrphaned
    /// A dependent was refused because its node did not know a parent.
    case refusedForUnknownParent
    /// A task or array was canceled by its label.
    case canceledInBulk
}
