import Gossip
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

/// When one node has a problem, every node reports it in the same way.
@Suite struct NodeTroubleTests {
    struct Row: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let code: ClusterHealth.Finding.Code
        var accepting = 2
        /// Causes the problem on node 2.
        let begin: @Sendable (FileCluster) -> Void
        var end: @Sendable (FileCluster) -> Void = { _ in }
    }

    private static let failure = CapacityEvent.creationFailed(FileCluster.task(1), "no runtime")

    private static let rows = [
        Row(testDescription: "a full disk", code: .diskFailing) { $0.report(for: 2, full: [2]) },
        Row(testDescription: "no memory", code: .memoryLow) {
            $0.report(for: 2, withoutMemory: [2])
        },
        Row(testDescription: "a broken runtime", code: .runtimeFailing) {
            $0.schedule(failure, on: 2)
            $0.report(for: 2)
        } end: {
            $0.schedule(.containerCreated, on: 2)
        },
        Row(testDescription: "no task since", code: .runtimeUnproven, accepting: 3) {
            $0.schedule(failure, on: 2)
            $0.report(for: Int(TroubleWatch.recentSpan.seconds) + 4)
        } end: {
            $0.schedule(.containerCreated, on: 2)
        },
        Row(testDescription: "a full store", code: .blobStoreFull, accepting: 3) {
            $0.tell(2, .blobs(.usage(usedBytes: 101, budgetBytes: 100)))
            $0.report(for: 2)
        } end: {
            $0.tell(2, .blobs(.usage(usedBytes: 1, budgetBytes: 100)))
        },
        Row(testDescription: "a duplicate", code: .duplicateKey, accepting: 3) { cluster in
            let address = PeerAddress(ip: [127, 0, 0, 9], port: 7_946)
            cluster.drive(2) {
                $0.act(at: cluster.now, emit: $1) { $0.apply(.duplicateRefused(at: address)) }
            }
            cluster.report(for: 2)
        } end: {
            $0.run(for: TroubleWatch.recentSpan)
        },
    ]

    @Test(arguments: rows)
    func `all nodes report one node's trouble, until it ends`(row: Row) throws {
        let cluster = try FileCluster(3)
        row.begin(cluster)
        var answers: Set<[String?]> = []
        for index in 0..<3 {
            let health = try cluster.health(at: index)
            #expect(health.findings.map(\.code) == [row.code])
            #expect(health.findings.map(\.nodes) == [["node2"]])
            #expect(health.findings.map(\.isPeersOwn) == [index != 2])
            #expect(health.acceptingCount == row.accepting && health.canStartWork)
            let nodes = try cluster.node(index) { $0.nodes(at: cluster.now) }
            #expect(nodes.count(where: \.isEligible) == row.accepting)
            answers.insert(health.findings.flatMap { [$0.message, $0.remedy] })
        }
        #expect(answers.count == 1)
        row.end(cluster)
        cluster.report(for: 8)
        for index in 0..<3 { #expect(try cluster.health(at: index).findings == []) }
    }

    @Test func `peers learn of a node that gets no lease`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.loses = { _, receiver, packet in receiver == 2 && packet.hasPrefix("lock") }
        cluster.report(for: 24)
        let health = try cluster.health()
        #expect(health.findings.map(\.code) == [.noLease] && health.findings[0].nodes == ["node2"])
        #expect(health.summary == "Work can start on 2 of 3 nodes.")
    }

    /// The node lacks a lease for 100 s, has one for a second, and then lacks it again.
    @Test(arguments: [(63, [0, 100, 101]), (64, [221])])
    func `a large cluster hears only of a lasting problem with the lock`(
        peerCount: Int, announced: [Int]
    ) throws {
        var metadata = try #require(
            try FileCluster(1).node(0) { $0.membership.member($0.id)?.metadata })
        var (watch, times) = (TroubleWatch(), [Int]())
        for second in 0..<300 {
            let actions = watch.announce(
                second == 100 ? [] : [.noLease], missingFiles: [], in: metadata,
                peerCount: peerCount, at: .zero + .seconds(second))
            guard case .gossip(.updateMetadata(let newer)) = actions.first else { continue }
            metadata = newer
            times.append(second)
        }
        #expect(times == announced)
    }

    @Test func `a lost quorum is not announced as each node's own trouble`() throws {
        let cluster = try FileCluster(3)
        for index in 1...2 { cluster.stop(index) }
        cluster.report(for: 40)
        let own = try cluster.node(0) { $0.membership.member($0.id)?.metadata.report?.troubles }
        #expect(own == 0)
    }

    @Test func `when all disks are full, no work can start, and a task says why`() throws {
        let cluster = try FileCluster(3)
        cluster.report(for: 2, withoutMemory: [0, 1, 2])
        cluster.submit(1, FileCluster.plain())
        cluster.report(for: 8, full: [0, 1, 2])
        for index in 0..<3 {
            let health = try cluster.health(at: index)
            #expect(health.findings.map(\.code) == [.noWorkers, .diskFailing])
            let wait = try cluster.node(index) {
                $0.waits(at: cluster.now).wait(of: FileCluster.task(1))
            }
            #expect(wait?.reason.contains("each of node0, node1 and node2 can't write") == true)
        }
    }

    @Test func `a drain keeps the troubles, and a flapping disk is announced rarely`() throws {
        let cluster = try FileCluster(3)
        cluster.report(for: 2, full: [2])
        cluster.drain(2)
        cluster.run(for: .seconds(3))
        #expect(try cluster.health().findings.map(\.code) == [.diskFailing, .drained])
        func incarnation() throws -> UInt64 {
            try cluster.node(1) { $0.membership.member($0.id)?.incarnation ?? 0 }
        }
        let before = try incarnation()
        for step in 0..<40 {
            let pressure = MachinePressure(memoryAvailableBytes: 1 << 30, isDiskFull: step % 2 == 0)
            cluster.tell(1, .pressure(pressure))
            cluster.tell(1, .housekeeping)
            cluster.run(for: TroubleWatch.holdTime / 40)
        }
        #expect(try incarnation() == before + 1)
    }

    @Test func `a node with --no-tasks is named, also while it is drained`() throws {
        let cluster = try FileCluster(3) { $1.takesTasks = $0 != 2 }
        #expect(try cluster.health().findings.map(\.code) == [.noTasks])
        cluster.drain(2)
        cluster.run(for: .seconds(3))
        #expect(try cluster.health().findings.map(\.code) == [.noTasks, .drained])
    }

    @Test func `a node with no room for its report is not called fine`() throws {
        let cluster = try FileCluster(2) { index, configuration in
            guard index == 1 else { return }
            configuration.labels = [String(repeating: "a", count: 250), "b="]
            while configuration.metadata.report != nil { configuration.labels[1] += "b" }
        }
        let nodes = try cluster.node(0) { $0.nodes(at: cluster.now) }.sorted { $0.name < $1.name }
        #expect(nodes.map(\.problems) == [[], nil])
        let health = try cluster.health()
        #expect(health.summary == "Work can start on 2 of 2 nodes (1 of them unconfirmed).")
        #expect(health.findings.map(\.code).contains(.stateUnknown))
    }

    // MARK: Restored backups

    @Test(arguments: [(3, [0]), (3, [0, 1, 2]), (4, [3])])
    func `surviving nodes are advised to recover, never to discard their data`(
        count: Int, restored: [Int]
    ) throws {
        let cluster = try FileCluster(count)
        for index in 0..<count { cluster.stop(index) }
        try cluster.restore(restored)
        let index = restored[0]
        cluster.submit(1, FileCluster.plain(), at: index)
        let health = try cluster.health(at: index)
        let wait = try cluster.node(index) {
            $0.waits(at: cluster.now).wait(of: FileCluster.task(1))
        }
        #expect(health.findings.first?.code == .noQuorum && !health.canStartWork)
        for remedy in [health.findings.first?.remedy, wait?.remedy] {
            #expect(remedy?.contains("daemon recover-lock") == true)
        }
        let advice = health.findings.compactMap(\.remedy).joined()
        #expect(!advice.contains(/leave|empty|evict|join/), "\(advice)")

        for other in restored.dropFirst() { cluster.stop(other) }
        cluster.report(for: 20)
        #expect(cluster.reply(index, .recoverLock)?.refusal == nil)
        cluster.report(for: 20)
        #expect(cluster.hasStarted(1))
        #expect(try cluster.health(at: index).findings.map(\.code) == [.nodeDead])
    }

    @Test func `a node restored into a working cluster is told to rejoin, by every node`() throws {
        let cluster = try FileCluster(3)
        cluster.stop(2)
        try cluster.restore([2])
        for index in 0..<3 {
            let health = try cluster.health(at: index)
            let finding = try #require(health.findings.first)
            #expect(finding.code == .voteLost && finding.nodes == ["node2"])
            #expect(finding.remedy?.contains(/daemon leave.*keep the old directory/) == true)
            #expect(health.quorumMargin == 0 && health.canStartWork)
        }
    }
}

extension FileCluster {
    fileprivate func schedule(_ event: CapacityEvent, on index: Int) {
        drive(index) { node, emit in
            node.act(at: now, emit: emit) { $0.perform([.capacity(event)]) }
        }
    }

    /// Starts nodes from their disks on other machines, as after a restore.
    fileprivate func restore(_ indices: [Int]) throws {
        for index in indices {
            machines[index].identity = MachineID(UInt64(100 + index))
            try start(index)
        }
        report(for: 20)
    }
}
