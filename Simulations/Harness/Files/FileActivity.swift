/// File events that a run counts, to show that its checks were exercised.
package enum FileActivity: String, Sendable, CaseIterable {
    /// A task was acknowledged, and the number of disks with its inputs was checked.
    case inputsAcknowledged
    /// A task failed because no reachable node had its inputs.
    case inputsLost
    /// A tree was fetched from a peer.
    case treeFetched
    /// An image was fetched through the blob store.
    case imageFetched
    /// A fetch ended without its tree or image.
    case fetchFailed
    /// A task's confirmed outcome listed the trees that its attempt had stored.
    case outputsConfirmed
    /// A task was closed under a later claim, with the outputs of an earlier claim's attempt.
    case outputsClosedBySuccessor
    /// A node told a client which other nodes store a tree.
    case treeLocated
    /// A snapshot of a running task reached its client.
    case snapshotTaken
    /// A log was read from its stored tree.
    case storedLogRead
    /// A tree that no task referred to was dropped.
    case treeDropped
    /// A tree of an ended task was dropped to stay within the budget.
    case treeEvicted
    /// A client marked a result as fetched or discarded.
    case resultReleased
    /// A node dropped its copy of an unfetched result that another node also stored.
    case spareCopyDropped
    /// The last copy of an unfetched result was removed for lack of space.
    case resultRemoved
    /// A scheduled run's result was dropped in favour of newer runs' results.
    case resultOutdated
    /// A task was collected after the extended retention for unfetched results.
    case resultExpired
    /// After the faults, a needed tree was found on two nodes and read through any node.
    case treeAudited
    /// A container was created with an uploaded software folder.
    case softwareRun
    /// The driver reported to a node that its machine lacks a system file needed by a task.
    case systemFileMissed
    /// A task's first claim was granted to a node that lacked the task's data, and the simulator
    /// checked that the node had waited long enough.
    case dataAwaited
    /// A node lacked a task's volume while the node that has it was drained, faulty or down.
    case volumeAwaited
    /// A daemon that had just started was checked for the tasks that its peers had.
    case tableAwaited
    /// A node acknowledged a version of a data set.
    case dataPut
    /// A container was created with a data set.
    case dataUsed
    /// A node dropped its copy of a data set to make room.
    case dataCopyDropped
    /// A data set version was superseded by another that was uploaded during a partition.
    case dataDisplaced
    /// A periodic checkpoint was recorded, and its copies were counted.
    case checkpointRecorded
    /// An ended attempt's final checkpoint held its program's last save.
    case finalCheckpointKept
    /// A killed program's folder was not accepted as a checkpoint.
    case checkpointInterrupted
    /// The checkpoint folders of several running ranks were merged.
    case roundMerged
    /// The final checkpoint folders of several ranks were merged.
    case finalRoundMerged
    /// A rank's checkpoint folder changed during a checkpoint round.
    case roundRepeated
    /// A restarted daemon asked for a checkpoint of an adopted container.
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
    /// A node dropped a replaced snapshot early, to free space.
    case snapshotEvicted
    /// A node stopped a program that was filling its disk.
    case writerStopped
    /// A node removed the largest files of such a program.
    case writerTrimmed
    /// A task was collected before its retention had passed, because the history was full.
    case taskCutFromHistory
}
