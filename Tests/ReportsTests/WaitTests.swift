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

/// Whatever a task waits for, all nodes give the same reason in the task's description, its status
/// and its per-node verdicts.
@Suite struct WaitTests {
    struct Row: Sendable, CustomTestStringConvertible {
        var kind: WaitReason.Kind
        var reason: String
        var remedy: String?
        /// An upper bound on the reported seconds left to wait, or `nil` if no time is reported.
        var secondsLeft: Int?
        var state = TaskState.queued
        /// Makes task 1 wait, in a cluster of three nodes.
        var arrange: @Sendable (FileCluster) throws -> Void
        var testDescription: String { reason }
    }

    private static let task = FileCluster.task(1)

    private static let rows = [
        Row(kind: .noQuorum, reason: "2 of 3 voters", remedy: "nodes node1, node2; only if") {
            $0.lose(1, 2)
            $0.submit(1, FileCluster.plain())
        },
        Row(kind: .recovery, reason: "the lock was recovered", secondsLeft: 5) {
            $0.lose(1, 2)
            $0.submit(1, FileCluster.plain())
            _ = $0.reply(0, .recoverLock)
            $0.run(for: .seconds(2))
        },
        Row(
            kind: .lease, reason: "node2 is dead; the task will run", secondsLeft: 5,
            state: .running
        ) {
            cluster in
            _ = try cluster.launch(FileCluster.plain(on: 2), as: task)
            // Let only lock messages through, so that the node keeps renewing its lease while
            // gossip already suspects it.
            cluster.loses = { from, to, packet in
                (from == 2 || to == 2) && !packet.hasPrefix("lock")
            }
            cluster.run(for: .seconds(15))
            cluster.stop(2)
            cluster.run(for: .seconds(1))
        },
        Row(kind: .absentNode, reason: "forget node2", remedy: "switched off", state: .running) {
            var spec = FileCluster.plain(on: 2)
            spec.onPartition = .wait
            _ = try $0.launch(spec, as: task)
            $0.lose(2)
        },
        Row(
            kind: .noEligibleNode, reason: "label: node=2 (only node2, which is dead)",
            remedy: "start node2 or"
        ) {
            _ = try $0.launch(FileCluster.plain(on: 2), as: task)
            $0.lose(2)
        },
        Row(kind: .noEligibleNode, reason: "no node has this label: node=2", remedy: "start a node")
        {
            var spec = FileCluster.plain(on: 2)
            spec.onPartition = .wait
            _ = try $0.launch(spec, as: task)
            let holder = try $0.node(2) { $0.id }
            $0.lose(2)
            _ = $0.reply(0, .evict(holder, isCascading: false))
            $0.lose()
        },
        Row(kind: .drained, reason: "drained or draining (node1)", remedy: "nodes resume node1") {
            _ = $0.reply(0, .drain(try $0.node(1) { $0.id }, .start(reason: "kernel")))
            $0.run(for: .seconds(3))
            $0.submit(1, FileCluster.plain(on: 1))
        },
        Row(kind: .noRoom, reason: "no node has room", remedy: "add a node") {
            var spec = FileCluster.plain(on: 1)
            spec.resources.cpuMillis = 1_000
            _ = try $0.launch(spec, as: FileCluster.task(2))
            $0.submit(1, spec)
        },
        Row(kind: .parents, reason: "to succeed") {
            _ = try $0.launch(FileCluster.plain(), as: FileCluster.task(2))
            $0.submit(
                1,
                FileCluster.plain(after: [
                    Dependency(on: FileCluster.task(2), .success)
                ]))
        },
        Row(kind: .startTime, reason: "waits until", secondsLeft: 90) {
            var spec = FileCluster.plain()
            spec.notBefore = $0.wallTime(of: 0) + .seconds(90)
            $0.submit(1, spec)
        },
        Row(kind: .backoff, reason: "waits for its backoff", secondsLeft: 1) {
            var spec = FileCluster.plain()
            spec.restart = .always
            $0.submit(1, spec)
            try $0.finish(task, code: 1)
        },
        Row(kind: .arrayLimit, reason: "--max-parallel 1", state: .running) {
            var spec = FileCluster.array(3, on: 0)
            spec.array?.parallelMax = 1
            $0.submit(1, spec)
            $0.run(for: .seconds(3))
        },
        Row(
            kind: .userLimit, reason: "alice over the limit of 0.2 cores",
            remedy: "raise the limit",
            secondsLeft: 70
        ) { cluster in
            cluster.limit([.cpus: .atMost(200)])
            var spec = FileCluster.plain()
            (spec.submitter, spec.grace, spec.resources.cpuMillis) = ("alice", .seconds(10), 100)
            for (number, seconds) in [(2, 600), (3, 60)] as [(UInt64, Int)] {
                spec.timeout = .seconds(seconds)
                _ = try cluster.launch(spec, as: FileCluster.task(number))
            }
            cluster.submit(1, spec)
        },
        Row(kind: .userLimitTooLow, reason: "alone is over the limit of 8M", remedy: "ask for less")
        {
            $0.limit([.memory: .atMost(8 << 20)], of: nil)
            $0.submit(1, FileCluster.plain())
        },
        Row(kind: .fetch, reason: "node2 has the task, and is fetching", state: .claimed) {
            $0.put(FileCluster.tree(1), on: 0)
            $0[2].stallsFetches = true
            $0.submit(1, FileCluster.spec(inputs: FileCluster.tree(1), on: 2))
            $0.run(for: .seconds(2))
        },
    ]

