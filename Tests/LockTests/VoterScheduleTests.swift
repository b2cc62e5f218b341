import Model
import Testing

@testable import Lock
@testable import LockHarness
@testable import Raft

@Suite struct VoterScheduleTests {
    private static let task = LockBench.task(1)

    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    private func voters(of bench: LockBench) -> [Int] {
        (bench.machines[leader(of: bench)]?.node?.engine.members.voters ?? [])
            .map(LockBench.number).sorted()
    }

    private func leads(_ bench: LockBench, anybodyBut number: Int) -> Bool {
        bench.machines.values.contains { $0.node?.isLeader == true && $0.number != number }
    }

    private func leave(_ number: Int, in bench: LockBench) {
        bench.step(number, .leaveVoters)
        let isOut = bench.run(atMost: .seconds(20)) { bench.record.leftVoters.contains(number) }
        #expect(isOut, "machine \(number) can't leave")
        bench.machines[number]?.hasLeft = true
        bench.crash(number)
    }

    /// Whether a machine knows of no voter change in progress.
    private func isSettled(_ number: Int, in bench: LockBench) -> Bool {
        guard let engine = bench.machines[number]?.node?.engine else { return false }
        return engine.members.outgoingVoters.isEmpty && engine.areMembersCommitted
    }

    @Test func `voters grow from one to three to five with the members, and back`() {
        let bench = LockBench(seed: 41)
        bench.add(1)
        bench.run(for: .seconds(3))
        bench.acquire(1, [1])
        #expect(voters(of: bench) == [1])
        for (number, count) in [(2, 1), (3, 3), (4, 3), (5, 3), (6, 3), (7, 5)] {
            bench.add(number)
            let isSo = bench.run(atMost: .seconds(20)) { voters(of: bench).count == count }
            #expect(isSo, "\(number) machines have the voters \(voters(of: bench))")
            bench.run(for: .seconds(2))
            #expect(voters(of: bench).count == count)
        }
        // The lock survives each departure. Once only two members remain, just one of them votes.
        for (number, count) in [(7, 5), (2, 5), (6, 3), (3, 3), (5, 1)] {
            leave(number, in: bench)
            let isSo = bench.run(atMost: .seconds(30)) { voters(of: bench).count == count }
            #expect(isSo, "without \(number) the voters are \(voters(of: bench))")
        }
        #expect(bench.machines[1]?.running[VoterScheduleTests.task] != nil)
        #expect(bench.record.lapses == 0)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a dead voter is replaced without anybody's help`() {
        let bench = LockBench(seed: 42)
        bench.bootstrap(5)
        let before = voters(of: bench)
        let dead = before.first { $0 != leader(of: bench) } ?? 0
        bench.crash(dead)
        // Wait until the voter change is complete: until then it needs a majority of the old voters
        // too.
        let isReplaced = bench.run(atMost: .seconds(15)) {
            let voters = voters(of: bench)
            return !voters.contains(dead) && voters.count == 3
                && voters.allSatisfy { isSettled($0, in: bench) }
        }
        #expect(isReplaced)
        // The lock survives the loss of a second voter, since the first lost voter was replaced.
        let survivor = voters(of: bench).first { !before.contains($0) } ?? 0
        bench.crash(before.first { $0 != dead } ?? 0)
        bench.acquire(survivor, [1])
        let isGranted = bench.run(atMost: .seconds(10)) { bench.record.grants == 1 }
        #expect(isGranted)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a voter that is alive but silent is replaced`() {
        let bench = LockBench(seed: 43)
        bench.bootstrap(4)
        let silent = voters(of: bench).first { $0 != leader(of: bench) } ?? 0
        bench.step(silent, .halt)
        let isReplaced = bench.run(atMost: .seconds(15)) {
            voters(of: bench).contains(4) && !voters(of: bench).contains(silent)
        }
        #expect(isReplaced)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a candidate voter that never catches up is passed over`() {
        let bench = LockBench(seed: 44)
        bench.bootstrap(5)
        let outside = [1, 2, 3, 4, 5].filter { !voters(of: bench).contains($0) }
        let dead = voters(of: bench).first { $0 != leader(of: bench) } ?? 0
        // The first candidate for voter looks alive, but receives no Raft messages.
        bench.filter = { wire, message in
            if wire.to == outside[0], case .raft = message { return nil }
            return message
        }
        bench.crash(dead)
        let isReplaced = bench.run(atMost: .seconds(40)) {
            voters(of: bench).contains(outside[1]) && !voters(of: bench).contains(dead)
        }
        #expect(isReplaced)
    }

    /// Three machines, of which the third looks alive but receives no log entries.
    private func benchWithADeafJoiner() -> LockBench {
        let bench = LockBench(seed: 50)
        bench.filter = { wire, message in
            if wire.to == 3, case .raft = message { nil } else { message }
        }
        for number in 1...3 { bench.add(number) }
        bench.run(for: .seconds(8))
        #expect(voters(of: bench) == [1])
        return bench
    }

