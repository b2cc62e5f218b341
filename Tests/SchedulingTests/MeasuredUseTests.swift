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

/// A node counts each task at the larger of its reservation and its measured use.
@Suite struct MeasuredUseTests {
    private static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    private static let uncapped = {
        var spec = TaskSpec(command: ["work"])
        spec.unnamedLimits = .all
        return spec
    }()

    /// Starts task 1 and reports `use` as its measured usage; the node has 4 cores and 4 GiB.
    private func run(
        _ spec: TaskSpec, using use: Resources, on rig: inout NodeRig
    ) throws -> ContainerID {
        let made = rig.submit(spec, id: Self.task(1))
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        rig.step(.containersMeasured([MeasuredUse(container: id, resources: use)]))
        return id
    }

    @Test(arguments: [
        Resources(cpuMillis: 3_950, memoryBytes: 0), Resources(cpuMillis: 0, memoryBytes: 4 << 30),
    ])
    func `a busy node stops stealing until the use drops`(use: Resources) throws {
        var rig = try NodeRig()
        let id = try run(Self.uncapped, using: use, on: &rig)
        #expect(rig.submit(Self.uncapped, id: Self.task(2)) == nil)
        rig.step(.containersMeasured([MeasuredUse(container: id, resources: .zero)]))
        rig.run(for: .seconds(1))
        #expect(rig.creates(of: Self.task(2)).count == 1)
    }

    @Test func `an ended task stops counting without another measurement`() throws {
        var rig = try NodeRig()
        let use = Resources(cpuMillis: 4_000, memoryBytes: 0)
        let id = try run(Self.uncapped, using: use, on: &rig)
        #expect(rig.submit(Self.uncapped, id: Self.task(2)) == nil)
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        // A measurement that began before the exit arrives after it.
        rig.step(.containersMeasured([MeasuredUse(container: id, resources: use)]))
        #expect(rig.submit(Self.uncapped, id: Self.task(3)) != nil)
        #expect(rig.creates(of: Self.task(2)).count == 1)
    }

    @Test func `named memory is claimed only when the shared limit can shrink to fit it`() throws {
        var rig = try NodeRig()
        _ = try run(Self.uncapped, using: Resources(cpuMillis: 0, memoryBytes: 3 << 30), on: &rig)
        var named = TaskSpec(command: ["work"])
        named.resources.memoryBytes = 1 << 30 + 1
        #expect(rig.submit(named, id: Self.task(2)) == nil)
        named.resources.memoryBytes = 1 << 30
        #expect(rig.submit(named, id: Self.task(3)) != nil)
    }

    @Test func `noise in the measurement of a named limit takes no room`() throws {
        var rig = try NodeRig()
        var half = TaskSpec(command: ["work"])
        half.resources.cpuMillis = 2_000
        _ = try run(half, using: Resources(cpuMillis: 2_030, memoryBytes: 0), on: &rig)
        #expect(rig.submit(half, id: Self.task(2)) != nil)
    }

    @Test func `a task that is declined for lack of room runs later, and pauses no other`() throws {
        var rig = try NodeRig()
        var spec = TaskSpec(command: ["work"])
        spec.restart = .never
        let made = rig.submit(spec, id: Self.task(1))
        rig.step(.container(try #require(made), .declined("memory is in use")))
        #expect(!rig.node.dispatcher.scheduler.stealer.isBackingOff && rig.warnings.isEmpty)
        #expect(rig.node.task(Self.task(1))?.state == .queued)
        rig.run(for: .seconds(5))
        #expect(rig.creates(of: Self.task(1)).count == 2)
    }

    @Test func `a container that hangs while it is made pauses no other task`() throws {
        var rig = try NodeRig()
        let made = rig.submit(Self.uncapped, id: Self.task(1))
        try #require(made != nil)
        rig.run(for: ContainerSupervisor.creationTimeMax + .seconds(1))
        #expect(rig.warnings.contains { $0.contains("not created within") })
        #expect(!rig.warnings.contains { $0.contains("takes no tasks") })
    }

    @Test func `an OOM kill in the shared cgroup names that cause`() throws {
        var rig = try NodeRig()
        let id = try run(Self.uncapped, using: .zero, on: &rig)
        rig.step(.container(id, .exited(ExitStatus(code: 137, wasOutOfMemory: true))))
        let reason = try #require(rig.node.task(Self.task(1))?.reason)
        #expect(reason.hasPrefix("out of memory") && reason.contains("without --memory"))
    }

    /// Scenario: a task's attempt has ended on another node, and this node requests the claim just
    /// to close the task.
    ///
    /// Before the grant, it learns of a newer attempt that was lost, so the task must run again.
    @Test(arguments: [true, false])
    func `a claim made to close a task does not run it without eligibility or room`(
        lacksLabel: Bool
    ) throws {
        var rig = try NodeRig()
        var spec = TaskSpec(command: ["work"])
        if lacksLabel {
            spec.constraints = ["elsewhere=1"]
        } else {
            _ = try run(Self.uncapped, using: Resources(cpuMillis: 4_000, memoryBytes: 0), on: &rig)
        }
        let task = Self.task(2)
        _ = rig.ask(.submit(spec, id: task, ack: .copies(1)))
        func row(_ index: UInt64, _ phase: AttemptRow.Phase) -> AttemptRow {
            AttemptRow(
                token: FencingToken(generation: 1, index: index), session: SessionID(3),
                node: NodeID(Wide128(high: 9, low: 9)), phase: phase)
        }
        var ended = row(1, .complete)
        ended.exit = ExitStatus(code: 0)
        rig.hear(ended, of: task)
        rig.spaceAwaited = .raftLog
        for _ in 0..<100 where !rig.node.dispatcher.scheduler.stealer.isAsking {
            rig.run(for: .milliseconds(50))
            rig.step(.deadlineReached)
        }
        try #require(rig.node.dispatcher.scheduler.stealer.askedTasks == [task])
        rig.hear(row(2, .lost), of: task)
        rig.finishWrites()
        rig.run(for: .seconds(2))
        #expect(!rig.node.dispatcher.scheduler.stealer.isAsking)
        #expect(rig.creates(of: task).isEmpty)
        #expect(rig.node.task(task)?.state == .queued)
    }
}
