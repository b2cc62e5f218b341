import Cluster
import Model

/// What a client does next.
enum ClientStep {
    /// Submits a task for the first time.
    case submit(Int)
    /// Resubmits a task that was not acknowledged in time.
    case retry(Int)
    /// Cancels a task.
    case cancel(Int)
    /// Cancels a task again and again, until it has ended.
    case insist(Int)
    /// Cancels one waiting member of an array.
    case cancelMember(ChunkID)
    /// Cancels all tasks with a label.
    case cancelLabel(String)
    /// Waits for an array's end, and resubmits the array members that did not succeed.
    case retryArray(Int)
    /// Reads a task's log or sends it a signal, to check that the request is answered.
    case meddle(Int)
    /// Asks the cluster to forget a node whose disk was lost.
    ///
    /// The request is repeated, since it is refused until the node's session has ended.
    case forget(NodeID)
    /// Forces a new quorum; repeated until a node accepts.
    case recoverLock
    /// Sets or unsets a submitter's limits.
    case changeLimits
    /// Changes a task's settings.
    case update(Int)
    /// Releases a task that may be held, again and again until it has ended.
    case release(Int)
    /// Uploads or removes a data set.
    case changeData
    /// Waits for the second copy of a data set that was put on a machine.
    case copyData(BlobDigest, machine: Int)
    /// Imports an image, unless that was done.
    case importImage(Int)
    /// Waits for the second copy of an image imported on a machine.
    case copyImage(Int, machine: Int)
    /// Takes a snapshot of a task, or reads its outputs.
    case lookAtFiles(Int)
    /// Drains or resumes a node.
    case maintain
}

/// One task, as its client sees it.
struct Job: Sendable {
    /// The task's ID, drawn by the client so that retries are idempotent.
    var id: TaskID
    /// The task's spec.
    var spec: TaskSpec
    /// How many disks must hold the task before it is acknowledged.
    var ack: AckLevel = .copies(2)
    /// When the task was first submitted, in virtual nanoseconds.
    var submitted: Int64?
    /// Whether a node has acknowledged the task.
    var isAcknowledged = false
    /// Whether the client has requested a cancel.
    var isCancelRequested = false
    /// Whether a node has accepted the cancel, or refused it as too late.
    var isCancelSettled = false
    /// The disk of the node that accepted the cancel; the cluster must not forget the cancel while
    /// this disk survives.
    var cancelDisk: DiskIdentity?
    /// When the task was first claimed.
    var claimed: Int64?
    /// When the task's program first started.
    var started: Int64?
    /// When the task's program last ended by itself.
    var ended: Int64?
    /// Whether the task need not end, because a stopped duplicate node may still hold its claim.
    var mayWaitForCopy = false
    /// The machine that the task was last submitted to.
    var machine: Int?
    /// In a study, the machines that store the task's inputs; the task is submitted to the first of
    /// them that is up.
    var homes: [Int] = []
    /// The disks that held the task when it was acknowledged.
    var disks: Set<DiskIdentity> = []
    /// The disks that held the task's record with extra fields written by a newer version.
    ///
    /// This can be fewer than `disks`. If an older and a newer node both acknowledge the task
    /// during a partition, only the newer node's disk has the extra fields.
    var newerDisks: Set<DiskIdentity> = []

    /// Whether the task's containers have a `/work`.
    var hasFiles: Bool { spec.files != nil || spec.dependencies.contains { $0.upload != nil } }

    /// The trees that the task's client uploads: inputs, an array's entries, and software.
    var uploads: [FileTree] {
        [spec.files?.inputs, spec.array?.entries].compactMap { $0 }
            + (spec.software?.folders.map(\.tree) ?? [])
    }

    /// Whether the task may put trees in the blob store: array entries, files or a log.
    var leavesTrees: Bool {
        hasFiles || spec.array?.entries != nil || spec.command.last == Behaviour.verboseFlag
    }

