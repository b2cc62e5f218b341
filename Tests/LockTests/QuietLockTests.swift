import Model
import Raft
import TestSupport
import Testing

@testable import Lock
@testable import LockHarness

/// An idle lock sends few messages, but still responds to requests without extra delay.
@Suite struct QuietLockTests {
    private static let configuration = LockConfiguration(profile: .lan)

    private func bench(_ count: Int, seed: UInt64 = 31) -> LockBench {
        let bench = LockBench(seed: seed, configuration: QuietLockTests.configuration)
        // The time that gossip takes to detect a death among twenty nodes.
        bench.deathAfter = .seconds(6)
        bench.bootstrap(count, settle: .seconds(40))
        return bench
    }

    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    /// `most` limits the messages per second and node.
    ///
    /// The expected traffic is each node's renewal and its answer every 8 s, plus the leader's
    /// heartbeats to four voters every 5 s.
    @Test(.slow, arguments: [(5, 0.6), (20, 0.36)])
    func `an idle lock sends few messages, however many nodes use it`(count: Int, most: Double) {
        let bench = bench(count)
        let before = bench.record.messages
        bench.run(for: .seconds(200))
        let rate = Double(bench.record.messages - before) / 200 / Double(count)
        #expect(rate <= most)
        #expect(bench.record.lapses == 0)
        #expect(bench.record.violations.isEmpty)
    }

    @Test(.slow, arguments: [false, true])
    func `two lost renewals in a row break no lease`(hasClaim: Bool) {
        let bench = bench(7)
        let holder = leader(of: bench) == 7 ? 6 : 7
        if hasClaim { bench.acquire(holder, [1]) }
        bench.run(for: .seconds(30))
        for _ in 0..<20 {
            var lost = 0
            bench.filter = { wire, message in
                guard wire.from == holder, lost < 2, case .renew = message else { return message }
                lost += 1
                return nil
            }
            bench.run(for: .seconds(20))
            #expect(lost == 2)
        }
        #expect(bench.record.lapses == 0)
        #expect(bench.record.violations.isEmpty)
    }

    @Test(.slow) func `a node with a claim renews more often than an idle node`() {
        func renewals(hasClaim: Bool) -> Int {
            let bench = bench(7)
            let holder = leader(of: bench) == 7 ? 6 : 7
            if hasClaim { bench.acquire(holder, [1]) }
            bench.run(for: .seconds(20))
            var count = 0
            bench.filter = { wire, message in
                if wire.from == holder, case .renew = message { count += 1 }
                return message
            }
            bench.run(for: .seconds(200))
            return count
        }
        #expect((24...26).contains(renewals(hasClaim: false)))
        #expect((39...41).contains(renewals(hasClaim: true)))
    }

    /// An idle leader may be silent for five seconds, but must answer requests at once.
    @Test(.slow, arguments: 1...12)
    func `a dead leader is replaced as soon as somebody waits for it`(seed: UInt64) throws {
        let bench = bench(20, seed: seed)
        let dead = leader(of: bench)
        let asker = try #require((1...20).first { $0 != dead && $0 % 4 == Int(seed) % 4 })
        bench.run(for: .milliseconds(Int64(seed) * 400))
        bench.crash(dead)
        bench.acquire(asker, [1])
        let isGranted = bench.run(atMost: .seconds(6)) {
            bench.machines[asker]?.running[LockBench.task(1)] != nil
        }
        #expect(isGranted)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a live leader that followers suspect stays leader`() {
        let bench = bench(5)
        let first = leader(of: bench)
        for number in 1...5 where number != first {
            bench.step(
                number,
                .received(
                    LockMessage.renew(SessionID(9), number: 1).encoded,
                    from: LockBench.id(number % 5 + 1)))
            bench.run(for: .seconds(3))
            #expect(leader(of: bench) == first)
        }
    }

    @Test func `joiners' first sessions share appends, and claims wait for none`() {
        let bench = bench(5)
        let follower = leader(of: bench) == 5 ? 4 : 5
        let joiners = 6...11
        bench.opensSessions = false
        for number in joiners { bench.add(number) }
        bench.run(for: .seconds(5))
        // All requests reach the leader before the first append is answered.
        bench.syncTime = .milliseconds(20)
        var appends: [Int] = []
        bench.filter = { wire, message in
            if wire.to == follower, case .raft(let raft) = message,
                case .append(_, _, let entries, _, _, _) = raft.content, !entries.isEmpty
            {
                appends.append(entries.count)
            }
            return message
        }
        for number in joiners { bench.openSession(number) }
        bench.run(for: .seconds(1))
        #expect(appends == [1, 5])
        appends = []
        // Avoid reordering, which would cause appends to be resent.
        bench.delay = .zero
        for number in joiners { bench.acquire(number, [number]) }
        bench.run(for: .seconds(1))
        #expect(appends == [1, 1, 1, 1, 1, 1])
    }
}
