import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

/// The lock's own clock, which times the backoff of tasks.
@Suite struct LockClockTests {
    private static let task = LockBench.task(1)

    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    private func clock(of number: Int, in bench: LockBench) throws -> UInt64 {
        let machine = try #require(bench.machines[number])
        return try #require(machine.node?.log.clock(at: machine.local(bench.now)))
    }

    @Test func `the clock keeps the leader's pace, however many entries are in flight`() throws {
        let bench = LockBench(seed: 17)
        bench.delay = .milliseconds(5)
        bench.bootstrap(3)
        let leader = leader(of: bench)
        let before = try (clock: clock(of: leader, in: bench), time: bench.now)
        for step in 0..<100 {
            for number in 1...3 { bench.acquire(number, [3 * step + number]) }
            bench.run(for: .milliseconds(10))
        }
        #expect(bench.record.grants >= 100)
        try #require(bench.machines[leader]?.node?.isLeader == true)
        let passed = try clock(of: leader, in: bench) - before.clock
        #expect(passed == UInt64(bench.now - before.time))
    }

    /// A follower whose estimate of the lock's clock is an hour ahead becomes leader.
    @Test(arguments: [false, true])
    func `no backoff ends early because a new leader's clock estimate was ahead`(
        hasEntriesToApply: Bool
    ) throws {
        let bench = LockBench(seed: 18)
        bench.bootstrap(3)
        let leader = leader(of: bench)
        let next = leader % 3 + 1
        bench.acquire(leader, [1])
        bench.run(for: .seconds(3))
        #expect(bench.machines[leader]?.running[LockClockTests.task] != nil)
        let machine = try #require(bench.machines[next])
        let known = try #require(machine.node?.engine.commitIndex)
        machine.node?.log.resetClock(at: machine.local(bench.now) - .seconds(3_600))
        bench.filter = { wire, message in
            guard case .raft(var raft) = message else { return message }
            switch raft.content {
            case .preVoteRequest where wire.from != next: return nil
            case .append(let index, let term, let entries, let commit, let round, let quiescence)
            where wire.to == next && hasEntriesToApply:
                raft.content = .append(
                    previousIndex: index, previousTerm: term, entries: entries,
                    commit: min(commit, known), round: round, quiescence: quiescence)
                return .raft(raft)
            default: return message
            }
        }
        bench.release(leader, LockClockTests.task, backoff: .seconds(30))
        bench.run(for: .seconds(2))
        #expect((machine.node?.engine.commitIndex == known) == hasEntriesToApply)
        bench.crash(leader)
        let hasFollowed = bench.run(atMost: .seconds(10)) { machine.node?.isLeader == true }
        try #require(hasFollowed)
        bench.filter = nil
        bench.run(for: .seconds(2))
        bench.acquire(next, [1])
        bench.run(for: .seconds(1))
        #expect(machine.running[LockClockTests.task] == nil)
        let isBackingOff = bench.record.denials.contains { denial in
            if case .notBefore(let backoff) = denial { backoff > .seconds(10) } else { false }
        }
        #expect(isBackingOff)
        bench.run(for: .seconds(45))
        bench.acquire(next, [1])
        bench.run(for: .seconds(2))
        #expect(machine.running[LockClockTests.task] != nil)
    }

    /// If the new session ended sooner, `nodes forget` could free the node's tasks while its old
    /// lease is still valid.
    @Test func `a session lasts at least as long as the lease of the session it replaces`() throws {
        let bench = LockBench(seed: 19)
        bench.bootstrap(3)
        let leader = try #require(bench.machines[leader(of: bench)])
        let holder = leader.number % 3 + 1
        let last = try #require(bench.machines[holder]?.session)
        // Simulate a 60 s lease that was granted before the lease length was reduced.
        let until = leader.local(bench.now) + .seconds(60)
        let before = try #require(leader.node?.table)
        leader.node?.leadership?.leases.promise(last, until: until, table: before)
        bench.openSession(holder)
        bench.run(for: .seconds(1))
        let session = try #require(bench.machines[holder]?.session)
        #expect(session != last)
        let node = try #require(leader.node)
        #expect(node.leadership?.leases.expiry(of: session, in: node.table) == until)
    }
}
