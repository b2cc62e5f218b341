import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

/// Members that do not vote, and speak as if they did.
@Suite struct NonMemberTests {
    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    private func say(_ message: RaftMessage, by liar: Int, to number: Int, in bench: LockBench) {
        bench.step(
            number, .received(LockMessage.raft(message).encoded, from: LockBench.id(liar)))
    }

    private func term(of number: Int, in bench: LockBench) -> UInt64 {
        bench.machines[number]?.node?.engine.term ?? 0
    }

    /// What would end the lock, or a living session, if it were believed.
    private func lies(to number: Int, of session: SessionID, in bench: LockBench) -> [RaftMessage] {
        let end = bench.machines[number]?.node?.engine.logEnd ?? RaftLogEnd(term: 0, index: 0)
        let term = term(of: number, in: bench) + 1
        let payload = LockEntryPayload(
            stamp: 0,
            request: LockRequest(
                client: .none, boot: BootID(1), sequence: 1, operations: [.expireSession(session)]))
        return [
            RaftMessage(
                term: term,
                .append(
                    previousIndex: end.index, previousTerm: end.term,
                    entries: [RaftEntry(term: term, content: .command(payload.encoded))],
                    commit: end.index + 1, round: 1)),
            RaftMessage(term: RaftEngine.termMax, .voteReply(isGranted: false)),
        ]
    }

    @Test func `who does not vote neither ends the lock nor writes into it`() throws {
        let bench = LockBench(seed: 61)
        bench.bootstrap(5)
        bench.acquire(4, [1])
        bench.run(for: .milliseconds(300))
        let old = leader(of: bench)
        let voters = try #require(bench.machines[old]?.node?.voters)
        try #require(voters == (1...3).map(LockBench.id))
        let session = try #require(bench.machines[4]?.session)
        func lie(to number: Int) {
            let before = term(of: number, in: bench)
            for message in lies(to: number, of: session, in: bench) {
                say(message, by: 5, to: number, in: bench)
            }
            #expect(term(of: number, in: bench) == before, "machine \(number)")
        }
        for number in 1...4 { lie(to: number) }
        #expect(leader(of: bench) == old)
        // Nor does one that has just started believe it, and knows no leader yet.
        let restarted = old == 1 ? 2 : 1
        bench.crash(restarted, survivors: .max)
        bench.run(for: .seconds(1))
        bench.start(restarted)
        lie(to: restarted)
        bench.run(for: .seconds(6))
        #expect(leader(of: bench) == old)
        #expect(bench.machines[4]?.running.count == 1)
        #expect(bench.record.gone.isEmpty)
        #expect(bench.record.violations.isEmpty)
    }

    /// Its log may be older than the leader's vote.
    @Test func `who has lost the lock hears strangers, but is not led to the last term`() {
        let bench = LockBench(seed: 62)
        bench.bootstrap(5)
        let number = leader(of: bench) == 1 ? 2 : 1
        bench.isolate(number)
        bench.run(for: .seconds(8))
        let before = term(of: number, in: bench)
        let furthest = before + QuorumView.termStepMax
        for (told, expected) in [
            (RaftEngine.termMax, before), (furthest + 1, before), (furthest, furthest),
        ] {
            let message = RaftMessage(term: told, .voteReply(isGranted: false))
            say(message, by: 5, to: number, in: bench)
            #expect(term(of: number, in: bench) == expected)
        }
    }

    @Test func `a member to which a stranger speaks asks soon who votes`() throws {
        let bench = LockBench(seed: 63)
        bench.bootstrap(5)
        let machine = try #require(bench.machines[4])
        let isAnswered = bench.run(atMost: .seconds(3)) {
            machine.node?.client.renewals.isAwaited == false
        }
        try #require(isAnswered)
        say(RaftMessage(term: 9, .voteReply(isGranted: false)), by: 5, to: 4, in: bench)
        let soon = machine.local(bench.now) + bench.configuration.requestTimeout
        #expect(try #require(machine.node?.client.renewals.due) <= soon)
    }
}
