import Gossip
import Model
import TestSupport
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

/// Which nodes keep room for a large task, who may use it meanwhile, and what `why` says.
@Suite struct RoomKeepingTests {
    @Test(.slow) func `a whole-node task of priority 1000 waits only for the tasks that run`()
        throws
    {
        let busy = try BusyCluster(3)
        busy.submit(100) { BusyCluster.task(seconds: 60 + $0 * 7 % 31, priority: -10) }
        busy.run(for: 20)
        let large = busy.submit(BusyCluster.task(cores: 4, by: "ben", priority: 1_000))
        let seconds = try #require(busy.secondsUntilStart(of: large, within: 200))
        #expect(seconds <= 72)
        // No other task has started on the large task's node.
        let node = busy.runs.first { $0.id.task == large }?.node
        #expect(busy.runs.count { $0.node == node } == 5)
        busy.run(for: 3)
        #expect(busy.keepers.isEmpty)
    }

    @Test(.slow) func `a four-core task is not overtaken for long by a burst of later small ones`()
        throws
    {
        let busy = try BusyCluster(1)
        busy.submit(4) { BusyCluster.task(seconds: 5 + 3 * $0) }
        busy.run(for: 2)
        let large = busy.submit(BusyCluster.task(cores: 4))
        busy.run(for: 1)
        busy.submit(100) { BusyCluster.task(seconds: 10 + $0 % 7) }
        let seconds = try #require(busy.secondsUntilStart(of: large, within: 200))
        #expect(seconds <= PassedTask.lead.seconds + 17)
    }

    @Test(.slow) func `more nodes join in when one's tasks do not end, but only a share of them`()
        throws
    {
        let busy = try BusyCluster(4)
        for node in 0..<4 { try busy.launch(BusyCluster.task(on: node)) }
        busy.submit(400) { BusyCluster.task(seconds: 20 + $0 % 9) }
        busy.run(for: 5)
        busy.submit(BusyCluster.task(cores: 4, priority: 1))
        busy.run(for: 100)
        let first = busy.keepers
        #expect(first.count == 1)
        busy.run(for: 60)
        let both = busy.keepers
        #expect(both.count == 2 && both.contains(first[0]))
        // Wait past the time at which a third node would start to keep room. It must not, since a
        // cluster of four allows only two keepers.
        busy.run(for: 360)
        #expect(busy.keepers == both && RoomKeepers.countMax(among: 100) == 25)
    }

    @Test(.slow) func `no room is kept beside a service, and the node that is free first keeps it`()
        throws
    {
        let busy = try BusyCluster(3)
        var service = BusyCluster.task(on: 0)
        service.restart = .always
        try busy.launch(service)
        try busy.launch(BusyCluster.task(timeout: 5_000, on: 1))
        try busy.launch(BusyCluster.task(timeout: 500, on: 2))
        busy.submit(BusyCluster.task(cores: 4, priority: 1))
        busy.submit(100) { _ in BusyCluster.task(seconds: 20) }
        // Only node 2 keeps room, as it will be free first: node 0 runs a service, and node 1's
        // task has a longer timeout than node 2's.
        busy.run(for: 150)
        #expect(busy.keepers == [2])
    }

    @Test func `room passes on to the next task of the same size`() throws {
        let busy = try BusyCluster(2)
        try busy.launch(BusyCluster.task(seconds: 12, on: 0))
        try busy.launch(BusyCluster.task(seconds: 20, on: 1))
        busy.submit(2) { _ in BusyCluster.task(cores: 4, priority: 1) }
        busy.submit(20) { _ in BusyCluster.task() }
        busy.run(for: 25)
        #expect(busy.runs.map(\.spec.priority) == [0, 0, 1, 1])
    }

    /// When the node chooses its next task, the table still shows the ended task as running.
    @Test(.slow) func `a task that has just ended is not in its submitter's share`() throws {
        let busy = try BusyCluster(2)
        try busy.launch(BusyCluster.task(by: "ben", on: 1))
        busy.submit(2) { _ in BusyCluster.task(cores: 4, seconds: 5, on: 0) }
        busy.run(for: 2)
        busy.submit(BusyCluster.task(by: "ben", on: 0))
        busy.run(for: 6)
        #expect(busy.runs.map(\.spec.submitter) == ["ben", "ana", "ana"])
    }

    /// Users cy and ben each submit a task after ana's large task, and only cy's may overtake it.
    ///
    /// User cy runs nothing, whereas ben already uses more of the cluster than ana.
    @Test(.slow) func `a later task of a batch does not overtake the large one either`() throws {
        let busy = try BusyCluster(2)
        try busy.launch(BusyCluster.task(on: 1))
        try busy.launch(BusyCluster.task(cores: 3, by: "ben", on: 1))
        try busy.launch(BusyCluster.task(cores: 4, seconds: 40, by: "dee", on: 0))
        let large = busy.submit(BusyCluster.task(cores: 4))
        busy.submit(BusyCluster.task(seconds: 5, by: "cy"))
        busy.submit(BusyCluster.task(by: "ben"))
        #expect(busy.secondsUntilStart(of: large, within: 50) != nil)
    }

