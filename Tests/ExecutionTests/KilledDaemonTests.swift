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

/// A restarted daemon finishes the work of a killed daemon, and does nothing twice.
@Suite struct KilledDaemonTests {
    private static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    private static func spec(
        _ restart: RestartPolicy, _ onPartition: PartitionPolicy = .rerun
    ) -> TaskSpec {
        var spec = TaskSpec(command: ["true"])
        spec.restart = restart
        spec.onPartition = onPartition
        return spec
    }

    private static let success = ContainerEvent.exited(ExitStatus(code: 0))

    private static func start(_ task: UInt64, _ spec: TaskSpec, in rig: inout NodeRig) throws
        -> ContainerID
    {
        let submitted = rig.submit(spec, id: Self.task(task))
        let id = try #require(submitted)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        return id
    }

    /// If the program started first, a restarted daemon could find its container without a stored
    /// attempt, and treat it as an orphan.
    @Test(arguments: [false, true])
    func `a program starts only once its attempt is on disk`(isRefused: Bool) throws {
        // This policy leaves some time between submission and claim.
        var rig = try NodeRig(policy: .random(upTo: .seconds(1)))
        rig.run(for: .seconds(2))
        _ = rig.ask(.submit(Self.spec(.never), id: Self.task(1), ack: .copies(1)))
        if isRefused { rig.spaceRefused = .task } else { rig.spaceAwaited = .task }
        rig.run(for: .seconds(2))
        let id = try #require(rig.creates(of: Self.task(1)).first)
        rig.step(.container(id, .created))
        #expect(rig.wasTold(id, .start) == isRefused)
        rig.finishWrites()
        #expect(rig.wasTold(id, .start))
        #expect(!rig.wasTold(id, .kill))
    }

    @Test(arguments: [false, true])
    func `a created container that waits for the disk is killed on cancel`(isEarly: Bool)
        throws
    {
        var rig = try NodeRig(policy: .random(upTo: .seconds(1)))
        rig.run(for: .seconds(2))
        _ = rig.ask(.submit(Self.spec(.never), id: Self.task(1), ack: .copies(1)))
        rig.spaceAwaited = .task
        rig.run(for: .seconds(2))
        let id = try #require(rig.creates(of: Self.task(1)).first)
        if isEarly { _ = rig.ask(.cancel(Self.task(1))) }
        rig.step(.container(id, .created))
        if !isEarly { _ = rig.ask(.cancel(Self.task(1))) }
        #expect(rig.wasTold(id, .kill))
        rig.finishWrites()
        #expect(!rig.wasTold(id, .start))
        rig.step(.container(id, .exited(ExitStatus(code: 137))))
        rig.run(for: .seconds(10))
        #expect(rig.node.task(Self.task(1))?.state == .canceled)
    }

    @Test func `a container that was created but not started is no attempt`() throws {
        var rig = try NodeRig()
        let submitted = rig.submit(Self.spec(.never), id: Self.task(1))
        let id = try #require(submitted)
        try rig.restart(finding: [rig.found(id, .created)])
        #expect(rig.wasTold(id, .kill))
        rig.step(.container(id, .exited(ExitStatus(code: 137))))
        rig.run(for: .seconds(20))
        #expect(rig.creates(of: Self.task(1)).count == 1)
    }

    /// Scenario: a task exits, and the daemon restarts before the lock records that.
    ///
    /// The container and the session are then gone, and no other node knows of the exit.
    @Test(arguments: [RestartPolicy.never, .onNodeLoss], [PartitionPolicy.rerun, .wait])
    func `a reported end stands, though it never reached the lock`(
        restart: RestartPolicy, onPartition: PartitionPolicy
    ) throws {
        var rig = try NodeRig()
        let id = try Self.start(1, Self.spec(restart, onPartition), in: &rig)
        rig.spaceRefused = .raftLog
        rig.step(.container(id, Self.success))
        #expect(rig.wasTold(id, .remove))
        rig.spaceRefused = nil
        try rig.restart(finding: [])
        rig.run(for: .seconds(20))
        #expect(rig.node.task(Self.task(1))?.state == .complete)
        #expect(rig.node.task(Self.task(1))?.isUnconfirmed == false)
        #expect(rig.creates(of: Self.task(1)).isEmpty)
    }

    /// The guard kills only with SIGKILL (exit code 137), so any other code is the program's own.
    @Test(arguments: [(Int32(0), true), (3, true), (137, false)])
    func `a program's own exit counts, however late the daemon is back`(
        code: Int32, isOwnEnd: Bool
    ) throws {
        var rig = try NodeRig()
        let id = try Self.start(1, Self.spec(.onNodeLoss), in: &rig)
        rig.sleep(for: .seconds(30))
        try rig.restart(finding: [rig.found(id, .exited(ExitStatus(code: code)))])
        rig.run(for: .seconds(20))
        #expect(rig.creates(of: Self.task(1)).isEmpty == isOwnEnd)
        #expect(rig.node.task(Self.task(1))?.state.isTerminal == isOwnEnd)
    }

    /// Scenario: one task has exited, and the daemon reports that to the lock before it adopts the
    /// other task.
    @Test func `a lease that ends while a daemon starts loses no wait task`() throws {
        var rig = try NodeRig()
        let ended = try Self.start(1, Self.spec(.onNodeLoss, .wait), in: &rig)
        let running = try Self.start(2, Self.spec(.onNodeLoss, .wait), in: &rig)
        try rig.restart(
            finding: [rig.found(ended, Self.success), rig.found(running, .started)],
            beginningAfter: .seconds(30))
        rig.run(for: .seconds(20))
        #expect(rig.node.task(Self.task(1))?.state == .complete)
        #expect(rig.node.task(Self.task(2))?.state == .running)
        #expect(!rig.wasTold(running, .kill) && rig.creates(of: Self.task(2)).isEmpty)
    }
}
