import Cluster
import Model
import SimulationHarness
import Testing

@testable import Reports

/// Tests the simulator's checks of outputs and task history, with valid and invalid cases.
@Suite struct FileCheckerTests {
    private static let task = TaskID(Wide128(high: 0, low: 1))
    private static let second: Int64 = 1_000_000_000

    private static func attempt(_ index: UInt8) -> ContainerID {
        ContainerID(task: task, token: FencingToken(generation: 1, index: UInt64(index)))
    }

    private static func tree(_ index: UInt8) throws -> FileTree {
        let digest = try #require(BlobDigest(Array(repeating: index, count: BlobDigest.sizeBytes)))
        return FileTree(digest: digest, sizeBytes: 10, entryCount: 1)
    }

    private static func status(_ state: TaskState, outputsOf index: UInt8?) throws -> TaskStatus {
        var spec = TaskSpec(command: ["exit", "0"])
        spec.files = TaskFiles(inputs: nil)
        var status = TaskStatus(
            id: task, state: state, spec: spec, attempt: 2, isCancelRequested: false,
            isUnconfirmed: false, submitted: WallTime(milliseconds: 0), reason: "")
        status.outputs.files = try index.map(tree)
        return status
    }

    /// A test case in which attempts 1 and 2 have run, and a third claim closes the task with
    /// attempt 2's result.
    struct Shown: Sendable {
        var state = TaskState.complete
        /// For each node, the number of the attempt whose outputs it shows.
        var outputs: [UInt8?]
        var storingSeconds: Int64 = 1
        var isFromRow = false
        var problem: String?
    }

    @Test(arguments: [
        Shown(outputs: [2, 2]),
        Shown(outputs: [1], problem: "its outputs are not those of its attempt 1.2"),
        Shown(outputs: [nil], problem: "the outputs of its attempt 1.2 are missing"),
        Shown(outputs: [2, nil], problem: "another node showed other outputs"),
        Shown(outputs: [nil], storingSeconds: 10),
        Shown(state: .canceled, outputs: [nil, 2], isFromRow: true),
        Shown(state: .canceled, outputs: [nil, 2], problem: "another node showed other outputs"),
        Shown(
            state: .canceled, outputs: [3], isFromRow: true,
            problem: "none of its attempts stored its outputs"),
        Shown(outputs: [2], isFromRow: true, problem: "its outputs are not those of its close"),
        Shown(state: .lost, outputs: [nil]),
        Shown(state: .lost, outputs: [1], problem: "its outputs are not those of its attempt 1.2"),
    ])
    func `an outcome has the outputs of its own attempt`(row: Shown) throws {
        var checker = OutputChecker(storeWait: .seconds(10))
        let end = row.storingSeconds * Self.second
        for index: UInt8 in [1, 2] {
            let id = Self.attempt(index)
            checker.granted(id, latest: id.token)
            checker.ran(id)
            checker.asked(id, at: 0)
            checker.stored(AttemptOutputs(files: try Self.tree(index)), of: id, at: end)
        }
        checker.granted(Self.attempt(3), latest: Self.attempt(2).token)
        let problems = try row.outputs.compactMap {
            var status = try Self.status(row.state, outputsOf: $0)
            status.outputs.isFromRow = row.isFromRow && $0 != nil
            return checker.saw(status, at: end)
        }
        #expect(problems.first == row.problem)
    }

    @Test(
        arguments: [(100, 5, .expired), (50, 2, .cut), (50, 3, .early), (5, 2, .early)]
            as [(Int64, Int, HistoryChecker.Verdict)])
    func `a task is collected after its retention, or when the history is full`(
        seconds: Int64, countMax: Int, verdict: HistoryChecker.Verdict
    ) {
        var checker = HistoryChecker()
        for number: UInt64 in 1...3 { checker.ended(TaskID(Wide128(high: 0, low: number)), at: 0) }
        let judged = checker.judge(
            Self.task, retention: .seconds(100), cap: (countMax, .seconds(10)),
            at: seconds * Self.second)
        #expect(judged == verdict)
    }

    @Test func `a tree that was stored again survives the drop of its earlier serial`() throws {
        var blobs = VirtualBlobs()
        let first = blobs.add(try Self.tree(1), at: 0)
        let second = blobs.add(try Self.tree(1), at: 1)
        let results = [first, second].map { (blobs.drop($0), blobs.usedBytes) }
        #expect(results.map(\.0) == [false, true])
        #expect(results.map(\.1) == [10, 0])
    }
}
