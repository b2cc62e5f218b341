/// What a run counts about files, to show that its checks had something to check.
package enum FileActivity: String, Sendable, CaseIterable {
    /// The disks with a task's inputs were counted at its acknowledgement.
    case inputsAcknowledged
    /// A task with files was refused because its node knew an older member.
    case refusedForOlderMember
    /// A task failed because no reachable node had its inputs.
    case inputsLost
    /// A tree was fetched from a peer.
    case treeFetched
    /// An image was fetched through the blob store.
    case imageFetched
    /// A fetch ended without its tree or image.
    case fetchFailed
    /// A confirmed outcome named the trees of its attempt.
    case outputsConfirmed
    /// The same, for an outcome that a later claim had closed.
    case outputsClosedBySuccessor
    /// A node named other nodes that store a tree.
    case treeLocated
    /// A snapshot of a running task reached its client.
    case snapshotTaken
    /// A log was read from its stored tree.
    case storedLogRead
    /// A tree that no task named was dropped.
    case treeDropped
    /// A tree of an ended task was dropped to stay within the budget.
    case treeEvicted
    /// A client said that it had fetched a result, or gave it up.
    case resultReleased
    /// A node dropped an unfetched result that another node had.
    case spareCopyDropped
    /// The last copy of an unfetched result went, for lack of room.
    case resultRemoved
    /// A scheduled run's result gave way to those of newer runs.
    case resultOutdated
    /// A task with an unfetched result was collected after its longer retention.
    case resultExpired
    /// After the faults, a needed tree was found on two nodes and read through any node.
    case treeAudited
    /// A container was created with software.
    case softwareRun
    /// A node was told that it lacks a system file.
    case systemFileMissed
    /// A node without a task's data was the first to get it, and its delay was checked.
    case dataAwaited
    /// A periodic checkpoint was recorded, and its copies were counted.
    case checkpointRecorded
    /// A node reported an attempt's end with the last save of its program.
    case finalCheckpointKept
    /// A killed program's folder was not taken.
    case checkpointInterrupted
    /// The folders of several ranks were merged while they ran.
    case roundMerged
    /// The same at their attempt's end.
    case finalRoundMerged
    /// A rank's folder changed during a round.
    case roundRepeated
    /// A daemon asked for a checkpoint of an earlier daemon's container.
    case checkpointAfterRestart
    /// An attempt started from a checkpoint.
    case checkpointResumed
    /// An attempt said that a silent node may have had a newer checkpoint.
    case checkpointUnconfirmed
    /// An attempt went on without the newest checkpoint, which it could not fetch.
    case checkpointLost
    /// A container got its parent's checkpoint.
    case checkpointImported
    /// A node kept files that an attempt had not stored.
    case folderKept
    /// It deleted them because their owner had given them up.
    case folderDiscarded
    /// It deleted them with their task.
    case folderExpired
    /// It deleted them for room.
    case folderRemoved
    /// A task was collected before its retention had passed, because enough others had ended.
    case taskCutFromHistory
}
