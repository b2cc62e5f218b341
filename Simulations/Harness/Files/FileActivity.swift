/// File events that a run counts, to show that its checks were exercised.
package enum FileActivity: String, Sendable, CaseIterable {
    /// A task was acknowledged, and the number of disks with its inputs was checked.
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
    /// An outcome with trees was closed by a later claim than its attempt's.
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
    /// A client marked a result as fetched or discarded.
    case resultReleased
    /// A node dropped an unfetched result that another node had.
    case spareCopyDropped
    /// The last copy of an unfetched result was removed for lack of space.
    case resultRemoved
    /// A scheduled run's result was dropped in favour of newer runs' results.
    case resultOutdated
    /// A task with an unfetched result was collected after its longer retention.
    case resultExpired
    /// After the faults, a needed tree was found on two nodes and read through any node.
    case treeAudited
    /// A container was created with an uploaded software folder.
    case softwareRun
    /// A node was told that it lacks a system file.
    case systemFileMissed
    /// A task's first claim went to a node without its data, and that node's wait was checked.
    case dataAwaited
    /// A node acknowledged a version of a data set.
    case dataPut
    /// A container was created with a data set.
    case dataUsed
    /// A node dropped its copy of a data set to make room.
    case dataCopyDropped
    /// A version of a data set had lost to another that was put during a partition.
    case dataDisplaced
    /// A periodic checkpoint was recorded, and its copies were counted.
    case checkpointRecorded
    /// A node reported an attempt's end with the last save of its program.
    case finalCheckpointKept
    /// A killed program's folder was not accepted as a checkpoint.
    case checkpointInterrupted
    /// The folders of several ranks were merged while they ran.
    case roundMerged
    /// Several ranks' final folders were merged.
    case finalRoundMerged
    /// A rank's folder changed during a checkpoint round.
    case roundRepeated
    /// A daemon asked for a checkpoint of an earlier daemon's container.
    case checkpointAfterRestart
    /// An attempt started from a checkpoint.
    case checkpointResumed
    /// An attempt reported that an unreachable node may have a newer checkpoint.
    case checkpointUnconfirmed
    /// An attempt went on without the newest checkpoint, which it could not fetch.
    case checkpointLost
    /// A container got its parent's checkpoint.
    case checkpointImported
    /// A node kept files that an attempt had not stored.
    case folderKept
    /// A node deleted unstored files because their owner had discarded them.
    case folderDiscarded
    /// A node deleted unstored files because their task was collected.
    case folderExpired
    /// A node deleted unstored files to free space.
    case folderRemoved
    /// A task was collected before its retention had passed, because enough others had ended.
    case taskCutFromHistory
}
