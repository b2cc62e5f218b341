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

@Suite struct HealthTests {
    struct Row: Sendable, CustomTestStringConvertible {
        let testDescription: String
        var nodes = 3
        /// The codes of the expected findings, with "!" after each one that is a failure.
        let codes: String
        var margin = 1
        var canStartWork = true
        var arrange: @Sendable (FileCluster) throws -> Void = { _ in }
    }

    private static func stop(_ nodes: Int..., in cluster: FileCluster) {
        nodes.forEach(cluster.stop)
        cluster.run(for: .seconds(10))
    }

    private static func holdTask(in cluster: FileCluster) throws {
        var spec = FileCluster.plain(on: 2)
        spec.onPartition = .wait
        _ = try cluster.launch(spec, as: FileCluster.task(1))
        stop(2, in: cluster)
    }

    private static func skew(_ index: Int, in cluster: FileCluster) {
        cluster.add(FileCluster.scheduled("0 0 1 1 *"))
        cluster.jump(to: 60, on: [index], wait: 20)
    }

    private static let rows = [
        Row(testDescription: "three nodes", codes: ""),
        Row(testDescription: "one node", nodes: 1, codes: "few_nodes", margin: 0),
        Row(testDescription: "two nodes", nodes: 2, codes: "few_nodes", margin: 0),
        Row(testDescription: "a new voter", nodes: 2, codes: "voters_pending", margin: 0) {
            $0.loses = { _, receiver, packet in receiver == 2 && packet.hasPrefix("lock") }
            try $0.add()
            $0.run(for: .seconds(1))
        },
        Row(testDescription: "an older node", nodes: 2, codes: "mixed_versions") {
            try $0.add(version: "0.8.0")
            $0.run(for: .seconds(8))
        },
        Row(testDescription: "a dead voter", codes: "node_dead!", margin: 0) { stop(2, in: $0) },
        Row(
            testDescription: "a minority", codes: "no_quorum! node_dead!", margin: -1,
            canStartWork: false
        ) { stop(1, 2, in: $0) },
        Row(
            testDescription: "recovery", codes: "recovering! node_dead!", margin: 0,
            canStartWork: false
        ) {
            stop(1, 2, in: $0)
            _ = $0.reply(0, .recoverLock)
            $0.run(for: .seconds(1))
        },
        Row(testDescription: "a held task", codes: "node_dead! tasks_held!", margin: 0) {
            try holdTask(in: $0)
        },
        Row(testDescription: "maintenance", codes: "maintenance", margin: 0) {
            $0.drain(2)
            $0.run(for: .seconds(3))
            stop(2, in: $0)
        },
        Row(testDescription: "died while draining", codes: "node_dead!", margin: 0) {
            _ = try $0.launch(FileCluster.plain(on: 2), as: FileCluster.task(1))
            $0.drain(2)
            $0.run(for: .seconds(3))
            stop(2, in: $0)
        },
        Row(testDescription: "all drained", codes: "no_workers! drained", canStartWork: false) {
            for index in 0..<3 { $0.drain(index) }
            $0.run(for: .seconds(5))
        },
        Row(testDescription: "a full disk", codes: "disk_failing!", margin: 0) {
            $0.tell(0, .pressure(MachinePressure(memoryAvailableBytes: 1 << 30, isDiskFull: true)))
            $0.tell(0, .housekeeping)
        },
        Row(testDescription: "a full store", codes: "blob_store_full!") {
            $0.tell(0, .blobs(.usage(usedBytes: 101, budgetBytes: 100)))
        },
        Row(testDescription: "its own clock", codes: "clock_skew!") { skew(0, in: $0) },
        Row(testDescription: "another clock", codes: "clock_skew!") { skew(2, in: $0) },
    ]

    @Test(arguments: rows)
    func `the report is true, and each failure has a remedy`(row: Row) throws {
        let cluster = try FileCluster(row.nodes, isReadable: true)
        try row.arrange(cluster)
        let health = try cluster.health()
        let codes = health.findings.map { $0.code.rawValue + ($0.isFailure ? "!" : "") }
        #expect(codes.joined(separator: " ") == row.codes)
        #expect(health.quorumMargin == row.margin && health.canStartWork == row.canStartWork)
        #expect(health.findings.allSatisfy { !$0.isFailure || $0.remedy != nil })
    }

    @Test func `a node whose lease is not renewed says so`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { _, receiver, packet in receiver == 2 && packet.hasPrefix("lock") }
        cluster.run(for: .seconds(10))
        #expect(try cluster.health(at: 2).findings.map(\.code) == [.noLease])
    }

    @Test func `a lock that renews leases but grants nothing is a failure`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { sender, _, packet in sender == 2 && packet.hasPrefix("lock request") }
        cluster.submit(1, FileCluster.plain(on: 2))
        cluster.run(for: .seconds(8))
        let health = try cluster.health(at: 2)
        #expect(health.findings.map(\.code) == [.lockStalled] && !health.canStartWork)
    }

    @Test func `a write that hangs for longer than a lease is a failure`() throws {
        var rig = try NodeRig()
        rig.run(for: .seconds(2))
        func failures() -> [ClusterHealth.Finding.Code] {
            rig.node.health(at: rig.now).findings.filter(\.isFailure).map(\.code)
        }
        rig.spaceAwaited = .raftLog
        _ = rig.ask(.submit(TaskSpec(command: ["true"]), id: FileCluster.task(1), ack: .copies(1)))
        for _ in 0..<200 where !rig.node.dispatcher.scheduler.stealer.isAsking {
            rig.run(for: .milliseconds(50))
        }
        try #require(rig.node.dispatcher.scheduler.stealer.isAsking)
        rig.step(.housekeeping)
        var seen = [failures()]
        rig.run(for: rig.node.configuration.lock.leaseLength + .seconds(1))
        seen.append(failures())
        rig.finishWrites()
        rig.run(for: .seconds(2))
        #expect(seen + [failures()] == [[], [.lockStalled, .noWorkers, .diskFailing], []])
    }

    @Test func `a node without a quorum is not ready, except just after its start`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        func isReady() throws -> Bool {
            try cluster.node(0) { $0.unreadiness(at: cluster.now) == nil }
        }
        var seen = [try isReady()]
        Self.stop(1, 2, in: cluster)
        seen.append(try isReady())
        try cluster.start(0)
        for _ in 0..<2 {
            cluster.run(for: Node.startGrace * 0.6)
            seen.append(try isReady())
        }
        #expect(seen == [true, false, true, false])
    }
}
