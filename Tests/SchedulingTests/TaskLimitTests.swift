import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Execution
@testable import Messaging
@testable import Scheduling
@testable import Table

/// Tests of the limits that apply to each task alone: its time, and its memory.
@Suite struct TaskLimitTests {
    private static func task(hours: Int? = nil, by name: String = "alice") -> TaskSpec {
        var spec = FileCluster.plain()
        (spec.submitter, spec.timeout) = (name, hours.map { .seconds($0 * 3_600) })
        spec.resources = Resources(cpuMillis: 100, memoryBytes: 64 << 20)
        return spec
    }

    private func hours(_ number: UInt64, in cluster: FileCluster) throws -> Double? {
        try cluster.specs(of: FileCluster.task(number))[0].timeLimit.map { $0.seconds / 3_600 }
    }

    @Test func `a task gets the default or else the cap, and is refused above the cap`() throws {
        let cluster = try FileCluster(1)
        cluster.submit(1, Self.task())
        cluster.limit([.timeout: .atMost(10_800)], of: nil)
        cluster.submit(2, Self.task())
        cluster.limit([.defaultTimeout: .atMost(3_600)], of: nil)
        cluster.submit(3, Self.task())
        cluster.submit(4, Self.task(hours: 3))
        #expect(cluster.submit(5, Self.task(hours: 4))?.refusal?.message.contains("3h") == true)
        cluster.limit([.timeout: .unlimited], of: "bob")
        cluster.submit(6, Self.task(hours: 4, by: "bob"))
        #expect(try [1, 2, 3, 4, 6].map { try hours($0, in: cluster) } == [nil, 3, 1, 3, 4])
    }

    @Test func `lowering the cap stops no task, and a repeated submission is the same task`() throws
    {
        let cluster = try FileCluster(1)
        cluster.limit([.timeout: .atMost(3_600)])
        let attempt = try cluster.launch(Self.task(), as: FileCluster.task(1))
        cluster.limit([.timeout: .atMost(5), .defaultTimeout: .atMost(2)])
        #expect(cluster.submit(1, Self.task())?.refusal == nil)
        #expect(cluster.timeout(of: attempt, since: cluster.now, within: 30) == nil)
    }

    @Test func `only an admin's update gives more time than the cap`() throws {
        let (cluster, task) = (try FileCluster(1), FileCluster.task(1))
        cluster.limit([.timeout: .atMost(7_200)])
        _ = try cluster.launch(Self.task(hours: 1), as: task)
        for limit in [Duration.seconds(3 * 3_600), .zero] {
            #expect(throws: Refusal.self) { try cluster.update(task) { $0.timeLimit = limit } }
        }
        try cluster.update(task) { $0.timeLimit = .seconds(2 * 3_600) }
        try cluster.update(task) { ($0.timeLimit, $0.takesKeptRoom) = (.seconds(9 * 3_600), true) }
        #expect(try hours(1, in: cluster) == 9)
    }

    @Test func `the run of an older schedule is capped like a new task`() throws {
        let cluster = try FileCluster(1)
        var spec = FileCluster.scheduled()
        spec.submitter = "alice"
        cluster.add(spec)
        cluster.limit([.timeout: .atMost(20)])
        cluster.jump(to: 1, wait: 3)
        let attempt = try #require(cluster.starts.first)
        #expect((15...20).contains(try #require(cluster.timeout(of: attempt, since: cluster.now))))
    }

    @Test func `only a task without a memory limit is capped, at its own submitter's`() throws {
        let cluster = try FileCluster(1)
        cluster.limit([.memory: .atMost(500 << 20)])
        var specs = [Self.task(), Self.task(by: "bob"), Self.task()]
        (specs[0].unnamedLimits, specs[1].unnamedLimits) = (.all, .all)
        let caps = try specs.enumerated().map { number, spec in
            let id = try cluster.launch(spec, as: FileCluster.task(UInt64(number + 1))).id
            try cluster.finish(id.task)
            return cluster.createdSpec(of: id.task)?.memoryCapBytes
        }
        #expect(caps == [500 << 20, nil, nil])
    }
}
