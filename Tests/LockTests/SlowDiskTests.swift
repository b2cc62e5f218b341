import Model
import Testing

@testable import Lock
@testable import LockHarness

/// Leases while tasks keep the voters' disks busy.
@Suite struct SlowDiskTests {
    @Test(arguments: [1, 3, 7])
    func `leases outlast syncs that are longer than a lease, and claims wait`(count: Int) throws {
        let bench = LockBench(seed: 9)
        bench.bootstrap(count)
        bench.acquire(1, [1])
        bench.run(for: .seconds(1))
        let leader = try #require(bench.machines.values.first { $0.node?.isLeader == true })
        let holder = try #require(bench.machines[1])
        let usual = bench.syncTime
        bench.syncTime = .seconds(12)
        bench.acquire(1, [2])
        bench.run(for: .seconds(11))
        #expect(Array(holder.running.keys) == [LockBench.task(1)])
        #expect(leader.node?.isLeader == true)
        bench.syncTime = usual
        #expect(bench.run(atMost: .seconds(300)) { holder.running.count == 2 })
        #expect(bench.record.lapses == 0)
        #expect(bench.record.violations.isEmpty)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `voters whose syncs take a second elect a new leader`(seed: UInt64) throws {
        let bench = LockBench(seed: seed, configuration: LockConfiguration(profile: .lan))
        bench.bootstrap(3, settle: .seconds(20))
        let leader = try #require(bench.machines.values.first { $0.node?.isLeader == true })
        bench.syncTime = .seconds(1)
        bench.crash(leader.number)
        let other = leader.number % 3 + 1
        for _ in 0..<60 where bench.record.grants == 0 {
            bench.acquire(other, [1])
            bench.run(for: .seconds(1))
        }
        #expect(bench.record.grants == 1)
        #expect(bench.record.violations.isEmpty)
    }
}
