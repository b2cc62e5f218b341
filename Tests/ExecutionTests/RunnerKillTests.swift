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

/// Tests what happens to a task that the runner kills to protect the node's other tasks.
@Suite struct RunnerKillTests {
    private static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    private func start(_ spec: TaskSpec, _ number: UInt64, on rig: inout NodeRig) throws
        -> ContainerID
    {
        let made = rig.submit(spec, id: Self.task(number))
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        return id
    }

    private func uncapped(_ restart: RestartPolicy = .onNodeLoss) -> TaskSpec {
        var spec = TaskSpec(command: ["work"])
        spec.unnamedLimits = .all
        spec.restart = restart
        return spec
    }

    private func kill(
        _ id: ContainerID, because cause: EndCause, code: Int32 = 137, using bytes: UInt64 = 0,
        on rig: inout NodeRig
    ) {
        let usage = ResourceUsage(
            cpuMicroseconds: 0, memoryPeakBytes: bytes, readBytes: 0, writtenBytes: 0)
        let isMemory = code != 0 && (cause == .displaced || cause == .outOfMemory)
        rig.step(.container(id, .used(usage)))
        rig.step(.container(id, .killed(because: cause)))
        rig.step(.container(id, .exited(ExitStatus(code: code, wasOutOfMemory: isMemory))))
    }

    @Test(arguments: [
        (EndCause.outOfMemory, "out of memory: "), (.filledDisk, "disk was nearly full"),
        (.tooManyProcesses, "process IDs"),
    ])
    func `the task that used most fails, with the reason`(cause: EndCause, words: String) throws {
        var rig = try NodeRig()
        let id = try start(uncapped(), 1, on: &rig)
        kill(id, because: cause, on: &rig)
        let status = try #require(rig.node.task(Self.task(1)))
        #expect(status.state == .failed && status.reason.contains(words))
    }

    @Test func `a program that succeeded before the kill is complete`() throws {
        var rig = try NodeRig()
        let id = try start(uncapped(), 1, on: &rig)
        kill(id, because: .filledDisk, code: 0, on: &rig)
        #expect(rig.node.task(Self.task(1))?.state == .complete)
    }

    @Test func `a displaced task that may not restart fails, and says so`() throws {
        var rig = try NodeRig()
        let id = try start(uncapped(.never), 1, on: &rig)
        kill(id, because: .displaced, on: &rig)
        let status = try #require(rig.node.task(Self.task(1)))
        #expect(status.state == .failed && status.reason.contains("give way"))
    }

    /// The node has 4 GiB; the 9 GiB case stands for memory use measured on a larger node.
    @Test(arguments: [2 << 30, 9 << 30] as [UInt64])
    func `a displaced task runs again once there is room for its measured use`(bytes: UInt64) throws
    {
        var rig = try NodeRig()
        let id = try start(uncapped(), 1, on: &rig)
        var large = TaskSpec(command: ["work"])
        large.resources.memoryBytes = 3 << 30
        let named = try start(large, 2, on: &rig)
        kill(id, because: .displaced, using: bytes, on: &rig)
        rig.run(for: .seconds(10))
        // A small task still starts, because the node does not yet keep room for the killed task.
        let small = try start(uncapped(), 3, on: &rig)
        rig.run(for: .seconds(120))
        #expect(rig.node.task(Self.task(1))?.state == .queued)
        #expect(rig.creates(of: Self.task(1)).count == 1)
        for ended in [small, named] { rig.step(.container(ended, .exited(ExitStatus(code: 0)))) }
        rig.run(for: .seconds(5))
        #expect(rig.creates(of: Self.task(1)).count == 2)
    }
}
