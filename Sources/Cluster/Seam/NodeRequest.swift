package import Gossip
package import Model

/// What a client can ask of a node, beyond reading its state.
package enum NodeRequest: Sendable {
    /// Submit a task; answered by `submitted` once enough disks hold it.
    ///
    /// A client that may retry chooses the ID (UUID version 7): a retry with the same spec gets the
    /// same answer, and one with another spec is refused (`conflict`).
    indirect case submit(TaskSpec, id: TaskID?, ack: AckLevel)
    /// Cancel a task; answered by `accepted` once the request is on this node's disk.
    case cancel(TaskID, by: String? = nil)
    /// Change a task's settings; answered by `accepted` once that is on this node's disk.
    indirect case update(TaskID, TaskUpdate)
    /// Change the settings of many tasks, in this order; answered by `updated` once that is on this
    /// node's disk.
    indirect case updateAll([TaskID], TaskUpdate)
    /// Try to cancel a waiting array member that has its own chunk; answered by `accepted` at once.
    ///
    /// The chunk's status shows whether a node claimed it first.
    case cancelMember(ChunkID, by: String? = nil)
    /// Cancel every unfinished task and array that matches the filter; answered by `canceled` once
    /// the cancellations are on this node's disk.
    case cancelMatching(TaskFilter, submitter: String? = nil, by: String? = nil)
    /// Cancel those of these tasks and arrays that are unfinished, and belong to `submitter` if there
    /// is one; answered as `cancelMatching` is.
    case cancelAll([TaskID], submitter: String? = nil, by: String? = nil)
    /// Add, change or remove a schedule.
    indirect case schedule(ScheduleRequest)
    /// Send a signal to a running task, wherever it runs; answered by `accepted` once its node has it.
    case signal(TaskID, Int32)
    /// Read the log of a task's newest attempt, wherever it ran; answered by `log`.
    case readLog(TaskID, attempt: FencingToken?, from: LogStart, waitAtMost: Duration)
    /// Read the log of an array's chunk, even after the chunk's row was collected; answered by
    /// `log`.
    case readChunkLog(ChunkID, attempt: FencingToken?, from: LogStart, waitAtMost: Duration)
    /// Measure what a running task uses, wherever it runs; answered by `usage`.
    case stats(TaskID)
    /// Report what the tasks of each node use; answered at once by `nodeUse`.
    case nodeUse
    /// Read the resource usage history of one or all of a node's tasks; answered by `useHistory`.
    indirect case useHistory(NodeID, UseQuery)
    /// Open an exec or attach session to a running task, on any node; answered by `execSession`.
    case openExecSession(TaskID, ExecSessionTarget)
    /// Continue an exec or attach session; answered by `execSession`.
    case execSession(ExecSessionHandle, ExecSessionCommand)
    /// Join the cluster that issued the token; answered by `joined` once the membership is on disk.
    case join(seeds: [PeerAddress], token: String)
    /// Issue a join token with this lifetime and maximum number of uses (`nil`: unlimited);
    /// answered by `token` once its record is on disk.
    case issueToken(lifetime: Duration, usesMax: UInt32? = nil)
    /// Revoke a join token by its name or a prefix; only the token's issuing node can do so.
    ///
    /// Answered by `accepted` once the revocation is on disk.
    case revokeToken(String)
    /// Leave the cluster gracefully: give back claims, tell the others; answered by `accepted`.
    case leave
    /// Declare a node gone permanently, so its `--on-partition wait` tasks may run elsewhere.
    case forget(NodeID)
    /// Evict a node and, with `isCascading`, the nodes that it sponsored; answered by `evicted`
    /// once this node sees that the lock has committed the eviction.
    case evict(NodeID, isCascading: Bool)
    /// Replace the node's key with the given key; answered by `accepted` once this node sees that
    /// the lock has committed the change.
    case rotateKey(NodeKey)
    /// Force a new quorum on this node after a majority of voters is permanently lost.
    ///
    /// It is answered by `accepted` once it is on disk, and refused while a majority is alive.
    case recoverLock
    /// Give a name to an image that is fully stored on this node, or remove the name if the digest
    /// is `nil`.
    ///
    /// Answered by `accepted` once the change is on this node's disk.
    case nameImage(
        ImageName, ImageDigest?, sizeBytes: UInt64, by: CatalogAuthor? = nil,
        architecture: Architecture = .amd64)
    /// Wait until a second node has stored this image name and its image; answered by
    /// `imageCopies`, even if copying stalls.
    case copyImage(ImageName)
    /// Ask other nodes to copy a tree from this node; answered by `treeCopies`, even if copying
    /// stalls.
    case copyTree(BlobDigest, ack: AckLevel)
    /// Find other nodes that store a tree; answered by `treeHolders`.
    case locateTree(BlobDigest)
    /// Count the copies of at most `BlobMessage.treesMax` trees; answered by `copyCounts`.
    case countCopies([BlobDigest])
    /// Find all copies of at most `BlobMessage.treesMax` trees; answered by `allHolders`.
    case listCopies([BlobDigest])
    /// Add or remove versions of a data set; answered by `accepted` once that is on this node's disk.
    indirect case changeData(DataChange)
    /// Mark results as fetched or discarded.
    ///
    /// Answered by `accepted` before the disk write, since losing that write only means that the
    /// results are kept longer.
    indirect case markResults(ResultMarking)
    /// Ask how full the members' blob stores are; answered by `stores`.
    case stores
    /// Store a running task's files as they are now, on its node; answered by `snapshot`.
    case snapshot(TaskID, path: String?)
    /// Have a node serve a kept folder's files without storing them; answered by `snapshot`.
    indirect case lend(ContainerID, holder: NodeID, path: String?)
    /// Drain a node, resume it, or query the drain's progress; answered by `drain` once the change
    /// is on that node's disk.
    indirect case drain(NodeID, DrainCommand)
    /// Set or unset limits of a submitter; answered by `accepted` once that is on this node's disk.
    case changeLimits(LimitChange)
    /// Ask the members for their daily totals of a period; answered by `usageTotals`.
    indirect case usageTotals(UsagePeriod)
    /// Tell a node that its present number of GPUs is right; answered by `accepted` at once.
    ///
    /// The node's fault ends once it has heard of that.
    case acceptGPUs(NodeID)
    /// Set or remove where a recipient's messages go; answered by `accepted` once that is on this
    /// node's disk.
    indirect case setDestination(Recipient, Destination?)
    /// Send a test message from this node; answered by `posted`.
    indirect case testDestination(Recipient)
    /// The daemon is about to stop: take no more work; running tasks go on. Answered by `accepted`.
    case shutDown
    /// The machine is about to stop: take no more work, and stop all tasks. Answered by `accepted`.
    case powerOff

    /// Whether an evicted node still serves this request; shutting down needs no cluster.
    var isServedAfterEviction: Bool {
        switch self {
        case .shutDown, .powerOff, .readLog, .readChunkLog: true
        default: false
        }
    }
}
