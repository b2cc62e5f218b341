import Model
import Raft
import TestSupport
import Testing

@testable import Lock
@testable import LockHarness

/// Tests the poll of peers that precedes forcing a new quorum, and which quorum wins if there are
/// two.
@Suite struct RecoveryPollTests {
    private static let lease = LockConfiguration(profile: .local).leaseLength

    private func leaders(of bench: LockBench) -> [Int] {
        bench.machines.values.filter { $0.node?.isLeader == true }.map(\.number).sorted()
    }

    private func voters(of bench: LockBench) -> [Int] {
        let leader = leaders(of: bench).first ?? 0
        return (bench.machines[leader]?.node?.voters ?? []).map(LockBench.number)
    }

    /// Four machines, of which the fourth has replaced a crashed voter.
    private func benchWithAnAbsentVoter(seed: UInt64) throws -> (bench: LockBench, absent: Int) {
        let bench = LockBench(seed: seed)
        bench.bootstrap(4)
        let leader = try #require(leaders(of: bench).first)
        let absent = try #require(voters(of: bench).first { $0 != leader })
        bench.crash(absent, survivors: .max)
        bench.run(for: RecoveryPollTests.lease * 3)
        try #require(voters(of: bench).contains(4) && !voters(of: bench).contains(absent))
        return (bench, absent)
    }

    /// Two surviving nodes have different voter lists, and each comes first among the survivors in
    /// its own list.
    @Test func `two operators who force a quorum at the same time get one lock`() throws {
        let (bench, absent) = try benchWithAnAbsentVoter(seed: 61)
        let last = try #require(leaders(of: bench).first)
        bench.start(absent)
        for number in 1...4 where number != last && number != absent { bench.crash(number) }
        bench.run(for: RecoveryPollTests.lease * 2)
        for number in [absent, last] { bench.step(number, .recover(LockRecovery())) }
        let isOpen = bench.run(atMost: .seconds(10)) {
            [absent, last].allSatisfy { bench.machines[$0]?.node?.mayAcquire == true }
        }
        #expect(isOpen)
        #expect(leaders(of: bench) == [last])
        #expect(bench.record.recoveryRefusals == [absent: .survivor(LockBench.id(last))])
        #expect(bench.machines[absent]?.node?.generation == bench.machines[last]?.node?.generation)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a node that missed a voter change forces no quorum beside the others`() throws {
        let (bench, absent) = try benchWithAnAbsentVoter(seed: 62)
        bench.opensSessions = false
        bench.start(absent)
        bench.step(absent, .recover(LockRecovery()))
        bench.run(for: .seconds(2))
        guard case .inTouch(let witness)? = bench.record.recoveryRefusals[absent] else {
            Issue.record("it must be refused")
            return
        }
        #expect(witness != LockBench.id(absent))
        #expect(bench.record.generations.isEmpty)
    }

    @Test func `no quorum is forced while a reachable node does not answer`() throws {
        let bench = LockBench(seed: 63)
        bench.bootstrap(4)
        let last = try #require(voters(of: bench).first)
        for voter in voters(of: bench) where voter != last { bench.crash(voter) }
        bench.run(for: RecoveryPollTests.lease * 2)
        bench.filter = { _, message in
            if case .mayRecover = message { nil } else { message }
        }
        bench.step(last, .recover(LockRecovery()))
        bench.run(for: bench.configuration.requestTimeout * (QuorumRecovery.roundsMax + 1))
        #expect(bench.record.recoveryRefusals == [last: .silent(LockBench.id(4))])
        #expect(bench.record.generations.isEmpty)
        bench.filter = nil
        bench.step(last, .recover(LockRecovery()))
        #expect(bench.run(atMost: .seconds(5)) { leaders(of: bench) == [last] })
    }

    // MARK: Two locks

    /// Kills one of three voters, and partitions the other nodes into two halves, each with one
    /// voter and one non-voter.
    private func halves(of bench: LockBench) throws -> [[Int]] {
        bench.bootstrap(5)
        let voters = voters(of: bench)
        let others = (1...5).filter { !voters.contains($0) }
        try #require(voters.count == 3 && others.count == 2)
        let halves = [[voters[0], others[0]], [voters[1], others[1]]]
        bench.crash(voters[2])
        for number in halves[0] { bench.cut(number, from: halves[1]) }
        bench.run(for: RecoveryPollTests.lease * 2)
        return halves
    }

    @Test(.slow) func `of two quorums forced in a partition, one is left when it heals`() throws {
        let bench = LockBench(seed: 64)
        let halves = try halves(of: bench)
        let firsts = halves.map { $0[0] }
        for number in firsts { bench.step(number, .recover(LockRecovery())) }
        let areGranting = bench.run(atMost: .seconds(20)) {
            for number in firsts where bench.machines[number]?.asked.isEmpty == true {
                bench.acquire(number, [number])
            }
            return firsts.allSatisfy { bench.machines[$0]?.running.count == 1 }
        }
        try #require(areGranting)
        let generations = firsts.map { bench.machines[$0]?.node?.generation ?? 0 }
        #expect(generations[0] != generations[1], "their tokens could be equal")
        let winner = generations[0] > generations[1] ? 0 : 1
        bench.heal()
        let isOne = bench.run(atMost: .seconds(20)) {
            halves.joined().allSatisfy {
                bench.machines[$0]?.node?.generation == generations[winner]
                    && bench.machines[$0]?.node?.mayAcquire == true
            }
        }
        #expect(isOne)
        #expect(leaders(of: bench).count == 1)
        #expect(bench.record.otherLocks[firsts[1 - winner]] == true)
        // Of the two forced quorums, the one with the higher generation wins: the loser's task
        // stops and can be claimed.
        #expect(bench.machines[firsts[winner]]?.running.count == 1)
        #expect(bench.machines[firsts[1 - winner]]?.running.isEmpty == true)
        bench.acquire(firsts[winner], [firsts[1 - winner]])
        bench.run(for: .seconds(1))
        #expect(bench.machines[firsts[winner]]?.running.count == 2)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a working original lock never yields to a forced one, and reports it`() {
        let bench = LockBench(seed: 65)
        bench.bootstrap(3)
        let encoded = LockMessage.ofGeneration(9, .redirect(leader: LockBench.id(2))).encoded
        bench.step(1, .received(encoded, from: LockBench.id(2)))
        #expect(bench.record.otherLocks == [1: false])
        #expect(bench.machines[1]?.node?.generation == 1)
        // A second message from the other lock causes no second report.
        bench.record.otherLocks = [:]
        bench.step(1, .received(encoded, from: LockBench.id(2)))
        #expect(bench.record.otherLocks.isEmpty)
        #expect(bench.record.lapses == 0)
    }

    @Test func `poll questions and answers round-trip`() throws {
        let end = RaftLogEnd(term: 3, index: 300)
        let answers = [nil] + LockRecoveryObjection.allCases.map(Optional.some)
        let messages =
            [.wouldRecover(.max, logEnd: end)] + answers.map { LockMessage.mayRecover(7, $0) }
        for message in messages { #expect(try LockMessage(decoding: message.encoded) == message) }
        var unknown = LockMessage.mayRecover(7, nil).encoded
        unknown[unknown.count - 1] = 3
        #expect(throws: CodecError.malformed) { try LockMessage(decoding: unknown) }
    }
}
