import Cluster
import Lock
import Model
import NodeInspection
import ProtocolInspection

/// Tracks the outcomes that the lock has committed, which tasks are chunks, and the replies that
/// clients expect.
struct ArrayChecker {
    /// The last entry of the lock's log that has been read.
    var lastRead = FencingToken(generation: 0, index: 0)
    /// Submissions that must be refused, because their node did not know a parent.
    var withUnknownParent: Set<RequestID> = []
    /// For each bulk cancel request, the matching tasks that the receiving node saw as unfinished
    /// when the request arrived.
    var bulkTargets: [RequestID: [TaskID]] = [:]
    /// Chunks whose rows may stay, because a node might still have an attempt's kept folder.
    var withFolderRows: Set<TaskID> = []
    private(set) var ledgers: [TaskID: ArrayLedger] = [:]
    private var names: [TaskID: PartNames] = [:]
    private var arraysByOrigin: [BootID: TaskID] = [:]
    private var chunks: [TaskID: ChunkID] = [:]
    private var closes: [TaskID: TaskOutcome] = [:]
    private var dropped: Set<TaskID> = []
    private var firstClaims: [TaskID: Int64] = [:]
    /// The chunks of each array whose programs have started.
    private var started: [TaskID: Set<TaskID>] = [:]

    // MARK: Events

    mutating func add(_ array: TaskID, _ spec: ArraySpec) {
        let parts = PartNames(array: array)
        ledgers[array] = ArrayLedger(spec)
        names[array] = parts
        arraysByOrigin[parts.birth(ofChunk: 0).origin] = array
    }

    /// Records that an array's `--max-parallel` may be raised up to `width`.
    mutating func widen(_ array: TaskID, _ spec: ArraySpec, to width: Int) {
        var spec = spec
        spec.parallelMax = width
        ledgers[array] = ArrayLedger(spec)
    }

    mutating func identify(_ task: TaskID, as chunk: ChunkID) { chunks[task] = chunk }

    /// Records the lock's first close of a task; returns the chunk if the task is one.
    mutating func closed(_ close: CommittedClose) -> ChunkID? {
        closes[close.task] = close.outcome
        if let birth = close.birth, let array = arraysByOrigin[birth.origin] {
            chunks[close.task] = ChunkID(array: array, number: Int(birth.sequence) - 1)
        }
        guard let chunk = chunks[close.task] else { return nil }
        ledgers[chunk.array]?.closed(chunk.number, close.outcome)
        return chunk
    }

    mutating func claimed(_ task: TaskID, at time: Int64) {
        if firstClaims[task] == nil { firstClaims[task] = time }
    }

    /// Records the start of a chunk's program; returns whether it is the first start.
    mutating func didStart(_ task: TaskID, of array: TaskID) -> Bool {
        started[array, default: []].insert(task).inserted
    }

    /// Records that a node dropped a task from its table; returns whether it is the first node to
    /// do so.
    mutating func isFirstDrop(of task: TaskID) -> Bool { dropped.insert(task).inserted }

    /// Whether some node has dropped a task from its table, even if not yet on disk.
    func isDropped(_ task: TaskID) -> Bool { dropped.contains(task) }

    // MARK: Queries

    /// The outcome with which the lock closed a task, chunk or array, if it has.
    func close(of task: TaskID) -> TaskOutcome? { closes[task] }

    /// Whether `test` holds for every task that the lock has closed.
    func allClosed(satisfy test: (TaskID) -> Bool) -> Bool { closes.keys.allSatisfy(test) }

    /// The array and chunk number of a task; `nil` unless it is known to be a chunk.
    func chunk(of task: TaskID) -> ChunkID? { chunks[task] }

    /// Derives the IDs and submission dots of an array's chunks and other parts.
    func parts(of array: TaskID) -> PartNames { names[array] ?? PartNames(array: array) }

    func firstClaim(of task: TaskID) -> Int64? { firstClaims[task] }

    /// The chunks of an array whose programs have started, in no order.
    func startedChunks(of array: TaskID) -> Set<TaskID> { started[array] ?? [] }
}
