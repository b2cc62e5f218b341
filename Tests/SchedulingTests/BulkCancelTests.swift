import Model
import NodeInspection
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

/// Canceling every task that matches a filter.
@Suite struct BulkCancelTests {
    private let sweep = NodeRequest.cancelMatching(TaskFilter(labels: ["run=1"]))

    private func labeled(_ spec: TaskSpec, _ label: String = "run=1") -> TaskSpec {
        var spec = spec
        spec.labels = [label]
        return spec
    }

    private func canceled(_ reply: NodeReply?) -> [TaskID]? {
        if case .canceled(let tasks)? = reply { tasks } else { nil }
    }

    /// Makes every program that was told to stop exit.
    private func obeyStops(in cluster: FileCluster) {
        for (node, id) in cluster.starts where cluster[node].wasTold(id, .noteEnd(.canceled)) {
            cluster.tell(node, .container(id, .exited(ExitStatus(code: 143))))
            cluster.store(AttemptOutputs(), of: id, on: node)
        }
    }

    @Test func `all matching tasks are flagged on disk, and closed in full batches`() throws {
        let cluster = try FileCluster(1)
        cluster.insert(1...2_500, at: 0) {
            labeled(FileCluster.plain(), $0 == 20 ? "run=2" : "run=1")
        }
        var array = FileCluster.array(1_000_000, on: 0)
        array.array?.parallelMax = 4
        cluster.submit(2_501, labeled(array))
        cluster.run(for: .seconds(5))
        try cluster.finish(FileCluster.task(1))
        cluster.run(for: .seconds(5))
        let (entries, started) = (try cluster.node(0) { $0.lockAppliedIndex }, cluster.starts.count)
        let request = cluster.ask(0, sweep)
        // The node cancels one page of tasks per event. A task submitted after the request is not
        // canceled.
        #expect(cluster.state(12) == .canceled && cluster.state(2_500) == .queued)
        cluster.insert(3_000...3_000, at: 0) { _ in labeled(FileCluster.plain()) }
        obeyStops(in: cluster)
        cluster.run(for: .milliseconds(100)) { cluster.state(2_500) == .canceled }
        #expect(try cluster.node(0) { $0.lockAppliedIndex } - entries < 2_500 / 64 + 25)
        cluster.run(for: .seconds(1)) { cluster.replies[request] != nil }
        let meant = (2...2_501).filter { $0 != 20 }.map(FileCluster.task)
        #expect(canceled(cluster.replies[request]) == meant)
        cluster.run(for: .seconds(1))
        #expect(
            cluster.starts.dropFirst(started).map(\.id.task) == [20, 3_000].map(FileCluster.task))
        #expect(try cluster.node(0) { $0.taskCounts[.canceled] } == meant.count)
        #expect(canceled(cluster.reply(0, .cancelMatching(TaskFilter(names: ["none"])))) == [])
        let long = TaskFilter(names: [String(repeating: "a", count: 300)])
        #expect(cluster.reply(0, .cancelMatching(long))?.refusal?.code == .invalid)
    }

    @Test(arguments: [nil, NodeMutation.skipsCancelHold])
    func `a peer that gets the flags late starts nothing`(mutation: NodeMutation?) throws {
        let cluster = try FileCluster(3, mutation: mutation, isReadable: true)
        cluster.insert(1...30, at: 1) { _ in labeled(FileCluster.plain(on: 0)) }
        cluster.run(for: .seconds(5))
        let started = cluster.starts
        // Hide the canceled state from node 0: drop table updates to node 0, and lock messages from
        // node 1.
        cluster.loses = { sender, receiver, packet in
            receiver == 0 && packet.hasPrefix("table") || sender == 1 && packet.hasPrefix("lock")
        }
        #expect(canceled(cluster.reply(1, sweep))?.count == 30)
        for (_, id) in started.prefix(3) { try cluster.finish(id.task) }
        cluster.run(for: .seconds(1))
        #expect((cluster.starts.count == started.count) == (mutation == nil))
        cluster.loses = nil
        cluster.run(for: .seconds(10))
        obeyStops(in: cluster)
        cluster.run(for: .seconds(10))
        #expect((1...30).allSatisfy { cluster.state($0)?.isTerminal == true })
        #expect(
            try cluster.node(0) { $0.dispatcher.gate.holds.count + $0.dispatcher.bulkCancels.count }
                == 0)
    }

    @Test func `a hold ends by itself when its node is lost`() throws {
        let cluster = try FileCluster(3, isReadable: true)
        cluster.insert(1...11, at: 1) { _ in labeled(FileCluster.plain(on: 0)) }
        cluster.run(for: .seconds(5))
        cluster.loses = { sender, _, packet in sender == 1 && !packet.hasPrefix("bulk cancel") }
        _ = cluster.ask(1, sweep)
        cluster.stop(1)
        try cluster.finish(cluster.starts[0].id.task)
        cluster.run(for: CancelHolds.lifetime - .seconds(1))
        #expect(cluster.starts.count == 10)
        cluster.run(for: .seconds(3))
        #expect(cluster.starts.count == 11)
    }

    @Test func `a peer that misses the hold gets the flags of queued tasks first`() throws {
        let cluster = try FileCluster(2, isReadable: true)
        cluster.insert(1...15, at: 0) { _ in labeled(FileCluster.plain(on: 1)) }
        cluster.run(for: .seconds(5))
        cluster.loses = { _, _, packet in packet.hasPrefix("bulk cancel") }
        let request = cluster.ask(0, sweep)
        // The node waits a second for the confirmation, and another for the flags to spread.
        cluster.run(for: .milliseconds(1_500))
        let counts = try cluster.node(1) { $0.taskCounts }
        #expect(counts[.canceled] == 5 && cluster.replies[request] == nil)
        #expect(!cluster[1].commands.contains { $0.command == .noteEnd(.canceled) })
        cluster.run(for: .seconds(1))
        obeyStops(in: cluster)
        cluster.run(for: .seconds(1))
        #expect(canceled(cluster.replies[request])?.count == 15)
        #expect(
            (1...15).allSatisfy { cluster.state($0) == .canceled } && cluster.starts.count == 10)
    }
}
