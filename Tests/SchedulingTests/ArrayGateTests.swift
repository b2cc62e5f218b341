import Lock
import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests which of an array's chunks a node starts, including when its task table lags behind the
/// lock.
@Suite struct ArrayGateTests {
    private static let id = FileCluster.task(1)
    private static let wholeNode = Resources(cpuMillis: 4_000, memoryBytes: 1 << 20)

    private static func array(_ count: UInt32, parallel: Int, isLarge: Bool = false) -> TaskSpec {
        var spec = TaskSpec.array(of: count, parallel: parallel)
        if isLarge { spec.resources = wholeNode }
        return spec
    }

    private func start(
        _ spec: TaskSpec, mutation: NodeMutation? = nil, policy: StealPolicy = .none
    ) throws -> NodeRig {
        var rig = try NodeRig(policy: policy, mutation: mutation)
        rig.lacksImages = true
        rig.run(for: .seconds(2))
        _ = rig.ask(.submit(spec, id: Self.id, ack: .copies(1)))
        rig.run(for: .seconds(1))
        return rig
    }

    @Test(arguments: [nil, NodeMutation.countsStoppedChunks])
    func `canceling 100 later chunks keeps the parallel limit of two`(mutation: NodeMutation?)
        throws
    {
        var rig = try start(Self.array(200, parallel: 2), mutation: mutation)
        for number in 100..<200 {
            let chunk = ChunkID(array: Self.id, number: number)
            let wall = WallTime(milliseconds: 0)
            rig.hear(.closeChunk(chunk, TaskOutcome(kind: .canceled), token: nil, wall: wall))
        }
        rig.run(for: .seconds(1))
        #expect((rig.createdChunks == [0, 1]) == (mutation == nil))
    }

