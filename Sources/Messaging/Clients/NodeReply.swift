package import Model

/// Names a request of a local client; drawn by the driver, unique in the process's life.
package typealias RequestID = Serial<NodeReply>

/// What a node answers to a request.
package enum NodeReply: Sendable {
    /// The task is taken in, and on this many disks.
    case submitted(TaskID, copies: Int)
    /// This many disks are known to hold the image and its name.
    case imageCopies(Int)
    /// This many disks are known to hold the tree.
    case treeCopies(Int)
    /// Members that store the tree; empty when no reachable one does.
    case treeHolders([BlobPeer])
    /// How many reachable nodes store each of some trees; two stands for more as well.
    case copyCounts([Int])
    /// How full the blob stores of the members are that have answered.
    case stores([NodeID: StoreUse])
    /// A running task's files, which its node keeps for a while.
    case snapshot(FileTree)
    /// These tasks and arrays are canceled, in rising order.
    case canceled([TaskID])
    /// Done, or under way.
    case accepted
    /// An excerpt of a log, and the attempt that it belongs to (`nil`: the task has not run yet;
    /// ask again from the same cursor).
    case log(LogChunk, attempt: FencingToken?)
    /// What a running task uses at this moment.
    case usage(UsageSample)
    /// What the tasks of each node use, where that is known; with `awaitsAnswers`, more may be known
    /// in a moment.
    case nodeUse([NodeID: Resources], awaitsAnswers: Bool)
    /// The mean CPU and the peak memory of each interval.
    case useHistory(TimeSeries<Resources>)
    /// Which call it is, and what the node that runs the task says.
    case execSession(ExecSessionHandle, ExecSessionReply)
    /// How far a member has come with its drain.
    indirect case drain(DrainReport)
    /// This node now belongs to the cluster.
    case joined
    /// These are shut out.
    case evicted([NodeID])
    /// A join token, and the name by which it is taken back.
    case token(String, name: String)
    /// The request can't be granted; nothing was changed.
    case refused(Refusal)
}

/// A call as the node that its client asks knows it.
package struct ExecSessionHandle: Hashable, Sendable {
    /// Its number at this node.
    package var number: UInt64
    /// The attempt whose program or container it goes to.
    package var container: ContainerID
    /// The node that runs it.
    package var holder: NodeID

    /// Makes a call.
    package init(number: UInt64, container: ContainerID, holder: NodeID) {
        self.number = number
        self.container = container
        self.holder = holder
    }
}

/// How full a node's blob store is.
package struct StoreUse: Hashable, Sendable {
    /// The disk space of its file trees.
    package var usedBytes: UInt64
    /// How much of that nobody has fetched.
    package var unfetchedBytes: UInt64
    /// The store's budget.
    package var budgetBytes: UInt64
    /// What is free on its disk.
    package var freeBytes: UInt64

    /// Describes a store.
    package init(usedBytes: UInt64, unfetchedBytes: UInt64, budgetBytes: UInt64, freeBytes: UInt64)
    {
        (self.usedBytes, self.unfetchedBytes) = (usedBytes, unfetchedBytes)
        (self.budgetBytes, self.freeBytes) = (budgetBytes, freeBytes)
    }
}

/// A member from which blobs can be read.
package struct BlobPeer: Hashable, Sendable {
    /// The member.
    package var node: NodeID
    /// Where it listens.
    package var address: PeerAddress

    /// Names a member and its address.
    package init(node: NodeID, address: PeerAddress) {
        self.node = node
        self.address = address
    }
}