    @Test(arguments: rows)
    func `every node gives the same reason, remedy and time left`(row: Row) throws {
        let cluster = try FileCluster(3, isReadable: row.kind == .lease)
        try row.arrange(cluster)
        cluster.run(for: .milliseconds(300))
        var waits: Set<[String?]> = []
        for index in 0..<3 where cluster[index].core != nil {
            let wait = try #require(try cluster.wait(of: Self.task, at: index))
            waits.insert([wait.reason, wait.remedy])
            let status = try cluster.status(Self.task, at: index)
            let verdicts = try cluster.node(index) { $0.why(Self.task, at: cluster.now) }
            let left = wait.timeLeft?.secondsRoundedUp
            let checks = [
                "kind": wait.kind == row.kind, "reason": wait.reason.contains(row.reason),
                "remedy": row.remedy.map { wait.remedy?.contains($0) == true }
                    ?? (wait.remedy == nil),
                "time": row.secondsLeft.map { (1...$0).contains(left ?? 0) } ?? (left == nil),
                "status": status.state == row.state
                    && status.waitsFor ?? wait.reason == wait.reason,
                "why": !verdicts.contains { $0.reason.contains(/any moment|no known obstacle/) },
            ]
            #expect(checks.filter { !$0.value }.keys.sorted() == [], "node \(index): \(wait)")
        }
        #expect(waits.count == 1)
    }

    @Test func `the survivor of two nodes names the lost quorum and the way out`() throws {
        let cluster = try FileCluster(2)
        let (_, container) = try cluster.launch(FileCluster.plain(on: 1), as: Self.task)
        let bootstrapNode = try cluster.node(0) { $0.id }
        cluster.lose(0)
        cluster.tell(1, .container(container, .vanished("the guard stopped")))
        #expect(try cluster.status(Self.task, at: 1).reason == AttemptReason.quorumLost)
        let texts = [
            cluster[1].warnings.first, try cluster.wait(of: Self.task, at: 1)?.remedy,
            cluster.reply(1, .forget(bootstrapNode))?.refusal?.message,
            cluster.reply(1, .evict(bootstrapNode, isCascading: false))?.refusal?.message,
        ]
        #expect(texts.filter { $0?.contains("'daemon recover-lock'") != true } == [])
    }

    @Test func `a task is not queued again while its node may still run it`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        _ = try cluster.launch(FileCluster.plain(on: 2), as: Self.task)
        cluster.loses = { from, to, packet in (from == 2 || to == 2) && !packet.hasPrefix("lock") }
        cluster.lose()
        #expect(
            try cluster.wait(of: Self.task, at: 0)?.kind == .lease && cluster.state(1) == .running)
    }

    @Test func `every node knows that another one was started with --no-tasks`() throws {
        var pair = try JoiningPair.working { index, configuration in
            configuration.takesTasks = index == 0
        }
        var spec = TaskSpec(command: ["true"])
        spec.resources.cpuMillis = 100_000
        pair.tell(0, .request(RequestID(50), .submit(spec, id: Self.task, ack: .copies(2))))
        let reasons = pair.nodes.map {
            $0.why(Self.task, at: pair.now).first { $0.name == "node1" }?.reason
        }
        #expect(Set(reasons) == ["the node runs no tasks: it was started with --no-tasks"])
    }
}

extension FileCluster {
    /// Stops nodes and runs until their leases expire, with periodic housekeeping on the other
    /// nodes as in a daemon.
    fileprivate func lose(_ indices: Int...) {
        for index in indices { stop(index) }
        for _ in 0..<10 {
            run(for: .seconds(2))
            for index in machines.indices { tell(index, .housekeeping) }
        }
    }
}
