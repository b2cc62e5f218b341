import Model
import Testing

@testable import Cluster
@testable import ClusterHarness
@testable import Scheduling

/// Tests how nodes with 1 GiB of memory fill up with tasks that request no resources.
@Suite struct SlowStartTests {
    private func cluster(of count: Int = 1, cores: UInt32 = 2) throws -> FileCluster {
        try FileCluster(count) {
            $1.capacity = Resources(cpuMillis: cores * 1_000, memoryBytes: 1 << 30)
            $1.policy = .proportional()
        }
    }

    private func plain(members: UInt32? = nil) -> TaskSpec {
        var spec = FileCluster.plain()
        spec.unnamedLimits = .all
        spec.array = members.map { ArraySpec(indices: MemberIndices(1...$0)) }
        return spec
    }

    /// Simulates one measurement interval, and returns the number of tasks started so far.
    private func tick(_ cluster: FileCluster, cpu: UInt32 = 0, mebibytes: UInt64? = 1) -> Int {
        cluster.run(for: .seconds(2))
        let running = cluster.starts.map(\.id)
        cluster.tell(0, .housekeeping)
        if let mebibytes {
            let use = Resources(cpuMillis: cpu, memoryBytes: mebibytes << 20)
            cluster.tell(
                0, .containersMeasured(running.map { MeasuredUse(container: $0, resources: use) }))
        }
        return running.count
    }

    @Test(arguments: [true, false])
    func `sleeping tasks fill a node in three steps`(isArray: Bool) throws {
        let cluster = try cluster()
        for number in 1...(isArray ? 1 : 16) as ClosedRange<UInt64> {
            cluster.submit(number, plain(members: isArray ? 16 : nil))
        }
        #expect((0..<3).map { _ in tick(cluster) } == [2, 8, 16])
    }

    @Test func `busy tasks get a core each`() throws {
        let cluster = try cluster()
        cluster.submit(1, plain(members: 12))
        #expect((0..<5).allSatisfy { _ in tick(cluster, cpu: 990) == 2 })
    }

    @Test func `members count at the first ones' grown size, and smaller tasks pass them`() throws {
        let cluster = try cluster()
        cluster.submit(1, plain(members: 12))
        let counts = [50, 100, 150, 150, 150, 150, 150].map { tick(cluster, mebibytes: $0) }
        #expect(counts == [2, 2, 2, 2, 6, 6, 6])
        cluster.submit(2, plain())
        #expect(tick(cluster, mebibytes: 150) == 7 && cluster.hasStarted(2))
    }

    @Test func `a node that measures nothing still fills up`() throws {
        let cluster = try cluster()
        cluster.submit(1, plain(members: 6))
        #expect((0..<12).map { _ in tick(cluster, mebibytes: nil) }.last == 6)
    }

    @Test func `short members ramp the node up without a measurement`() throws {
        let cluster = try cluster()
        cluster.submit(1, plain(members: 100))
        for index in 0..<8 {
            cluster.run(for: .seconds(1)) { cluster.starts.count > index }
            try #require(cluster.starts.count > index)
            cluster.tell(0, .container(cluster.starts[index].id, .exited(ExitStatus(code: 0))))
        }
        #expect(tick(cluster) == 8 + 16)
    }

    @Test func `head jobs and tasks with an explicit resource bypass slow start`() throws {
        let cluster = try cluster()
        var (head, named) = (plain(), plain())
        head.options.hasClient = true
        named.unnamedLimits.remove(.memory)
        for (number, spec) in zip(1..., [head, head, plain(), plain(), named, named]) {
            cluster.submit(UInt64(number), spec)
        }
        #expect(tick(cluster) == 6)
    }

    @Test func `members that wait for their containers hold back only their own array`() throws {
        var rig = try NodeRig()
        _ = rig.ask(.submit(plain(members: 12), id: FileCluster.task(1), ack: .copies(1)))
        for _ in 0..<10 {
            rig.run(for: .seconds(2))
            rig.step(.housekeeping)
        }
        #expect(Set(rig.commands.map(\.id)).count == 4)
        #expect(rig.submit(plain(), id: FileCluster.task(2)) != nil)
    }

    @Test(arguments: [2, 64] as [UInt32], 0..<8 as Range<UInt64>)
    func `three jobs go to three idle nodes`(cores: UInt32, round: UInt64) throws {
        let cluster = try cluster(of: 3, cores: cores)
        cluster.run(for: .seconds(5))
        for number in 1...3 as ClosedRange<UInt64> { cluster.submit(round * 3 + number, plain()) }
        cluster.run(for: .seconds(1))
        #expect(cluster.starts.map(\.node).sorted() == [0, 1, 2])
    }
}
