import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

/// A starting node defers to voters that report longer Raft logs in elections, but for one lease
/// length at most.
@Suite struct LogEndTests {
    /// A last log position that is later than that of any real log in these tests.
    private static let far = RaftLogEnd(term: 1_000, index: 1)

    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    private func tell(_ number: Int, _ end: RaftLogEnd, by teller: Int, in bench: LockBench) {
        bench.step(
            number, .received(LockMessage.logEnd(end).encoded, from: LockBench.id(teller)))
    }

    /// Three stopped voters, with all their writes on disk.
    private func stopped(seed: UInt64) -> LockBench {
        let bench = LockBench(seed: seed)
        bench.bootstrap(3)
        for number in 1...3 { bench.crash(number, survivors: .max) }
        return bench
    }

    @Test func `the term counts before the length`() {
        let ends = [(1, 9), (2, 3), (2, 4), (3, 1)].map { RaftLogEnd(term: $0, index: $1) }
        #expect(ends.shuffled().sorted() == ends)
    }

    @Test(arguments: [0, 1, .max] as [UInt64])
    func `a log end round-trips`(number: UInt64) throws {
        let message = LockMessage.logEnd(RaftLogEnd(term: number, index: .max - number))
        for message in [message, .ofGeneration(2, message)] {
            #expect(try LockMessage(decoding: message.encoded) == message)
        }
    }

    @Test func `when all start at once, the voter with the longest log leads at once`() {
        let bench = LockBench(seed: 9)
        bench.bootstrap(3)
        let old = leader(of: bench)
        // The leader appends entries that no follower gets.
        bench.filter = { wire, message in
            if case .raft = message, wire.from == old { nil } else { message }
        }
        bench.acquire(old, [1])
        bench.run(for: .milliseconds(10))
        let ends = (1...3).map { bench.machines[$0]?.node?.engine.logEnd }
        #expect(ends.count { $0 == ends[old - 1] } == 1)
        for number in 1...3 { bench.crash(number, survivors: .max) }
        bench.filter = nil
        for number in 1...3 { bench.start(number) }
        let quiet = bench.configuration.requestTimeout * RollbackGuard.pollTimeouts
        #expect(bench.run(atMost: quiet + .milliseconds(100)) { leader(of: bench) == old })
        #expect(bench.record.behind.isEmpty)
        #expect(bench.record.violations.isEmpty)
    }

    /// Elections wait at most one lease length for a voter that reported a longer log, since that
    /// report may be false.
    @Test func `a voter that reported a long log and vanished blocks elections for a lease`() {
        let bench = stopped(seed: 10)
        for number in 1...2 { bench.start(number) }
        for number in 1...2 { tell(number, LogEndTests.far, by: 3, in: bench) }
        bench.run(for: bench.configuration.leaseLength)
        #expect(leader(of: bench) == 0)
        #expect(bench.run(atMost: .seconds(4)) { leader(of: bench) != 0 })
        // Voter 3's report of a longer log must not make the others consider their disks rolled
        // back.
        #expect(bench.record.behind.isEmpty)
    }

    @Test func `only members' log ends count, and only for a lease after the start`() {
        let bench = LockBench(seed: 11)
        bench.bootstrap(5)
        bench.crash(2)
        bench.isolate(2)
        bench.start(2)
        func isOutdone() -> Bool? { bench.machines[2]?.node?.isOutdone }
        tell(2, LogEndTests.far, by: 9, in: bench)
        #expect(isOutdone() == false)
        // Machine 5 may have become a voter meanwhile, so its report of a longer log counts.
        tell(2, LogEndTests.far, by: 5, in: bench)
        #expect(isOutdone() == true)
        bench.run(for: .seconds(6))
        #expect(isOutdone() == false)
        tell(2, LogEndTests.far, by: 1, in: bench)
        #expect(isOutdone() == false)
    }

    @Test func `logs of a lost generation count no more`() {
        let bench = LockBench(seed: 12)
        bench.bootstrap(3)
        bench.crash(2, isReboot: true)
        bench.isolate(2)
        bench.start(2)
        tell(2, LogEndTests.far, by: 1, in: bench)
        bench.run(for: bench.configuration.requestTimeout * (RollbackGuard.pollTimeouts + 1))
        #expect(bench.machines[2]?.node?.isOutdone == true)
        let later = LockMessage.ofGeneration(2, .redirect(leader: LockBench.id(3))).encoded
        bench.step(2, .received(later, from: LockBench.id(3)))
        #expect(bench.machines[2]?.node?.generation == 2)
        tell(2, LogEndTests.far, by: 1, in: bench)
        #expect(bench.machines[2]?.node?.isOutdone == false)
    }

    @Test(arguments: [true, false])
    func `a candidate that learns of a longer log is not elected`(isTold: Bool) {
        let bench = stopped(seed: 13)
        var grants: [LockBench.Wire] = []
        bench.filter = { wire, message in
            guard case .raft(let raft) = message, case .preVoteReply = raft.content else {
                return message
            }
            if wire.to == 1 { grants.append(wire) }
            return nil
        }
        for number in 1...2 { bench.start(number) }
        let quiet = bench.configuration.requestTimeout * RollbackGuard.pollTimeouts
        bench.run(for: quiet + .milliseconds(100))
        #expect(!grants.isEmpty)
        if isTold { tell(1, LogEndTests.far, by: 3, in: bench) }
        for grant in grants { bench.step(1, .received(grant.bytes, from: LockBench.id(2))) }
        #expect(bench.machines[1]?.node?.engine.role == (isTold ? .preCandidate : .candidate))
    }
}
