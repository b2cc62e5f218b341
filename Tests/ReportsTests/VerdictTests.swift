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

/// The reasons reported for a task that does not run, or whose node is gone.
@Suite struct VerdictTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 21))

    private func submit(_ spec: TaskSpec, to node: Int, of pair: inout JoiningPair) {
        let request = NodeRequest.submit(spec, id: VerdictTests.task, ack: .copies(1))
        pair.tell(node, .request(RequestID(50), request))
    }

    /// Each node's reason for not claiming the task, keyed by node name.
    private func verdicts(of node: Int, in pair: JoiningPair) -> [String: String] {
        let verdicts = pair.nodes[node].why(VerdictTests.task, at: pair.now)
        return Dictionary(uniqueKeysWithValues: verdicts.map { ($0.name, $0.reason) })
    }

    // MARK: Lost holders

    struct Loss: Sendable, CustomTestStringConvertible {
        var restart = RestartPolicy.onNodeLoss
        var onPartition = PartitionPolicy.rerun
        var state: TaskState
        /// What the task is reported to wait for, once the lock has recovered automatically.
        var waitsFor: String?
        var testDescription: String { "\(restart) \(onPartition)" }
    }

    /// The task is constrained to the node that dies, so no other node can take it.
    @Test(
        .slow,
        arguments: [
            Loss(
                onPartition: .wait, state: .running,
                waitsFor: "its node node1 is dead; the task waits for it, or for "
                    + "'client nodes forget node1'"),
            Loss(
                state: .running, waitsFor: "its node node1 is dead; the task waits for another node"
            ),
            Loss(restart: .never, state: .lost),
        ])
    func `a task whose node is dead says what it waits for`(row: Loss) throws {
        var pair = try JoiningPair.working { index, configuration in
            configuration.profile = .local
            if index == 1 { configuration.labels = ["at=there"] }
        }
        var spec = TaskSpec(command: ["sleep", "1000"])
        spec.constraints = ["at=there"]
        spec.restart = row.restart
        spec.onPartition = row.onPartition
        submit(spec, to: 0, of: &pair)
        pair.run(for: .seconds(10))
        let before = try #require(pair.nodes[0].task(VerdictTests.task))
        #expect(before.state == .running && before.nodeName == "node1")
        #expect(before.waitsFor == nil)
        #expect(verdicts(of: 0, in: pair)["node1"] == "the node has the task")
        pair.lose(1)
        pair.run(for: .seconds(60))
        let after = try #require(pair.nodes[0].task(VerdictTests.task))
        #expect(after.state == row.state)
        #expect(after.waitsFor == row.waitsFor)
        let verdict = row.waitsFor ?? "the task has ended (lost)"
        #expect(verdicts(of: 0, in: pair)["node1"] == verdict)
    }

    // MARK: Disk, memory and quorum

    @Test func `a node reports its own full disk, and its peers' memory pressure`() throws {
        var pair = try JoiningPair.working()
        // Use lack of memory to keep the task queued, since a full disk would refuse the
        // submission.
        var pressure = MachinePressure(memoryAvailableBytes: 0, isDiskFull: false)
        for index in 0...1 { pair.tell(index, .pressure(pressure)) }
        for index in 0...1 { pair.tell(index, .housekeeping) }
        submit(TaskSpec(command: ["true"]), to: 0, of: &pair)
        pressure.isDiskFull = true
        pair.tell(0, .pressure(pressure))
        pair.tell(0, .housekeeping)
        pair.run(for: .seconds(2))
        #expect(
            verdicts(of: 0, in: pair)
                == [
                    "node0":
                        "the node can't write to its data directory: the disk is full or failing",
                    "node1":
                        "the node has no room: other programs have used up the machine's memory",
                ])
    }

    @Test(.slow, arguments: [[], ["at=there"]] as [[String]])
    func `a lost quorum is reported before other reasons`(constraints: [String]) throws {
        var pair = try JoiningPair.working { $1.profile = .local }
        pair.lose(0)
        pair.run(for: .seconds(60))
        var spec = TaskSpec(command: ["true"])
        spec.constraints = constraints
        submit(spec, to: 1, of: &pair)
        let lack = constraints.isEmpty ? "" : "; also, the node does not have the label at=there"
        #expect(
            verdicts(of: 1, in: pair)
                == [
                    "node0": "the node is dead",
                    "node1": "waiting for lock quorum (1 of 1 voters unreachable)" + lack,
                ])
    }

    // MARK: Tasks that nobody can run

    struct Wish: Sendable, CustomTestStringConvertible {
        var name: String
        var ask: @Sendable (inout TaskSpec) -> Void
        /// Text that the reported obstacle must contain, or `nil` if there is none.
        var words: String?
        var testDescription: String { name }
    }

    @Test(arguments: [
        Wish(name: "nothing special", ask: { _ in }),
        Wish(
            name: "a label", ask: { $0.constraints = ["at=there"] },
            words: "no node has this label: at=there"),
        Wish(
            name: "too much", ask: { $0.resources.cpuMillis = 100_000 },
            words: "no node has 100 cores (the most is "),
        Wish(
            name: "a volume",
            ask: { $0.volumes = [VolumeMount(source: "/v", target: "/v", isReadOnly: false)] },
            words: "no node allows the volume /v"),
    ])
    func `a task that no node can run is accepted, and the obstacle is reported`(row: Wish) throws {
        var pair = try JoiningPair.working()
        var spec = TaskSpec(command: ["true"])
        row.ask(&spec)
        submit(spec, to: 0, of: &pair)
        let obstacle = pair.nodes[0].waits(at: pair.now).obstacleEverywhere(
            to: VerdictTests.task)?.reason
        #expect((obstacle == nil) == (row.words == nil))
        if let words = row.words { #expect(obstacle?.contains(words) == true) }
    }
}
