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

/// Signals to a task on another node: the client learns whether they were delivered.
@Suite struct SignalTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))

    /// Two nodes that both know of a task running on the bootstrap node.
    private func running() throws -> (pair: JoiningPair, container: ContainerID) {
        var pair = try JoiningPair.working { if $0 == 0 { $1.labels = ["at=first"] } }
        var spec = TaskSpec(command: ["sleep", "1000"])
        spec.constraints = ["at=first"]
        pair.tell(0, .request(RequestID(3), .submit(spec, id: Self.task, ack: .copies(1))))
        for _ in 0..<100 where pair.nodes[1].task(Self.task)?.state != .running {
            pair.run(for: .milliseconds(100))
        }
        let row = try #require(pair.nodes[1].table.record(Self.task)?.latestAttempt)
        try #require(row.node == pair.nodes[0].id && row.phase == .running)
        return (pair, ContainerID(task: Self.task, token: row.token))
    }

    private func refusal(_ pair: JoiningPair) -> Refusal? {
        if case .refused(let refusal)? = pair.answer { refusal } else { nil }
    }

    @Test func `a signal counts as sent once the task's node has it`() throws {
        var (pair, _) = try running()
        pair.ask(.signal(Self.task, 15))
        #expect(pair.signals == [15])
        guard case .accepted? = pair.answer else {
            Issue.record("the node has answered")
            return
        }
    }

    @Test func `an unanswered signal is refused after its timeout`() throws {
        var (pair, _) = try running()
        pair.lose(0)
        pair.ask(.signal(Self.task, 15))
        #expect(pair.answer == nil)
        pair.run(for: .seconds(4))
        #expect(refusal(pair)?.code == .conflict)
        #expect(refusal(pair)?.message.contains("node0, which does not answer") == true)
        #expect(pair.nodes[1].executor.queries.count == 0)
    }

    @Test func `a signal for a program that has ended is refused`() throws {
        var (pair, container) = try running()
        pair.lose(1)
        pair.tell(0, .container(container, .exited(ExitStatus(code: 0))))
        pair.find(1)
        #expect(pair.nodes[1].task(Self.task)?.state == .running, "it has not heard")
        pair.ask(.signal(Self.task, 15))
        #expect(pair.signals.isEmpty)
        #expect(refusal(pair)?.message.contains("is not running any more") == true)
    }
}
