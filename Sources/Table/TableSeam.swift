package import Model

/// Everything that can happen to a node's copy of the task table.
package enum TableEvent: Sendable {
    /// Accept a new task; the effect `stored` reports how many disks hold it.
    case submit(TaskSpec, id: TaskID, wall: WallTime, wantedCopies: Int)
    /// A known task was resubmitted: report how many disks hold it.
    case secure(TaskID, wantedCopies: Int)
    /// Set a task's cancel flag.
    case cancel(TaskID)
    /// Set the cancel flags of many tasks in one write, with the register that says who asks.
    indirect case cancelAll([TaskID], by: TaskUpdates? = nil)
    /// Merge registers into each task's record, in one write.
    case update([(task: TaskID, updates: TaskUpdates)])
    /// Keep an ended task until its submitter has been told, or stop keeping it for that.
    case keepUntold(TaskID, Bool)
    /// Merge an attempt's row into its task's record.
    case writeAttempt(TaskID, AttemptRow)
    /// Record the final result that the lock committed.
    case close(TaskID, TaskOutcome, token: FencingToken?, wall: WallTime)
    /// Merge an attempt's row into a chunk, creating its record unless it was collected.
    case writeChunkAttempt(ChunkID, AttemptRow)
    /// Record the final result that the lock committed for a chunk, which may have no record.
    case closeChunk(ChunkID, TaskOutcome, token: FencingToken?, wall: WallTime)
    /// Merge checkpoints into a task's record.
    indirect case writeCheckpoints(TaskID, CheckpointRegister)
    /// Record a task's checkpoint warning, or a checkpoint that is excluded from automatic resume.
    indirect case writeCheckpointExtras(TaskID, CheckpointExtras)
    /// Merge a roster into a task's record, and create its ranks' records.
    indirect case writeRoster(TaskID, Roster)
    /// Record that this node keeps, or has removed, an attempt's folder.
    indirect case writeKeptFolder(TaskID, KeptFolders.Entry)
    /// Mark results as fetched, discarded, outdated or removed.
    indirect case markResults(ResultMarking, wall: WallTime)
    /// Fold the results of an array's closed chunks into the array's summary and result pages.
    case fold(TaskID)
    /// Create a scheduled run's record, or pause or resume a schedule.
    indirect case schedule(ScheduleWrite)
    /// The lock reports the task as collected: drop it, with all its known submission dots.
    case collectedElsewhere(TaskID)
    /// A message of another node's table arrived; the sender is verified, the content is not.
    case received([UInt8], from: NodeID)
    /// A peer's `TableReplica.digestBytes` arrived on a probe or a probe's reply.
    case compared([UInt8], with: NodeID, isAnswer: Bool)
    /// The currently reachable peers.
    case peers([NodeID])
    /// The node has started, or has joined through `sponsor`: find out what its table lacks.
    case started(sponsor: NodeID?)
    /// The node is leaving: check that peers have all unfinished tasks.
    case handOver
    /// The node has aborted its leave.
    case stay
    /// The daemon is about to stop: write all changes that wait in memory.
    case flush
    /// This ticket's write is on disk.
    case persisted(TableTicket)
    /// This ticket's write failed.
    case persistFailed(TableTicket)
    /// `nextDeadline` has passed.
    case deadlineReached
}

/// The actions that the table requests from its node, and the changes that it reports.
package enum TableEffect: Sendable {
    /// Send a message to another node's table; it may be lost.
    case send([UInt8], to: NodeID, via: Channel)
    /// Write to disk, then answer `persisted` or `persistFailed`.
    case persist([DurableWrite], TableTicket)
    /// A task's record changed or was removed.
    case changed(TaskID)
    /// This many disks are known to hold the submission.
    case stored(TaskID, copies: Int)
    /// This node's own change of the task is on its disk.
    case storedLocally(TaskID)
    /// Writing a local change of the task failed; it stays in memory and is retried.
    case refusedLocally(TaskID)
    /// The submission could not be written, and was rejected.
    case submitFailed(TaskID, reason: String)
    /// An ended task was garbage-collected: its record was dropped.
    case collected(TaskID, births: [BirthDot], attempts: [FencingToken])
    /// This node collects a task whose results nobody has fetched.
    case resultsLapsed(TaskID, ResultLapse)
    /// Another process issues dots under this node's boot ID.
    case duplicateSuspected
    /// The peer responds, but has written no changes to its disk for a long time.
    case peerStalled(NodeID)
}

