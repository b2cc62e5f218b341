package import Gossip
package import Model

/// What a client can ask of a node, beyond reading its state.
package enum NodeRequest: Sendable {
    /// Take in a task; answered by `submitted` once enough disks hold it.
    ///
    /// A client that may have to repeat itself chooses the ID (version 7): a repetition with the
    /// same spec is answered like the first time, one with another spec is refused (`conflict`).
    indirect case submit(TaskSpec, id: TaskID?, ack: AckLevel)
    /// Wish a task to end; answered by `accepted` once the wish is on this node's disk.
    case cancel(TaskID)
    /// Try to end a waiting member that has a chunk of its own; answered by `accepted` at once. The
    /// chunk's status tells whether a node has claimed it first.
    case cancelMember(ChunkID)
    /// Cancel every open task and array that matches; answered by `canceled` once that is on this
    /// node's disk.
    case cancelMatching(TaskFilter, submitter: String? = nil)
    /// Add, change or remove a schedule.
    indirect case schedule(ScheduleRequest)
    /// Send a signal to a running task, wherever it runs; answered by `accepted` once its node has it.
    case signal(TaskID, Int32)
    /// Read the log of a task's newest attempt, wherever it ran; answered by `log`.
    case readLog(TaskID, attempt: FencingToken?, from: LogStart, waitAtMost: Duration)
    /// Read the log of an array's chunk, also after its row is gone; answered by `log`.
    case readChunkLog(ChunkID, attempt: FencingToken?, from: LogStart, waitAtMost: Duration)
    /// Measure what a running task uses, wherever it runs; answered by `usage`.
    case stats(TaskID)
    /// Report what the tasks of each node use; answered at once by `nodeUse`.
    case nodeUse
    /// Read what a node's tasks, or one of them, have used over time; answered by `useHistory`.
    indirect case useHistory(NodeID, UseQuery)
    /// Begin a call to a running task, wherever it runs; answered by `execSession`.
    case openExecSession(TaskID, ExecSessionTarget)
    /// Go on with a call; answered by `execSession`.
    case execSession(ExecSessionHandle, ExecSessionCommand)
    /// Join the cluster that the token names; answered by `joined` once that is on disk.
    case join(seeds: [PeerAddress], token: String)
    /// Make a join token that expires after this time and lets so many nodes in (`nil`: any
    /// number); answered by `token` once what is kept of it is on disk.
    case issueToken(lifetime: Duration, usesMax: UInt32? = nil)
    /// Take back a token that this node has made, by its name or the beginning of it; answered by
    /// `accepted` once that is on disk.
    case revokeToken(String)
    /// Leave the cluster gracefully: give back claims, tell the others; answered by `accepted`.
    case leave
    /// Declare a node gone for good, so that its `wait` tasks may run elsewhere.
    case forget(NodeID)
    /// Shut a member out for good, with `isCascading` also all whom it has let in; answered by
    /// `evicted` once the lock has agreed and this node has heard of it.
    case evict(NodeID, isCascading: Bool)
    /// Speak under this key from now on, and never again under the present one; answered by `accepted`
    /// once the lock has agreed and this node has heard of it.
    case rotateKey(NodeKey)
    /// Begin the lock anew here, for its majority of voters is lost for good; `accepted` once that
    /// is on disk, refused while a majority is alive.
    case recoverLock
    /// Give a name to a whole image of this node's store, or take one away (`nil`); answered by
    /// `accepted` once that is on this node's disk.
    case nameImage(ImageName, ImageDigest?, sizeBytes: UInt64, by: ImageAuthor? = nil)
    /// Wait until a second node has this name and its image on disk; answered by `imageCopies`, also
    /// when no node in reach makes progress with it.
    case copyImage(ImageName)
    /// Have other nodes store a tree that is stored here; answered by `treeCopies`, also when no
    /// reachable node makes progress with it.
    case copyTree(BlobDigest, ack: AckLevel)
    /// Find other nodes that store a tree; answered by `treeHolders`.
    case locateTree(BlobDigest)
    /// Count the copies of at most `BlobMessage.treesMax` trees; answered by `copyCounts`.
    case countCopies([BlobDigest])
    /// Note that results were fetched or given up; answered by `accepted` at once, since a mark that
    /// is lost only keeps them longer.
    indirect case markResults(ResultMarking)
    /// Ask how full the members' blob stores are; answered by `stores`.
    case stores
    /// Store a running task's files as they are now, on its node; answered by `snapshot`.
    case snapshot(TaskID, path: String?)
    /// Have a node lend the files of a folder that it keeps; answered by `snapshot`.
    indirect case lend(ContainerID, holder: NodeID, path: String?)
    /// Drain a member, resume it, or ask how far it has come; answered by `drain` once the change is
    /// on that member's disk.
    indirect case drain(NodeID, DrainCommand)
    /// Set or unset limits of a submitter; answered by `accepted` once that is on this node's disk.
    case changeLimits(LimitChange)
    /// The daemon is about to stop: take no more work; running tasks go on. Answered by `accepted`.
    case shutDown
    /// The machine is about to stop: the same, but stop the tasks too. Answered by `accepted`.
    case powerOff

    /// Whether an evicted node still serves it: shutting down needs no cluster.
    var isServedAfterEviction: Bool {
        switch self {
        case .shutDown, .powerOff, .readLog, .readChunkLog: true
        default: false
        }
    }
}
