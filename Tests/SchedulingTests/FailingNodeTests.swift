import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Reports
@testable import Scheduling
@testable import Table

/// Tests of single tasks that fail at once on the first of two nodes, each with room for one.
@Suite struct FailingNodeTests {
    private final class Loop {
        let cluster: FileCluster
        private var ended: Set<ContainerID> = []
        private var count: UInt64 = 0

        init() throws { cluster = try FileCluster(2) }

        @discardableResult
        func submit(
            _ times: Int, _ command: [String] = ["python", "train.py"], by name: String = "ana",
            _ change: (inout TaskSpec) -> Void = { _ in }
        ) -> UInt64 {
            var spec = TaskSpec(command: command)
            (spec.submitter, spec.resources.cpuMillis) = (name, 1_000)
            change(&spec)
            for _ in 0..<times {
                count += 1
                cluster.submit(count, spec)
            }
            return count
        }

        /// For `seconds`, ends each task that starts on these nodes; returns how many that were.
        @discardableResult
        func end(on nodes: [Int], code: Int32 = 1, seconds: Int) -> Int {
            let before = ended.count
            for _ in 0..<seconds {
                for (node, id) in cluster.starts where nodes.contains(node) {
                    if ended.insert(id).inserted { cluster.end((node, id), code: code) }
                }
                cluster.pass(1)
            }
            return ended.count - before
        }
    }

    private let streak = QuickFailures.streakMin...QuickFailures.streakMin + 1

    @Test func `a node backs off from a program that works elsewhere, and health names it`() throws
    {
        let loop = try Loop()
        loop.submit(12)
        #expect(streak.contains(loop.end(on: [0], seconds: 25)))
        let finding = try loop.cluster.health(at: 1).findings.first { $0.code == .tasksFailing }
        #expect(finding?.message.contains("node0 keeps failing tasks") == true)
        // The node is trusted again once a task has worked there.
        loop.end(on: [0], code: 0, seconds: 70)
        #expect(try loop.cluster.health(at: 1).isHealthy)
    }

    @Test func `a program that has worked elsewhere waits while that node is full`() throws {
        let loop = try Loop()
        loop.submit(12)
        try #require(streak.contains(loop.end(on: [0], seconds: 15)))
        loop.submit(1, ["serve"], by: "ben") { ($0.priority, $0.constraints) = (1, ["node=1"]) }
        #expect(loop.end(on: [1], code: 0, seconds: 1) == 1)
        #expect(loop.end(on: [0], seconds: 25) == 0)
    }

    @Test func `one person's failures take no node from others, or from their other scripts`()
        throws
    {
        let loop = try Loop()
        loop.submit(12)
        try #require(streak.contains(loop.end(on: [0], seconds: 15)))
        let others = [loop.submit(1, by: "ben"), loop.submit(1, ["python", "plot.py"])]
        #expect(loop.end(on: [0], code: 0, seconds: 10) == 2)
        #expect(others.allSatisfy { loop.cluster.state($0) == .complete })
    }

    @Test func `a script that fails everywhere is not slowed down, and blames no node`() throws {
        let loop = try Loop()
        loop.submit(20)
        #expect(loop.end(on: [0, 1], seconds: 30) == 20)
        #expect(try loop.cluster.health().isHealthy)
    }

    @Test func `tasks that only one node may run are not held back there`() throws {
        let loop = try Loop()
        loop.submit(1) { $0.constraints = ["node=1"] }
        loop.submit(8) { $0.constraints = ["node=0"] }
        #expect(loop.end(on: [0], seconds: 25) == 8)
    }

    @Test(arguments: [0, 1])
    func `a restart goes to the other node`(bad: Int) throws {
        let loop = try Loop()
        let blocker = try loop.cluster.block(1 - bad, with: 99)
        loop.submit(1) { $0.restart = .onFailure(restartsMax: 2) }
        loop.cluster.pass(5)
        loop.cluster.end(blocker)
        #expect(loop.end(on: [bad], seconds: 20) == 1)
        #expect(loop.cluster.starts.contains { $0 == (1 - bad, $0.id) && $0.id != blocker.id })
    }
}
