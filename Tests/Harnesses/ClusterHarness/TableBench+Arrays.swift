import Model

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Test helpers for arrays and dependencies, which identify tasks and arrays by number.
extension TableBench {
    static func chunk(_ number: Int, of array: UInt64 = 1) -> ChunkID {
        ChunkID(array: task(array), number: number)
    }

    /// An outcome whose log digest identifies the chunk.
    static func outcome(_ kind: TaskOutcome.Kind, of number: Int) -> TaskOutcome {
        let bytes = (0..<32).map { UInt8(truncatingIfNeeded: number >> ($0 % 4 * 8)) }
        let log = BlobDigest(bytes).map { FileTree(digest: $0, sizeBytes: 90, entryCount: 1) }
        return TaskOutcome(
            kind: kind, exit: ExitStatus(code: kind == .complete ? 0 : 3),
            reason: OutcomeReason("", outputs: AttemptOutputs(log: log)))
    }

    mutating func submit(
        _ number: UInt64, chunks: UInt32? = nil, after parents: [UInt64] = [], at index: Int = 0
    ) {
        var spec = TaskSpec(command: ["run"])
        spec.array = chunks.map { ArraySpec(indices: MemberIndices(1...$0)) }
        spec.dependencies = parents.map { Dependency(on: TableBench.task($0)) }
        let wall = WallTime(milliseconds: 1)
        step(index, .submit(spec, id: TableBench.task(number), wall: wall, wantedCopies: 1))
    }

    /// Writes a chunk's ended attempt, then its close.
    mutating func run(
        _ number: Int, of array: UInt64 = 1, as kind: TaskOutcome.Kind = .complete,
        at index: Int = 0
    ) {
        let (id, outcome) = (TableBench.chunk(number, of: array), Self.outcome(kind, of: number))
        let token = FencingToken(generation: 1, index: UInt64(number + 1))
        var row = AttemptRow(
            token: token, session: SessionID(1), node: TableBench.id(index),
            phase: kind == .complete ? .complete : .failed)
        row.started = WallTime(milliseconds: Int64(number))
        row.ended = WallTime(milliseconds: Int64(number + 7))
        step(index, .writeChunkAttempt(id, row))
        step(index, .closeChunk(id, outcome, token: token, wall: WallTime(milliseconds: 9)))
    }

    mutating func fold(_ array: UInt64 = 1, at index: Int = 0) {
        step(index, .fold(TableBench.task(array)))
    }

    /// Whether a replica has collected a chunk's row in array 1, but keeps its result and log.
    func keepsResult(of number: Int, at index: Int) -> Bool {
        let (table, id) = (replicas[index].table, TableBench.chunk(number))
        return table.chunkRow(id) == nil && table.record(id.array)?.summary[number] == .complete
            && table.chunk(id)?.outcome == TableBench.outcome(.complete, of: number)
    }
}
