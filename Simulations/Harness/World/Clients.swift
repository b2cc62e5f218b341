import Cluster
import Model

/// What a client does next.
enum ClientStep {
    /// Submits a task for the first time.
    case submit(Int)
    /// Has waited long enough for an answer, and asks another node.
    case retry(Int)
    /// Wishes a task to end.
    case cancel(Int)
    /// Cancels a task again and again, until it has ended.
    case insist(Int)
    /// Cancels one waiting member.
    case cancelMember(ChunkID)
    /// Cancels all tasks with a label.
    case cancelLabel(String)
    /// Waits for an array's end, and submits its members that are not complete.
    case retryArray(Int)
    /// Reads a log or sends a signal, to see that it is answered.
    case meddle(Int)
    /// Declares a node gone whose disk was lost; repeated, since its session must end first.
    case forget(NodeID)
    /// Forces a new quorum; repeated until a node accepts.
    case recoverLock
    /// Sets or unsets a submitter's limits.
    case changeLimits
    /// Imports an image, unless that was done.
    case importImage(Int)
    /// Waits for the second copy of an image that a machine has named.
    case copyImage(Int, machine: Int)
    /// Takes a snapshot of a task, or reads what it has left.
    case lookAtFiles(Int)
    /// Drains or resumes a node.
    case maintain
}

/// One task, as its client sees it.
struct Job: Sendable {
    /// The task's ID, drawn by the client so that it can repeat itself.
    var id: TaskID
    /// What is asked for.
    var spec: TaskSpec
    /// How many disks are to hold it before it is acknowledged.
    var ack: AckLevel = .copies(2)
    /// When it was first submitted, in virtual nanoseconds.
    var submitted: Int64?
    /// Whether a node has acknowledged it.
    var isAcknowledged = false
    /// Whether its end was wished.
    var isCancelWished = false
    /// Whether a node has accepted that wish, or told that it came too late.
    var isCancelSettled = false
    /// The disk of the node that has accepted it: the wish holds as long as that is kept.
    var cancelDisk: DiskIdentity?
    /// When a claim on it was first granted.
    var claimed: Int64?
    /// When its program was first started.
    var started: Int64?
    /// When its program last ended by itself.
    var ended: Int64?
    /// Whether it may wait for a copy of a node that is gone for good: then it need not end.
    var mayWaitForCopy = false
    /// The machine that it was last submitted to.
    var machine: Int?
    /// In a study, the machines that its inputs are put on; it is submitted to the first that is up.
    var homes: [Int] = []
    /// The disks that held it when it was acknowledged.
    var disks: Set<DiskIdentity> = []
    /// Those of them that held it with fields that the current version does not know.
    ///
    /// Two nodes that can't hear each other may both acknowledge a task: what the newer of them wrote
    /// is then on its own disk alone, however many others hold the task.
    var newerDisks: Set<DiskIdentity> = []

    /// Whether its containers have a `/work`.
    var hasFiles: Bool { spec.files != nil || spec.dependencies.contains { $0.upload != nil } }

    /// The trees that its client uploads: inputs, an array's entries, and software.
    var uploads: [FileTree] {
        [spec.files?.inputs, spec.array?.entries].compactMap { $0 }
            + (spec.software?.folders.map(\.tree) ?? [])
    }

    /// Whether it has entries, or its attempts can leave files or a log in the blob store.
    var leavesTrees: Bool {
        hasFiles || spec.array?.entries != nil || spec.command.last == Behaviour.verboseFlag
    }

    /// Whether everybody must have what a newer version wrote of it.
    ///
    /// One disk that held it is enough: records only grow, and comparing them brings it to all.
    func mustShowNewerFields(unlessAway isAway: (DiskIdentity) -> Bool) -> Bool {
        !newerDisks.allSatisfy(isAway)
    }
}

/// A disk in a machine; a lost one is replaced by another.
struct DiskIdentity: Hashable {
    var machine: Int
    var incarnation: Int
}

/// The clients of a run, and all that they wait for.
struct Clients {
    /// Why something was asked.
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
    /// Whether they ask again when no answer comes.
    var retries = true
    /// How long nodes keep ended tasks.
    var retention: Duration = .seconds(3_600)
    /// How many ended tasks nodes keep, and for how long all the same, where that is little.
    var historyCap: (countMax: Int, keptAtLeast: Duration)?
    /// The share of tasks that may outlive a lease.
    var longTaskShare = 0.05
    private var numbers: [TaskID: Int] = [:]
    private(set) var pending: [RequestID: Pending] = [:]
    /// Of how many tasks a program has ended by itself.
    private(set) var endedCount = 0

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed)
    }

    /// How long nodes keep every ended task.
    var shortestKeeping: Duration { historyCap?.keptAtLeast ?? retention }

    mutating func add(_ job: Job) -> Int {
        numbers[job.id] = jobs.count
        jobs.append(job)
        return jobs.count - 1
    }

    func number(of task: TaskID) -> Int? { numbers[task] }

    /// How often a task may be run, if its policy says so.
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

    /// An answer has come; `nil` when nobody waits for it.
    mutating func answered(_ request: RequestID) -> Pending? {
        pending.removeValue(forKey: request)
    }

    /// Whether a node was asked for this, and has not answered.
    func isWaiting(for purpose: Purpose) -> Bool {
        pending.values.contains { $0.purpose == purpose }
    }

    /// The oldest request up to `last` that waits for its answer; joining takes as long as it takes.
    func unanswered(upTo last: RequestID) -> (request: RequestID, entry: Pending)? {
        pending.filter { $0.key <= last && $0.value.purpose != .join }
            .min { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// A daemon is gone, with the connections of its clients.
    mutating func lost(_ machine: Machine) {
        for (request, entry) in pending where entry.machine == machine.index {
            pending[request] = nil
        }
    }
}
