package import Model

/// Everything that can happen to a node's copy of the task table.
package enum TableEvent: Sendable {
    /// Take in a new task; its copies are reported by `stored`.
    case submit(TaskSpec, id: TaskID, wall: WallTime, wantedCopies: Int)
    /// A known task is submitted once more: report how many disks hold it.
    case secure(TaskID, wantedCopies: Int)
    /// Raise a task's wish to end.
    case cancel(TaskID)
    /// Raise the cancel flags of many tasks in one write.
    case cancelAll([TaskID])
    /// Join an attempt's row into its task.
    case writeAttempt(TaskID, AttemptRow)
    /// Write down the end that the lock committed.
    case close(TaskID, TaskOutcome, token: FencingToken?, wall: WallTime)
    /// Join an attempt's row into a chunk, which gets a record if it has none and was not collected.
    case writeChunkAttempt(ChunkID, AttemptRow)
    /// Write down the end that the lock committed for a chunk, which may have no record yet.
    case closeChunk(ChunkID, TaskOutcome, token: FencingToken?, wall: WallTime)
    /// Join checkpoints into a task's record.
    indirect case writeCheckpoints(TaskID, CheckpointRegister)
    /// Join a folder that is set aside, or a remark, into a task's record.
    indirect case writeCheckpointExtras(TaskID, CheckpointExtras)
    /// Join a roster into a task's record, and give its ranks their records.
    indirect case writeRoster(TaskID, Roster)
    /// Note that this node keeps an attempt's folder, or has ceased to.
    indirect case writeKeptFolder(TaskID, KeptFolders.Entry)
    /// Note what has become of some results.
    indirect case markResults(ResultMarking, wall: WallTime)
    /// Add the results of an array's closed chunks to its summary and pages.
    case fold(TaskID)
    /// Give a schedule's run its record, or pause or resume a schedule.
    indirect case schedule(ScheduleWrite)
    /// The lock says that the task was collected: it goes, with the births that are known here.
    case collectedElsewhere(TaskID)
    /// A message of another node's table arrived; the sender is verified, the content is not.
    case received([UInt8], from: NodeID)
    /// A peer's `TableReplica.digestBytes`, as its probe brought them, or its answer to a probe.
    case compared([UInt8], with: NodeID, isAnswer: Bool)
    /// Who can be reached now.
    case peers([NodeID])
    /// The node is to leave: find out whether others have all tasks that have not ended.
    case handOver
    /// The node does not leave after all.
    case stay
    /// The write that the ticket names is on disk.
    case persisted(TableTicket)
    /// The write that the ticket names did not happen.
    case persistFailed(TableTicket)
    /// The time that `nextDeadline` named has come.
    case deadlineReached
}

/// Everything that a node's copy of the table can ask of its surroundings, or tell.
package enum TableEffect: Sendable {
    /// Send a message to another node's table; it may be lost.
    case send([UInt8], to: NodeID, via: Channel)
    /// Write to disk, then answer `persisted` or `persistFailed`.
    case persist([DurableWrite], TableTicket)
    /// A task's record has grown, or is gone.
    case changed(TaskID)
    /// This many disks are known to hold the submission.
    case stored(TaskID, copies: Int)
    /// This node's own change of the task is on its disk.
    case storedLocally(TaskID)
    /// The disk refused this node's own change of the task; it is held in memory, and tried again.
    case refusedLocally(TaskID)
    /// The submission could not be written; it is not taken in.
    case submitFailed(TaskID, reason: String)
    /// The task has ended, and everybody knows: its record was dropped.
    case collected(TaskID, births: [BirthDot], attempts: [FencingToken])
    /// This node collects a task whose results nobody has fetched.
    case resultsLapsed(TaskID, ResultLapse)
    /// Another process draws dots under this node's boot ID.
    case duplicateSuspected
    /// The peer answers, and its disk has taken nothing in for long.
    case peerStalled(NodeID)
}

