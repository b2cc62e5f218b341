package import Model

/// Identifies a local client's request; assigned by the driver, unique per process.
package typealias RequestID = Serial<NodeReply>

/// What a node answers to a request.
package enum NodeReply: Sendable {
    /// The task is accepted, and stored on this many disks.
    case submitted(TaskID, copies: Int)
    /// This many disks are known to hold the image and its name.
    case imageCopies(Int)
    /// This many disks are known to hold the tree.
    case treeCopies(Int)
    /// The nodes that store the tree; empty when no reachable one does.
    case treeHolders([BlobPeer])
    /// How many reachable nodes store each requested tree; 2 means two or more.
    case copyCounts([Int])
    /// All reachable nodes that store each requested tree.
    case allHolders([[NodeID]])
    /// The blob store usage of each member that answered.
    case stores([NodeID: StoreUse])
    /// A running task's files, which its node keeps for a while.
    case snapshot(FileTree)
    /// These tasks and arrays are canceled, in rising order.
    case canceled([TaskID])
    /// The tasks of an update are changed, except for these.
    case updated(except: [TaskID: Refusal])
    /// The request is done or in progress.
    case accepted
    /// The test message was posted; `nil` if the service has accepted it.
    case posted(PostFailure?)
    /// An excerpt of a task's log. If `attempt` is `nil`, the task has not run yet, and the client
    /// should retry from the same cursor.
    case log(LogChunk, attempt: FencingToken?)
    /// A running task's current resource use.
    case usage(UsageSample)
    /// The known resource usage of each node's tasks; `awaitsAnswers` if replies are pending.
    case nodeUse([NodeID: Resources], awaitsAnswers: Bool)
    /// The mean CPU and the peak memory of each interval.
    case useHistory(TimeSeries<Resources>)
    /// The encoded `NodeUsage` of each member that answered.
    case usageTotals([NodeID: [UInt8]])
    /// An exec or attach session, and the reply of the task's node.
    case execSession(ExecSessionHandle, ExecSessionReply)
    /// The progress of a member's drain.
    indirect case drain(DrainReport)
    /// This node now belongs to the cluster.
    case joined
    /// These nodes are evicted.
    case evicted([NodeID])
    /// A join token, and the name by which it is revoked.
    case token(String, name: String)
    /// The request can't be granted; nothing was changed.
    case refused(Refusal)
}

/// Identifies an exec or attach session on the client's node.
package struct ExecSessionHandle: Hashable, Sendable {
    /// The exec or attach session's number on this node.
    package var number: UInt64
    /// The attempt that the exec or attach session connects to.
    package var container: ContainerID
    /// The node that runs the attempt.
    package var holder: NodeID

    package init(number: UInt64, container: ContainerID, holder: NodeID) {
        self.number = number
        self.container = container
        self.holder = holder
    }
}

/// How full a node's blob store is.
package struct StoreUse: Hashable, Sendable {
    /// The disk space of the stored file trees.
    package var usedBytes: UInt64
    /// The part of `usedBytes` that nobody has fetched.
    package var unfetchedBytes: UInt64
    /// The store's budget.
    package var budgetBytes: UInt64
    /// The free space on the store's disk.
    package var freeBytes: UInt64
    /// The size of the largest new data set that fits.
    package var dataRoomBytes: UInt64 = 0

    /// Describes how full a blob store is.
    package init(usedBytes: UInt64, unfetchedBytes: UInt64, budgetBytes: UInt64, freeBytes: UInt64)
    {
        (self.usedBytes, self.unfetchedBytes) = (usedBytes, unfetchedBytes)
        (self.budgetBytes, self.freeBytes) = (budgetBytes, freeBytes)
    }
}

/// A member from which blobs can be read.
package struct BlobPeer: Hashable, Sendable {
    /// The node's ID.
    package var node: NodeID
    /// The member's address.
    package var address: PeerAddress

    package init(node: NodeID, address: PeerAddress) {
        self.node = node
        self.address = address
    }
}