/// Why a task is collected although its results are unfetched.
package enum ResultLapse: Sendable {
    /// The task's retention is over.
    case expired
    /// The task's schedule has too many newer runs.
    case newerRuns
    /// The table or the lock is full.
    case fullHistory
}

/// The ID of a disk write of the table; counts from 1.
package struct TableTicket: Hashable, Comparable, Sendable {
    var value: UInt64

    init(_ value: UInt64) {
        self.value = value
    }

    /// Orders tickets by when they were issued.
    package static func < (left: TableTicket, right: TableTicket) -> Bool {
        left.value < right.value
    }
}

/// The table's limits and intervals.
package struct TableConfiguration: Hashable, Sendable {
    /// How long an ended task is kept before it may be collected.
    var retention: Duration
    /// Limits that remove ended tasks before their retention is over.
    package var history = HistoryLimits()
    /// The rows in a slice of work (`WorkBudget`); a table outside a node needs no slices.
    package var sliceSize = WorkBudget.unlimited
    /// How often to compare table digests with a random peer, unless gossip probes carry them.
    package var repairInterval: Duration = .seconds(1)
    /// The minimum time between pushes; changes in between are batched.
    package var pushInterval: Duration = .milliseconds(2)
    /// How often to check for under-replicated submissions; each is pushed again at its 2nd, 4th
    /// and 8th check.
    package var resendInterval: Duration = .milliseconds(250)
    /// How many times an under-replicated submission is checked before anti-entropy takes over.
    var looksMax = 8

    /// How often to compare record fingerprints with a random peer, even if causal contexts match.
    package var rangesInterval: Duration = .seconds(30)
    /// How long garbage collection waits for a lagging peer that writes nothing to its disk.
    ///
    /// Any two nodes compare their tables far more often than this, even among 1,000 nodes.
    package static let stallWait: Duration = .seconds(3_600)
    /// The most tasks in the table: submissions are refused at this count, and tasks from peers at
    /// 25% above it.
    var tasksMax = 1_000_000
    /// The most intervals in the causal context, and in the set of collected dots.
    ///
    /// Each daemon start adds one interval, and gaps close over time, so only forged dots reach the
    /// limit. At the limit, the context leaves dots unrecorded, so peers resend those changes; a
    /// full set of collected dots stops garbage collection.
    package var intervalsMax = 1 << 20
    /// The most records in one message, so that neither its sender nor its receiver is busy for long.
    var rowsAtOnceMax = 512

    /// With up to this many peers, a change is pushed to all directly; with more, it is relayed.
    package static let directPeersMax = 8
    /// The approximate fan-out at each level of the tree that relays a change.
    package static let spanFanout = 4
    /// How many random peers a node also forwards new changes to, in case a packet is lost or a
    /// relay has just failed.
    static let rumourFanout = 1
    /// The most hops for which a change is forwarded to random peers.
    static let hopsMax: UInt8 = 6
    /// About how many bytes of deltas one message carries.
    static let messageSizeBytesMax = 512 << 10
    /// The most `DotPage`s sent to a peer at once.
    static let pagesAtOnceMax = 16
    /// The most buckets of a large dot set that anti-entropy compares at once.
    static let bucketsAtOnceMax = 16
    /// The most pushes awaiting an ack; acks for older pushes are ignored.
    static let acksMax = 16_384
    /// The most submissions that are pushed again at once.
    static let resentAtOnceMax = 1_024
    /// How many more peers than required get a copy of a submission, in case some have just failed.
    static let copiesToSpare = 3
    /// The byte budget per `resendInterval` for extra copies of submissions, across all peers.
    ///
    /// A change's first push does not count. Copies over the budget wait.
    static let copiesSizeBytesMax = 4 << 20
    /// The largest payload that is sent as one datagram.
    static let datagramSizeBytesMax = 1_100

    /// Dummy bytes that upgrade simulations add to submissions, to mimic fields from a later
    /// release.
    package var newerFields: [UInt8] = []
    /// A deliberate bug that tests must detect.
    package var mutation: TableMutation?

    package init(retention: Duration) {
        self.retention = retention
    }
}