/// Why a task goes although its results are awaited.
package enum ResultLapse: Sendable {
    /// Its retention is over.
    case expired
    /// Its schedule has too many newer runs.
    case newerRuns
    /// The table or the lock has no room for it.
    case fullHistory
}

/// Names a write of the table; counts from 1.
package struct TableTicket: Hashable, Comparable, Sendable {
    /// The count.
    var value: UInt64

    /// Makes a ticket.
    init(_ value: UInt64) {
        self.value = value
    }

    /// Orders by time of issue.
    package static func < (left: TableTicket, right: TableTicket) -> Bool {
        left.value < right.value
    }
}

/// The numbers of the table.
package struct TableConfiguration: Hashable, Sendable {
    /// How long an ended task is kept before it may be collected.
    var retention: Duration
    /// What removes ended tasks before that.
    package var history = HistoryLimits()
    /// How often a random peer is asked whether it knows the same, unless probes tell.
    package var repairInterval: Duration = .seconds(1)
    /// How long changes gather after the last push before they are pushed together.
    package var pushInterval: Duration = .milliseconds(2)
    /// How often it is looked which submissions lack copies; each is pushed again at its second look,
    /// its fourth, its eighth.
    package var resendInterval: Duration = .milliseconds(250)
    /// After how many looks no more copies of a submission are sought; anti-entropy does the rest.
    var looksMax = 8

    /// How often ranges are compared with a random peer, whatever the contexts say.
    package var rangesInterval: Duration = .seconds(30)
    /// For how long a peer's disk may take nothing in that it lacks before ended tasks are collected
    /// without it; far longer than it takes until two of a thousand nodes compare again.
    package static let stallWait: Duration = .seconds(3_600)
    /// The most tasks that have not been collected: one more is refused at submission, and a quarter
    /// more when it comes from a peer.
    var tasksMax = 1_000_000
    /// The most intervals in the context, and in the set of collected births.
    ///
    /// Each life of a node leaves one in either, and gaps close by themselves: as many are made up.
    /// A context without room claims less, and its peers send again what it does not claim; births
    /// without room are not collected.
    package var intervalsMax = 1 << 20

    /// Up to so many peers get every change from its origin; with more, some tell the others.
    package static let directPeersMax = 8
    /// Among how many peers a change's origin divides all others, and each of those its span, about.
    package static let spanFanout = 4
    /// How many peers each node tells, besides, what was news to it: whoever a lost packet, or a
    /// peer that has just failed, would leave out.
    static let rumourFanout = 1
    /// How far a rumour travels.
    static let hopsMax: UInt8 = 6
    /// About how many bytes of deltas one message carries.
    static let messageSizeBytesMax = 512 << 10
    /// The most messages in answer to one page; the peer asks for more.
    static let repairMessagesMax = 8
    /// The most pages sent at once.
    static let pagesAtOnceMax = 16
    /// The most buckets of a large set that are compared at once.
    static let bucketsAtOnceMax = 16
    /// How many pushes wait for answers; those before them count only when they are repeated.
    static let acksMax = 16_384
    /// The most submissions that are pushed again at once.
    static let resentAtOnceMax = 4_096
    /// How many peers more than copies are lacking are sent a submission: some may have just failed.
    static let copiesToSpare = 3
    /// How many bytes of submissions are sent within a `resendInterval` to gather copies, to all
    /// peers together, beside the first push of every change; the rest has to wait.
    static let copiesSizeBytesMax = 4 << 20
    /// Payloads up to so many bytes travel in one datagram.
    static let datagramSizeBytesMax = 1_100

    /// What a later version would add to a submission and its record, for simulations of upgrades.
    package var newerFields: [UInt8] = []
    /// A rule that is broken on purpose, for tests that must notice.
    package var mutation: TableMutation?

    /// Makes a configuration.
    package init(retention: Duration) {
        self.retention = retention
    }
}