    @Test func `a joiner that never catches up does not block other candidates`() {
        let bench = benchWithADeafJoiner()
        bench.add(4)
        #expect(bench.run(atMost: .seconds(5)) { voters(of: bench) == [1, 2, 4] })
    }

    @Test func `a joiner that was passed over votes once it has caught up`() {
        let bench = benchWithADeafJoiner()
        bench.filter = nil
        #expect(bench.run(atMost: .seconds(5)) { voters(of: bench) == [1, 2, 3] })
    }

    /// Blocks a voter's Raft messages until the fourth node replaces it, and returns that voter.
    @discardableResult
    private func replaceSilentVoter(in bench: LockBench) -> Int {
        let silent = voters(of: bench).first { $0 != leader(of: bench) } ?? 0
        bench.filter = { wire, message in
            let isItsOwn = wire.to == silent || wire.from == silent
            if isItsOwn, case .raft = message { return nil }
            return message
        }
        #expect(
            bench.run(atMost: .seconds(15)) {
                voters(of: bench).contains(4) && isSettled(leader(of: bench), in: bench)
            })
        bench.filter = nil
        return silent
    }

    @Test func `a voter that was replaced for its silence may vote again later`() {
        let bench = LockBench(seed: 51)
        bench.bootstrap(4)
        replaceSilentVoter(in: bench)
        bench.crash(4)
        #expect(bench.run(atMost: .seconds(45)) { voters(of: bench) == [1, 2, 3] })
    }

    /// The voter is down for slightly longer than `replaceAfter`.
    @Test func `a voter that is back before it is replaced keeps its vote`() throws {
        let bench = LockBench(seed: 52)
        bench.bootstrap(4)
        let before = voters(of: bench)
        let others = before.filter { $0 != leader(of: bench) }
        try #require(others.count == 2)
        bench.crash(others[0], survivors: .max)
        bench.run(for: bench.configuration.replaceAfter + .milliseconds(200))
        bench.start(others[0])
        bench.run(for: .seconds(1))
        #expect(voters(of: bench) == before)
        // Since the first voter is back, the lock survives the loss of another.
        bench.crash(others[1])
        let isReplaced = bench.run(atMost: .seconds(10)) {
            voters(of: bench) == (1...4).filter { $0 != others[1] }
        }
        #expect(isReplaced)
    }

    @Test func `a voter that was replaced for its silence may vote again once it has restarted`() {
        let bench = LockBench(seed: 53)
        bench.bootstrap(4)
        let silent = replaceSilentVoter(in: bench)
        bench.crash(silent)
        bench.run(for: .seconds(2))
        bench.start(silent)
        bench.run(for: .seconds(1))
        bench.crash(4)
        #expect(bench.run(atMost: .seconds(12)) { voters(of: bench) == [1, 2, 3] })
    }

    @Test func `a voter replaced while it was away does not report a rolled-back disk`() {
        let bench = LockBench(seed: 54)
        bench.bootstrap(4)
        let absent = voters(of: bench).first { $0 != leader(of: bench) } ?? 0
        bench.crash(absent, survivors: .max)
        bench.run(for: bench.configuration.leaseLength * 3)
        #expect(!voters(of: bench).contains(absent))
        bench.start(absent)
        bench.run(for: bench.configuration.leaseLength * 2)
        #expect(bench.record.behind.isEmpty)
        #expect(bench.machines[absent]?.node?.voters.map(LockBench.number) == voters(of: bench))
    }

    // MARK: Evictions

    /// A bench whose last machine looks alive but gets no Raft messages, so it cannot become a
    /// voter.
    private func bench(of count: Int, seed: UInt64) -> LockBench {
        let bench = LockBench(seed: seed)
        bench.filter = { wire, message in
            if wire.to == count, case .raft = message { nil } else { message }
        }
        bench.bootstrap(count)
        return bench
    }

    @Test func `an eviction that waits for another voter holds up nothing else`() throws {
        let bench = bench(of: 4, seed: 55)
        try #require(voters(of: bench) == [1, 2, 3])
        let others = voters(of: bench).filter { $0 != leader(of: bench) }
        bench.step(others[0], .changeRing(RuleSchedules.eviction(of: others[1], by: others[0])))
        bench.acquire(others[0], [1])
        #expect(bench.run(atMost: .seconds(2)) { bench.record.grants == 1 })
        #expect(bench.record.ringChangeAnswers.isEmpty)
        // The eviction completes as soon as another node can replace the voter.
        bench.filter = nil
        #expect(bench.run(atMost: .seconds(5)) { !bench.record.ringChangeAnswers.isEmpty })
        #expect(bench.record.ringChangeAnswers.map(\.answer) == [.agreed])
        #expect(!voters(of: bench).contains(others[1]))
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `an eviction that can never be done holds up nothing else`() {
        let bench = bench(of: 2, seed: 56)
        bench.step(2, .changeRing(RuleSchedules.eviction(of: 1, by: 2)))
        for task in 1...3 {
            bench.acquire(2, [task])
            #expect(bench.run(atMost: .seconds(2)) { bench.record.grants == task })
            bench.run(for: bench.configuration.replaceAfter * 2)
        }
        #expect(bench.record.ringChangeAnswers.isEmpty)
        #expect(bench.record.lapses == 0)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `voters spread over the zones that their operators name`() {
        let bench = LockBench(seed: 45)
        bench.zones = [1: "a", 2: "a", 3: "a", 4: "b", 5: "c"]
        bench.bootstrap(3)
        #expect(voters(of: bench) == [1, 2, 3])
        bench.add(4)
        bench.add(5)
        let isSpread = bench.run(atMost: .seconds(20)) {
            Set(voters(of: bench).map { bench.zones[$0] }).count == 3
        }
        #expect(isSpread)
        #expect(bench.record.lapses == 0)
    }

    // MARK: Departures

    /// A time limit for a leadership transfer, shorter than any election timeout.
    private static let handOver: Duration = .milliseconds(100)

    @Test func `a leader that leaves hands over before it goes`() {
        let bench = LockBench(seed: 46)
        bench.bootstrap(4)
        let old = leader(of: bench)
        bench.step(old, .leaveVoters)
        #expect(bench.run(atMost: VoterScheduleTests.handOver) { leads(bench, anybodyBut: old) })
        #expect(bench.run(atMost: .seconds(10)) { bench.record.leftVoters == [old] })
        #expect(!voters(of: bench).contains(old))
        #expect(voters(of: bench).count == 3)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a leader that leaves while nobody can take over leaves as a leader`() {
        let bench = LockBench(seed: 47)
        bench.bootstrap(4)
        let old = leader(of: bench)
        bench.filter = { _, message in
            if case .raft(let raft) = message, case .timeoutNow = raft.content { return nil }
            return message
        }
        bench.step(old, .leaveVoters)
        #expect(bench.run(atMost: .seconds(15)) { bench.record.leftVoters == [old] })
        #expect(bench.run(atMost: .seconds(5)) { leads(bench, anybodyBut: old) })
    }

    @Test func `a voter that cancels its leave keeps its vote`() {
        let bench = LockBench(seed: 52)
        bench.bootstrap(3)
        let old = leader(of: bench) == 3 ? 2 : 3
        bench.isolate(old)
        bench.step(old, .leaveVoters)
        bench.run(for: .seconds(2))
        bench.step(old, .stay)
        bench.heal()
        bench.run(for: .seconds(20))
        #expect(bench.record.leftVoters.isEmpty)
        #expect(voters(of: bench) == [1, 2, 3])
        leave(old, in: bench)
    }

    /// Regression test for a bug found with `simulate run --faults leave,…`, in which a leaving
    /// voter never learned that it had been replaced.
    @Test func `a replaced voter finds the leader to leave, though it has no session`() {
        let bench = LockBench(seed: 53)
        bench.bootstrap(4)
        let old = replaceSilentVoter(in: bench)
        bench.opensSessions = false
        bench.filter = { wire, message in
            guard wire.to == old || wire.from == old else { return message }
            switch message {
            case .leaving, .redirect, .departed: return message
            default: return nil
            }
        }
        bench.run(for: .seconds(30))
        #expect(bench.machines[old]?.node?.session == nil)
        bench.step(old, .leaveVoters)
        #expect(bench.run(atMost: .seconds(20)) { bench.record.leftVoters == [old] })
    }

    @Test func `a leader that stops for a while hands over, and a follower does nothing`() {
        let bench = LockBench(seed: 48)
        bench.bootstrap(3)
        let old = leader(of: bench)
        bench.step(old == 2 ? 3 : 2, .yieldLeadership)
        bench.run(for: .seconds(1))
        #expect(leader(of: bench) == old)
        bench.step(old, .yieldLeadership)
        #expect(bench.run(atMost: VoterScheduleTests.handOver) { leads(bench, anybodyBut: old) })
        bench.acquire(old, [1])
        #expect(bench.run(atMost: .seconds(1)) { bench.record.grants == 1 })
    }

    @Test func `a rolling restart of all nodes loses no lease and no claim`() {
        let bench = LockBench(seed: 49)
        bench.bootstrap(5)
        for number in 1...5 { bench.acquire(number, [number]) }
        bench.run(for: .seconds(1))
        let before = (1...5).map { bench.machines[$0]?.running }
        for number in 1...5 {
            bench.step(number, .yieldLeadership)
            bench.run(for: .milliseconds(100))
            bench.crash(number, survivors: .max)
            bench.run(for: .seconds(1))
            bench.start(number)
            let isBack = bench.run(atMost: .seconds(3)) {
                bench.machines[number]?.node?.mayAcquire == true
            }
            #expect(isBack, "machine \(number) has no session again")
        }
        bench.run(for: .seconds(6))
        #expect((1...5).map { bench.machines[$0]?.running } == before)
        #expect(bench.record.lapses == 0)
        #expect(bench.record.gone.isEmpty)
        #expect(bench.record.violations.isEmpty)
    }
}