    /// Scenario: an array is canceled while it waits for memory, and the node then restarts with
    /// its task table from before the cancel.
    @Test(arguments: [
        (nil, false), (nil, true), (NodeMutation.endsArrayOnFlag, false),
        (.takesCollectedAsComplete, true),
    ])
    func `a stale node neither starts an ended array nor takes collected for complete`(
        mutation: NodeMutation?, isCollected: Bool
    ) throws {
        var rig = try NodeRig(mutation: mutation)
        rig.step(.pressure(MachinePressure(memoryAvailableBytes: 0, isDiskFull: false)))
        rig.run(for: .seconds(2))
        _ = rig.ask(.submit(Self.array(100, parallel: 4), id: Self.id, ack: .copies(1)))
        let stale = rig
        _ = rig.ask(.cancel(Self.id))
        try #require(rig.node.hasEnded(Self.id) && rig.createdChunks.isEmpty)
        if isCollected { rig.run(for: .seconds(15)) }

        for space in [DurableSpace.task, .context] { rig.forget(space, since: stale) }
        try rig.restart(finding: [])
        rig.run(for: .seconds(30))
        let complete = rig.node.members(of: Self.id, in: [.complete])
        #expect((rig.createdChunks.isEmpty && complete.isEmpty) == (mutation == nil))
        if mutation == nil { #expect(rig.node.hasEnded(Self.id) == !isCollected) }
    }

    @Test func `chunks that are held without a row block nothing, and run if no row comes`() throws
    {
        var rig = try start(Self.array(10, parallel: 10, isLarge: true))
        let names = PartNames(array: Self.id)
        for number in 1...8 {
            let denial = LockDenial.heldBy(.none, .zero, retryAfter: .seconds(5))
            rig.lockSays(.denied(names.id(ofChunk: number), denial))
        }
        rig.finish(chunk: 0)
        rig.finish(chunk: 9)
        #expect(rig.createdChunks == [0, 9])
        rig.run(for: .seconds(2))
        for number in 1...8 { rig.finish(chunk: number) }
        #expect(rig.node.task(Self.id)?.state == .complete)
    }

    @Test func `chunks whose results never arrive count as lost after a long wait`() throws {
        var rig = try start(Self.array(10, parallel: 2, isLarge: true))
        let stale = rig
        for number in 0...1 { rig.finish(chunk: number) }
        rig.run(for: .seconds(15))
        rig.forget(.task, since: stale)
        try rig.restart(finding: [])
        rig.run(for: .seconds(590))
        #expect(rig.createdChunks.isEmpty && rig.node.endedChunks(of: Self.id).isEmpty)
        rig.run(for: .seconds(20))
        #expect(rig.node.members(of: Self.id, in: [.lost]).description == "1-2")
        #expect(rig.createdChunks == [2])
    }

    @Test func `an array whose image is gone says so, and fails after one wait`() throws {
        var spec = Self.array(1_000, parallel: 1)
        spec.array?.failuresMax = 50
        spec.rootfs = .image(try #require(ImageName("gone")), ImageBench.digest([1]))
        var rig = try start(spec)
        rig.run(for: .seconds(10))
        #expect(rig.node.task(Self.id)?.reason.contains("could not fetch image") == true)
        rig.run(for: FileCluster.timing.inputsWait * 5)
        #expect(rig.node.task(Self.id)?.state == .failed)
        #expect(rig.node.members(of: Self.id, in: [.failed]).description == "1-50")
    }

    @Test func `attempts in quick succession do not shorten the wait for an image`() throws {
        var spec = Self.array(10, parallel: 1)
        spec.rootfs = .image(try #require(ImageName("gone")), ImageBench.digest([1]))
        var rig = try start(spec)
        rig.run(for: .seconds(10))
        let chunk = PartNames(array: Self.id).id(ofChunk: 0)
        var row = try #require(rig.node.table.record(chunk)?.attempts.last { $0.phase == .lost })
        for _ in 1...8 {
            row.token.index += 1_000
            rig.hear(row, of: chunk)
        }
        let record = try #require(rig.node.table.record(chunk))
        try #require(MissingImage.backoffs(of: record) >= FileCluster.timing.inputsWait)
        rig.run(for: FileCluster.timing.inputsWait - .seconds(12))
        #expect(rig.node.members(of: Self.id, in: [.failed]).isEmpty)
    }

    @Test func `an array whose parent was collected is stopped, and fails`() throws {
        var rig = try NodeRig()
        rig.run(for: .seconds(2))
        let parent = FileCluster.task(2)
        try #require(rig.submit(TaskSpec(command: ["make"]), id: parent) != nil)
        var spec = Self.array(10, parallel: 3)
        spec.dependencies = [Dependency(on: parent)]
        _ = rig.ask(.submit(spec, id: Self.id, ack: .copies(1)))
        rig.run(for: .seconds(1))
        rig.hear(.collectedElsewhere(parent))
        rig.run(for: .seconds(30))
        let status = try #require(rig.node.task(Self.id))
        #expect(status.state == .failed && status.reason.contains("\(parent)"))
        #expect(rig.node.table.record(Self.id)?.summary.chunks(.stopped) == [0...2])
        #expect(rig.createdChunks.isEmpty)
    }

    @Test(arguments: [1, 100])
    func `a free slot is refilled without a steal delay`(parallel: Int) throws {
        let spec = Self.array(40, parallel: parallel, isLarge: true)
        var rig = try start(spec, policy: .proportional())
        // Keep the node loaded with a second task: an idle node never has a steal delay, so the
        // test would prove nothing.
        var small = TaskSpec(command: ["sleep"])
        small.resources = .zero
        try #require(rig.submit(small, id: FileCluster.task(2)) != nil)
        for number in 0..<40 { rig.finish(chunk: number) }
        #expect(rig.node.task(Self.id)?.state == .complete)
    }

    @Test func `arrays that cannot run and long arrays hold up no other work`() throws {
        var rig = try start(Self.array(1_000_000, parallel: 4_096, isLarge: true))
        var elsewhere = Self.array(1_000_000, parallel: 4_096)
        elsewhere.constraints = ["gpu=yes"]
        for number in 10..<300 as Range<UInt64> {
            _ = rig.ask(.submit(elsewhere, id: FileCluster.task(number), ack: .copies(1)))
        }
        let (plain, late) = (FileCluster.task(2), FileCluster.task(3))
        _ = rig.ask(.submit(TaskSpec(command: ["true"]), id: plain, ack: .copies(1)))
        _ = rig.ask(.submit(Self.array(1, parallel: 1), id: late, ack: .copies(1)))
        for number in 0...8 { rig.finish(chunk: number) }
        #expect(rig.creates(of: plain).count == 1)
        #expect(rig.creates(of: PartNames(array: late).id(ofChunk: 0)).count == 1)
        let obstacle = rig.node.waits(at: rig.now).obstacleEverywhere(
            to: FileCluster.task(10))?.reason
        #expect(obstacle?.contains("gpu=yes") == true)
    }

    @Test func `an array says what it waits for, and its chunks cannot be canceled`() throws {
        var rig = try start(Self.array(10, parallel: 2))
        rig.finish(chunk: 1)
        rig.run(for: .seconds(1))
        let status = try #require(rig.node.task(Self.id))
        #expect(status.state == .running && rig.node.taskCounts[.running] == 1)
        #expect(status.waitsFor?.contains("--max-parallel 2") == true)
        #expect(rig.node.why(Self.id, at: rig.now).map(\.reason) == [status.waitsFor])
        let request = rig.ask(.cancel(PartNames(array: Self.id).id(ofChunk: 0)))
        #expect(rig.replies[request]?.refusal?.code == .invalid)
    }
}

extension NodeRig {
    /// The numbers of the chunks for which the node requested a container, in request order.
    fileprivate var createdChunks: [Int] {
        commands.compactMap {
            if case .create(let spec, _) = $0.command { spec.chunk?.number } else { nil }
        }
    }

    /// Runs a chunk of array 1 to success without advancing time; does nothing unless the node has
    /// asked to create the chunk's container.
    fileprivate mutating func finish(chunk number: Int) {
        let task = PartNames(array: FileCluster.task(1)).id(ofChunk: number)
        guard let id = creates(of: task).last else { return }
        for event in [ContainerEvent.created, .started, .exited(ExitStatus(code: 0))] {
            step(.container(id, event))
        }
    }
}
