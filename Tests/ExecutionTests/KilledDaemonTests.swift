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

/// What a daemon that is killed has not come to is done by the next one, and nothing twice.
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

    /// The next daemon would take its container for nobody's.
    @Test(arguments: [false, true])
    func `a program starts when the disk knows of its attempt`(isRefused: Bool) throws {
        // Some time between submission and claim.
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
    func `a made container that waits for the disk ends when its task is canceled`(isEarly: Bool)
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

    @Test func `a container that was made and not started is no attempt`() throws {
        var rig = try NodeRig()
        let submitted = rig.submit(Self.spec(.never), id: Self.task(1))
        let id = try #require(submitted)
        try rig.restart(finding: [rig.found(id, .created)])
        #expect(rig.wasTold(id, .kill))
        rig.step(.container(id, .exited(ExitStatus(code: 137))))
        rig.run(for: .seconds(20))
        #expect(rig.creates(of: Self.task(1)).count == 1)
    }

    /// Its container is gone, and its session: nobody else has heard of the end.
    @Test(arguments: [RestartPolicy.never, .onNodeLoss], [PartitionPolicy.rerun, .wait])
    func `an end that was reported stands, though the lock had not heard of it`(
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

    /// What the guard ends, it kills.
    @Test(arguments: [(Int32(0), true), (3, true), (137, false)])
    func `a program that ended by itself has done so, however late the daemon is back`(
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

    /// One has ended, and that is told to the lock while the other has not been looked at.
    @Test func `a lease that ends while a daemon starts costs no task that waits`() throws {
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