    /// Returns a cluster whose node 0 is busy for about 100 s, and the ID of a large task that
    /// waits for room on that node.
    private func keeping(timeout: Int? = 100, nodes: Int = 1) throws -> (BusyCluster, TaskID) {
        let busy = try BusyCluster(nodes)
        try busy.launch(BusyCluster.task(seconds: 95, timeout: timeout, on: 0))
        return (busy, busy.submit(BusyCluster.task(cores: 4, priority: 1, on: 0)))
    }

    @Test(
        arguments: [(100, 80, true), (100, 95, false), (100, nil, false), (nil, 10, false)]
            as [(Int?, Int?, Bool)])
    func `a task uses kept room if its timeout and grace end before those in the way`(
        blocker: Int?, timeout: Int?, starts: Bool
    ) throws {
        let (busy, large) = try keeping(timeout: blocker)
        let small = busy.submit(BusyCluster.task(seconds: 8, timeout: timeout))
        #expect((busy.secondsUntilStart(of: small, within: 5) != nil) == starts)
        #expect(busy.secondsUntilStart(of: large, within: 96) != nil)
    }

    @Test func `a task put first does not wait for the room kept for its owner's other task`()
        throws
    {
        let busy = try BusyCluster(1)
        try busy.launch(BusyCluster.task(seconds: 300, timeout: 400))
        busy.submit(BusyCluster.task(cores: 4))
        busy.run(for: 45)
        var small = BusyCluster.task(cores: 3)
        let usual = busy.submit(small)
        busy.run(for: 5)
        #expect(try busy.wait(of: usual, at: 0).kind == .keptRoom)
        small.firstSince = WallTime(milliseconds: 0)
        let first = busy.submit(small)
        #expect(try busy.cluster.wait(of: first, at: 0)?.kind != .keptRoom)
        #expect(busy.secondsUntilStart(of: first, within: 5) != nil)
    }

    @Test func `backfilled tasks do not extend the window for further ones`() throws {
        let (busy, large) = try keeping()
        busy.submit(200) { BusyCluster.task(seconds: 15 + $0 % 5, timeout: 20) }
        #expect(busy.secondsUntilStart(of: large, within: 100) != nil)
        #expect(busy.runs.count > 12)
    }

    @Test(.slow, arguments: [false, true])
    func `a task backfills only where its inputs are`(areLocal: Bool) throws {
        let (busy, _) = try keeping(nodes: 2)
        var spec = BusyCluster.task(timeout: 10, on: 0)
        spec.files = TaskFiles(inputs: FileCluster.tree(1))
        if areLocal { busy.cluster.put(FileCluster.tree(1), on: 0) }
        let small = busy.submit(spec)
        busy.run(for: 5)
        #expect(try busy.cluster.status(small, at: 0).attempts.count == (areLocal ? 1 : 0))
    }

    @Test(arguments: ["ana", "ben"])
    func `preemptible tasks use kept room, and give it back at the same priority`(by: String) throws
    {
        let busy = try BusyCluster(1)
        try busy.launch(BusyCluster.task(seconds: 60, by: by))
        let large = busy.submit(BusyCluster.task(cores: 4))
        busy.run(for: 35)
        busy.submit(10) { _ in BusyCluster.task(by: by, isPreemptible: true) }
        busy.run(for: 10)
        #expect(busy.runs.count == 4 && busy.victims.isEmpty)
        #expect(busy.secondsUntilStart(of: large, within: 20) != nil)
        #expect(busy.victims.count == 3)
    }

    @Test(.slow, arguments: [0, 1])
    func `any node says where room is kept, for whom, and for how long`(asked: Int) throws {
        let (busy, large) = try keeping(nodes: 2)
        let small = busy.submit(BusyCluster.task(on: 0))
        busy.run(for: 10)
        let own = try busy.wait(of: large, at: asked)
        #expect(own.kind == .keptRoom && own.reason.hasPrefix("room is kept on node0; "))
        // `timeLeft` is the rest of the running task's timeout plus its grace period.
        #expect((95...100).contains(try #require(own.timeLeft).seconds))
        let behind = try busy.wait(of: small, at: asked)
        #expect(behind.reason == "room is kept on node0 for task \(large), which comes first")
        #expect(behind.timeLeft == own.timeLeft)
        _ = busy.cluster.reply(asked, .cancel(large))
        #expect(busy.secondsUntilStart(of: small, within: 5) != nil)
        busy.run(for: 5)
        let announced = try busy.cluster.node(asked) { node in
            node.membership.members.compactMap { $0.metadata.report?.keptRoom }
        }
        #expect(announced.isEmpty)
    }
}