    /// Whether every node must show the task fields that a newer version wrote.
    ///
    /// That is required if even one disk with those fields survives: records only grow, and
    /// anti-entropy spreads them.
    func mustShowNewerFields(unlessAway isAway: (DiskIdentity) -> Bool) -> Bool {
        !newerDisks.allSatisfy(isAway)
    }
}

/// Identifies one disk of a machine; the replacement for a lost disk has a different identity.
struct DiskIdentity: Hashable {
    var machine: Int
    var incarnation: Int
}

/// The clients of a run, and their pending requests.
struct Clients {
    /// The purpose of a request.
    enum Purpose: Equatable {
        case submit(Int)
        case cancel(Int)
        case bulkCancel
        case addSchedule(Int)
        case meddle
        case nodeUse
        case useHistory(NodeID)
        case token(joiner: Int)
        case join
        case forget
        case nameImage(Int)
        case copyImage(Int)
        case evict
        case recoverLock
        case leave
        case drain(isLocal: Bool)
        case limits
        case update(Int, TaskUpdate)
        case destination
        case putData(DataWorkload.Put)
        case copyData(BlobDigest)
        case files(FileRequest)
    }

    /// A request that is not answered yet.
    struct Pending {
        var purpose: Purpose
        var machine: Int
        var asked: Int64
    }

    var jobs: [Job] = []
    var random: SeededGenerator
    /// Whether clients resubmit when no reply comes.
    var retries = true
    /// How long nodes keep ended tasks.
    var retention: Duration = .seconds(3_600)
    /// A small cap on the number of ended tasks that nodes keep, and how long they keep a task even
    /// if the cap is exceeded.
    var historyCap: (countMax: Int, keptAtLeast: Duration)?
    /// The share of tasks that may outlive a lease.
    var longTaskShare = 0.05
    private var numbers: [TaskID: Int] = [:]
    private(set) var pending: [RequestID: Pending] = [:]
    /// How many tasks have had a program exit by itself.
    private(set) var endedCount = 0

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed)
    }

    /// The minimum time for which nodes keep an ended task.
    var shortestKeeping: Duration { historyCap?.keptAtLeast ?? retention }

    mutating func add(_ job: Job) -> Int {
        numbers[job.id] = jobs.count
        jobs.append(job)
        return jobs.count - 1
    }

    func number(of task: TaskID) -> Int? { numbers[task] }

    /// The most attempts that a task's restart policy allows; `nil` for no limit.
    func attemptsMax(of task: TaskID) -> Int? {
        guard let number = numbers[task] else { return nil }
        let spec = jobs[number].spec
        return spec.restart == .never ? 1 : spec.attemptsMax.map(Int.init)
    }

    mutating func claimed(_ task: TaskID, at now: Int64) {
        guard let number = numbers[task], jobs[number].claimed == nil else { return }
        jobs[number].claimed = now
    }

    mutating func started(_ task: TaskID, at now: Int64) {
        guard let number = numbers[task], jobs[number].started == nil else { return }
        jobs[number].started = now
    }

    mutating func ended(_ task: TaskID, exit: ExitStatus?, at now: Int64) {
        guard let number = numbers[task], exit != nil else { return }
        if jobs[number].ended == nil { endedCount += 1 }
        jobs[number].ended = now
    }

    mutating func asked(_ request: RequestID, _ entry: Pending) {
        pending[request] = entry
    }

    /// Removes and returns the pending request that was answered; `nil` if there is none.
    mutating func answered(_ request: RequestID) -> Pending? {
        pending.removeValue(forKey: request)
    }

    /// Whether a request with this purpose is pending.
    func isWaiting(for purpose: Purpose) -> Bool {
        pending.values.contains { $0.purpose == purpose }
    }

    /// The oldest pending request with an ID up to `last`; joins are ignored, as they have no
    /// timeout.
    func unanswered(upTo last: RequestID) -> (request: RequestID, entry: Pending)? {
        pending.filter { $0.key <= last && $0.value.purpose != .join }
            .min { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// Drops the pending requests to a daemon that has stopped.
    mutating func lost(_ machine: Machine) {
        for (request, entry) in pending where entry.machine == machine.index {
            pending[request] = nil
        }
    }
}
