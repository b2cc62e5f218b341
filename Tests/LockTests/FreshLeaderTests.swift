import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

/// A newly elected leader that has not applied its whole log yet.
@Suite struct FreshLeaderTests {
    private static let task = LockBench.task(1)

    private func leading(_ bench: LockBench) -> Machine? {
        bench.machines.values.first { $0.node?.isLeader == true }
    }

    /// All voters restart while a holder is cut off, and the new leader's first request comes from
    /// a duplicate of that holder.
    @Test func `replacing a session that the leader has not applied yet frees nothing`()
        throws
    {
        let bench = LockBench(seed: 64)
        bench.bootstrap(4)
        bench.acquire(4, [1])
        bench.run(for: .milliseconds(300))
        let holder = try #require(bench.machines[4])
        let session = try #require(holder.session)
        try #require(holder.running[FreshLeaderTests.task] != nil)
        bench.isolate(4)
        for number in 1...3 { bench.crash(number, survivors: .max) }
        for number in 1...3 { bench.start(number) }
        _ = bench.run(atMost: .seconds(4)) { leading(bench) != nil }
        let leader = try #require(leading(bench))
        try #require(leader.node?.engine.hasCommittedInTerm == false)
        try #require(leader.node?.table.sessions[session] == nil)
        let opened = SessionID(99)
        let request = LockRequest(
            client: LockBench.id(4), boot: BootID(77), sequence: 1,
            operations: [.openSession(opened, keeping: [], after: session, on: MachineID(4))])
        bench.step(
            leader.number,
            .received(LockMessage.request(request).encoded, from: LockBench.id(4)))
        // The session opens without waiting for a retry.
        let isOpen = bench.run(atMost: .milliseconds(100)) {
            leader.node?.table.lastSessions[LockBench.id(4)] == opened
        }
        #expect(isOpen)
        let isReady = bench.run(atMost: .seconds(1)) { leader.node?.mayAcquire == true }
        #expect(isReady)
        bench.acquire(leader.number, [1])
        bench.run(for: .milliseconds(100))
        guard case .notBefore? = bench.record.denials.last else {
            Issue.record("the task must rest until the holder's lease is over")
            return
        }
        #expect(bench.record.grants == 1)
        #expect(bench.record.violations.isEmpty)
    }
}
