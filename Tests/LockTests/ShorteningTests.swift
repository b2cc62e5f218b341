import Model
import TestSupport
import Testing

@testable import Lock
@testable import LockHarness

/// A cluster with fewer than three voters uses long leases; they must be shortened soon after the
/// third voter joins.
@Suite struct ShorteningTests {
    /// Each test case kills a different one of the three nodes, which covers the leader, and
    /// holders of claims granted before the third node joined.
    @Test(arguments: [1, 2, 3])
    func `a node that dies five seconds after the third has joined is expired in one short lease`(
        victim: Int
    ) throws {
        let bench = LockBench(seed: 58, configuration: LockConfiguration(profile: .lan))
        bench.bootstrap(2)
        if victim < 3 { bench.acquire(victim, [1]) }
        bench.add(3)
        bench.run(for: .seconds(2))
        bench.acquire(victim, [1])
        bench.run(for: .seconds(3))
        let session = try #require(bench.machines[victim]?.session)
        let witness = try #require(bench.machines[victim % 3 + 1])
        bench.crash(victim)
        bench.run(for: .seconds(10))
        let announced = try #require(
            witness.node?.leaseLeft(of: LockBench.id(victim), at: witness.local(bench.now)))
        let due = bench.now + announced.nanoseconds
        #expect(bench.run(atMost: .seconds(15)) { bench.record.gone[session] != nil })
        #expect(abs(bench.now - due) < 500_000_000)
        #expect(bench.record.violations == [] && bench.record.lapses == 0)
    }

    /// Runs a cluster that grows under random faults, with a frozen guard for half of the seeds.
    static func grow(seed: UInt64, mutation: LockMutation? = nil) -> LockBench {
        var configuration = LockConfiguration(profile: .local)
        configuration.leaseLengthWithFewVoters = .seconds(60)
        configuration.mutation = mutation
        let bench = LockBench(seed: seed, configuration: configuration)
        bench.bootstrap(2, settle: .seconds(2))
        let victim = 1 + Int(seed % 2)
        bench.machines[victim]?.isGuardFrozen = seed % 4 < 2
        (bench.loss, bench.doubling, bench.lateness) = (0.1, 0.1, 0.1)
        for step in 0..<100 where bench.record.violations.isEmpty {
            if step == 10 || step == 30 {
                let drift = (bench.random.fraction() * 2 - 1) * LockConfiguration.driftMax * 0.99
                bench.add(bench.machines.count + 1, drift: drift)
            }
            bench.run(for: bench.random.duration(upTo: .milliseconds(300)))
            LockRandomTests.disturb(bench)
        }
        // Crash one node, to check that its session does not expire before its last lease ends.
        bench.heal()
        for number in 1...4 { bench.start(number) }
        bench.run(for: .seconds(3))
        bench.crash(victim)
        bench.run(for: .seconds(8))
        return bench
    }

    @Test(.slow) func `no random schedule expires a lease that its holder or guard still trusts`() {
        let benches = (Array(0..<12) + [88, 132]).map { Self.grow(seed: $0) }
        #expect(benches.flatMap(\.record.violations) == [])
        #expect(benches.count { $0.record.shortenings > 0 } >= 6)
        // About one seed in a hundred shows this bug. Try many, since code changes shift which ones
        // do.
        let isCaught = (88..<600).contains {
            !Self.grow(seed: $0, mutation: .confirmsBeforeGuard).record.violations.isEmpty
        }
        #expect(isCaught)
    }
}
