import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

/// Non-voters that send Raft messages as if they were voters.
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

    /// Raft messages that would halt the lock, or expire a live session, if accepted.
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

    @Test func `a non-voter can neither halt the lock nor write to it`() throws {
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
        // A node that has just started, and knows no leader yet, also ignores the messages.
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

    /// A node without a leader may have an outdated log, so a peer that this log shows as a
    /// non-voter may be the current leader.
    @Test func `a node without a leader accepts non-voters, but not a jump to the last term`() {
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

    @Test func `a Raft message from a non-voter makes a member ask soon who votes`() throws {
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
