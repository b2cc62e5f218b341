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
    /// After the faults, a needed tree was found on two nodes and read through any node.
    case treeAudited
    /// A container was created with software.
    case softwareRun
    /// A node was told that it lacks a system file.
    case systemFileMissed
    /// A node without a task's data was the first to get it, and its delay was checked.
    case dataAwaited
    /// A task was collected before its retention had passed, because enough others had ended.
    case taskCutFromHistory
}
