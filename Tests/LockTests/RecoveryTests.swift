import Model
import Raft
import TestSupport
import Testing

@testable import Lock
@testable import LockHarness

/// Forcing a new quorum after the lock has lost a majority of its voters.
@Suite struct RecoveryTests {
    private static let lease = LockConfiguration(profile: .local).leaseLength

    private func leader(of bench: LockBench) -> Int {
        bench.machines.values.first { $0.node?.isLeader == true }?.number ?? 0
    }

    /// The generation that all of these machines belong to.
    private func commonGeneration(of numbers: [Int], in bench: LockBench) -> UInt32? {
        let known = Set(numbers.map { bench.machines[$0]?.node?.generation ?? 0 })
        return known.count == 1 ? known.first : nil
    }

    private func attempt(
        _ task: Int, on number: Int, _ token: FencingToken, isLive: Bool = true,
        waits: Bool = false, isLast: Bool = false
    ) -> LockRecovery.Attempt {
        LockRecovery.Attempt(
            task: LockBench.task(task), birth: LockBench.birth(LockBench.task(task)), token: token,
            session: SessionID(7), node: LockBench.id(number), isLive: isLive, waits: waits,
            isLastAttempt: isLast)
    }

    /// A bench in which only the second of three voters is left.
    ///
    /// Machines 4 and 5 each hold a task with the `wait` policy. Machine 3 held an ordinary task,
    /// and one that may not restart.
    private func disaster() throws -> (bench: LockBench, recovery: LockRecovery) {
        let bench = LockBench(seed: 51)
        for task in [4, 5] { bench.partitionPolicies[LockBench.task(task)] = .wait }
        bench.restartPolicies[LockBench.task(2)] = .never
        bench.bootstrap(5)
        bench.acquire(4, [4])
        bench.acquire(5, [5])
        bench.acquire(3, [1, 2, 3])
        bench.run(for: .seconds(1))
        var recovery = LockRecovery()
        for (task, number) in [(4, 4), (5, 5), (1, 3), (2, 3)] {
            let token = try #require(bench.machines[number]?.running[LockBench.task(task)])
            recovery.attempts.append(
                attempt(
                    task, on: number, token, waits: task != 1, isLast: task == 2))
        }
        let ended = try #require(bench.machines[3]?.running[LockBench.task(3)])
        bench.close(3, LockBench.task(3))
        bench.run(for: .milliseconds(300))
        recovery.closes = [
            LockRecovery.Close(
                task: LockBench.task(3), birth: LockBench.birth(LockBench.task(3)),
                token: ended,
                outcome: try #require(bench.record.outcomes[LockBench.task(3)]))
        ]
        recovery.collected = [(BirthDot(origin: BootID(99), sequence: 20), 29)]
        for voter in [1, 3] { bench.crash(voter, isReboot: true) }
        bench.run(for: RecoveryTests.lease * 2)
        return (bench, recovery)
    }

    private func entry(_ task: Int, in bench: LockBench) -> LockTable.Entry? {
        bench.machines[leader(of: bench)]?.node?.table.entries[LockBench.task(task)]
    }

    @Test func `claims stay with the machine on which they were made`() throws {
        let (bench, recovery) = try disaster()
        let machine = bench.machines[4]?.node?.identity.machine
        bench.step(2, .recover(recovery))
        #expect(bench.run(atMost: .seconds(5)) { leader(of: bench) == 2 })
        guard case .held(let claim)? = entry(4, in: bench) else {
            Issue.record("the task that waits must be held")
            return
        }
        #expect(claim.machine == machine)
        #expect(claim.machine != .unknown)
    }

    @Test(.slow)
    func `closes stand, running tasks are kept, and others are free after the longest lease`()
        throws
    {
        let (bench, recovery) = try disaster()
        bench.step(2, .recover(recovery))
        let begin = bench.now
        let isOpen = bench.run(atMost: .seconds(5)) {
            [2, 4, 5].allSatisfy { bench.machines[$0]?.node?.mayAcquire == true }
        }
        #expect(isOpen, "not every survivor has a session of the new generation")
        let generation = try #require(commonGeneration(of: [2, 4, 5], in: bench))
        #expect(generation > 1)
        // Tasks with the `wait` policy continue under their old tokens.
        for number in [4, 5] {
            #expect(bench.machines[number]?.running[LockBench.task(number)] != nil)
        }
        let isFree = bench.run(atMost: .seconds(20)) {
            if bench.machines[2]?.asked.isEmpty == true { bench.acquire(2, [1, 2, 3, 25]) }
            return bench.machines[2]?.running[LockBench.task(1)] != nil
        }
        #expect(isFree)
        let waited = Duration.nanoseconds(bench.now - begin)
        #expect(waited >= LockConfiguration.leaderLease(RecoveryTests.lease) * 0.99)
        let token = try #require(bench.machines[2]?.running[LockBench.task(1)])
        #expect(token.generation == generation)
        #expect(bench.machines[2]?.running.count == 1, "closed, waiting and collected ones rest")
        bench.run(for: .seconds(1))
        #expect(bench.record.denials.contains(.collected))
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `a task that may not run again waits until its node is back or forgotten`() throws {
        let (bench, recovery) = try disaster()
        bench.step(2, .recover(recovery))
        bench.run(for: RecoveryTests.lease * 3)
        guard case .held(let claim)? = entry(2, in: bench) else {
            Issue.record("it must wait for its node")
            return
        }
        #expect(claim.formerHolder == LockBench.id(3))
        bench.step(2, .forget(LockBench.id(3)))
        bench.run(for: .seconds(1))
        #expect(bench.record.outcomes[LockBench.task(2)]?.kind == .lost)
        #expect(bench.record.forgets.last?.isRefused == false)
    }

    @Test func `nobody is forgotten while leases of the lost generation may be good`() throws {
        let (bench, recovery) = try disaster()
        bench.step(2, .recover(recovery))
        _ = bench.run(atMost: .seconds(5)) { bench.machines[2]?.node?.mayAcquire == true }
        bench.step(2, .forget(LockBench.id(3)))
        bench.run(for: .milliseconds(300))
        #expect(bench.record.forgets.map(\.isRefused) == [true])
    }

    @Test func `voters of the lost generation come back into the new one`() throws {
        let (bench, recovery) = try disaster()
        bench.step(2, .recover(recovery))
        bench.run(for: RecoveryTests.lease)
        for voter in [1, 3] { bench.start(voter) }
        let isBack = bench.run(atMost: .seconds(20)) {
            bench.machines.values.allSatisfy {
                $0.node?.generation == bench.record.generations[2] && $0.node?.mayAcquire == true
                    && $0.node?.voters.count == 3
            }
        }
        #expect(isBack)
        #expect(bench.record.violations.isEmpty)
    }

    @Test func `the new generation is on disk before it is announced`() throws {
        for survives in [false, true] {
            let (bench, recovery) = try disaster()
            bench.syncTime = .seconds(60)
            bench.step(2, .recover(recovery))
            bench.run(for: .seconds(3))
            #expect(bench.record.generations.isEmpty)
            #expect(bench.machines.values.allSatisfy { $0.node?.isLeader != true })
            bench.syncTime = .microseconds(300)
            bench.crash(2, survivors: survives ? .max : 0)
            bench.start(2)
            bench.run(for: .seconds(3))
            #expect((bench.machines[2]?.node?.generation != 1) == survives)
            #expect((bench.machines[2]?.node?.isLeader == true) == survives)
            #expect(bench.record.violations.isEmpty)
        }
    }

    @Test func `only nodes that have lost their generation's lock enter a later one`() throws {
        let bench = LockBench(seed: 52)
        bench.bootstrap(4)
        bench.acquire(4, [1])
        bench.run(for: .milliseconds(300))
        let lie = LockMessage.ofGeneration(9, .redirect(leader: LockBench.id(2))).encoded
        for number in 1...4 { bench.step(number, .received(lie, from: LockBench.id(2))) }
        #expect((1...4).allSatisfy { bench.machines[$0]?.node?.generation == 1 })
        bench.run(for: RecoveryTests.lease * 2)
        #expect(bench.record.lapses == 0)
        #expect(bench.machines[4]?.running.count == 1)
    }

    @Test func `a restarted node returns to its own lock, not to a later one beside it`() {
        let bench = LockBench(seed: 57)
        bench.bootstrap(3)
        bench.crash(2, isReboot: true)
        bench.start(2)
        let encoded = LockMessage.ofGeneration(9, .redirect(leader: LockBench.id(3))).encoded
        bench.step(2, .received(encoded, from: LockBench.id(3)))
        bench.run(for: RecoveryTests.lease)
        #expect(bench.machines[2]?.node?.generation == 1)
        #expect(bench.machines[2]?.node?.mayAcquire == true)
    }

    /// A reboot resets the monotonic clock, so after weeks of uptime the stored lease would seem
    /// valid for weeks.
    @Test func `a lease from before a reboot is over, however often the daemon starts`()
        throws
    {
        let bench = LockBench(seed: 56)
        bench.bootstrap(3, settle: .seconds(8))
        try #require(bench.machines[3]?.node?.voters.count == 3)
        bench.crash(3, isReboot: true)
        bench.machines[3]?.offset += Duration.seconds(30 * 86_400).nanoseconds
        bench.start(3)
        let isOpen = bench.run(atMost: .seconds(20)) { bench.machines[3]?.node?.mayAcquire == true }
        try #require(isOpen)
        // Without a reboot, a restarted daemon keeps the previous daemon's lease.
        let session = try #require(bench.machines[3]?.node?.session)
        bench.crash(3, survivors: .max)
        bench.start(3)
        #expect(bench.machines[3]?.node?.session == session)
        for number in 1...3 { bench.crash(number, survivors: .max, isReboot: true) }
        for _ in 1...3 {
            bench.start(3)
            #expect(bench.machines[3]?.node?.session == nil)
            bench.run(for: RecoveryTests.lease * 2)
            bench.crash(3, survivors: .max)
        }
        bench.start(3)
        bench.run(for: RecoveryTests.lease * 2)
        bench.step(3, .recover(LockRecovery()))
        #expect(bench.run(atMost: .seconds(10)) { bench.machines[3]?.node?.mayAcquire == true })
        #expect(bench.record.recoveryRefusals.isEmpty)
        #expect(bench.record.violations.isEmpty)
    }

    /// Forcing a new quorum raises the generation, so it would be impossible for a node that is
    /// already at the highest generation.
    @Test func `no message can move a node to the last generation`() {
        let bench = LockBench(seed: 56)
        bench.bootstrap(3)
        bench.crash(2, isReboot: true)
        bench.isolate(2)
        bench.start(2)
        // After a start, the node waits for a leader of its own generation. Let that wait pass.
        bench.run(for: bench.configuration.requestTimeout * (RollbackGuard.pollTimeouts + 1))
        func generation(after told: UInt32) -> UInt32? {
            let message = LockMessage.ofGeneration(told, .redirect(leader: LockBench.id(3)))
            bench.step(2, .received(message.encoded, from: LockBench.id(3)))
            return bench.machines[2]?.node?.generation
        }
        let furthest = 1 + GenerationGate.stepMax
        #expect(generation(after: .max) == 1)
        #expect(generation(after: furthest + 1) == 1)
        #expect(generation(after: furthest) == furthest)
        // A second jump in generation is refused until the request timeout has passed.
        #expect(generation(after: furthest + 1) == furthest)
        bench.run(for: bench.configuration.requestTimeout)
        #expect(generation(after: furthest + 1) == furthest + 1)
        bench.machines[2]?.node?.log.enter(generation: .max, isForcedHere: false)
        #expect(refusal(2, in: bench) == .noGenerationLeft)
    }

    @Test func `a token of an impossible generation does not count`() throws {
        var recovery = LockRecovery()
        for generation in [3, 9, .max] as [UInt32] {
            let token = FencingToken(generation: generation, index: 1)
            recovery.attempts.append(attempt(1, on: 1, token))
        }
        #expect(recovery.generation(upTo: 9) == 9)
        #expect(recovery.generation(upTo: 8) == 3)
        #expect(LockRecovery().generation(upTo: 9) == 0)
    }

    private func refusal(_ number: Int, in bench: LockBench) -> RecoveryRefusal? {
        guard let machine = bench.machines[number] else { return nil }
        return machine.node?.recoveryRefusal(at: machine.local(bench.now))
    }

    /// Two voters have lost their logs, so they still answer messages but never vote again.
    @Test func `voters that lost their logs block a forced quorum only for a while`()
        throws
    {
        let bench = LockBench(seed: 53)
        bench.bootstrap(3, settle: .seconds(8))
        try #require(bench.machines[3]?.node?.voters.count == 3)
        for voter in [1, 2] { bench.crash(voter) }
        bench.lostLogs = [1, 2]
        for voter in [1, 2] { bench.start(voter) }
        // `idleVoterTimeout` counts from the end of voter 3's lease, so recovery is still refused.
        bench.run(for: QuorumRecovery.idleVoterTimeout)
        #expect(refusal(3, in: bench) == .voters(inReach: 3, of: 3))
        #expect(refusal(1, in: bench) == .lostLog)
        let mayBegin = bench.run(atMost: QuorumRecovery.idleVoterTimeout) {
            refusal(3, in: bench) == nil
        }
        #expect(mayBegin)
        bench.step(3, .recover(LockRecovery()))
        #expect(bench.run(atMost: .seconds(10)) { bench.machines[3]?.node?.mayAcquire == true })
        #expect(bench.record.generations[3].map { $0 > 1 } == true)
        #expect(bench.record.violations.isEmpty)
    }

    /// All voters have rebooted and know no leader yet; then one of them is cut off from the lock's
    /// messages, but not from gossip.
    @Test func `silent voters are not mistaken for permanent non-voters`() throws {
        let bench = LockBench(seed: 56)
        bench.bootstrap(3, settle: .seconds(8))
        try #require(bench.machines[3]?.node?.voters.count == 3)
        for number in 1...3 { bench.crash(number, isReboot: true) }
        for number in 1...3 { bench.start(number) }
        let isTold = bench.run(atMost: .seconds(1)) {
            bench.machines[3]?.node?.recovery.idleVoterCount == 2
        }
        try #require(isTold)
        bench.filter = { wire, message in wire.from == 3 || wire.to == 3 ? nil : message }
        bench.run(for: QuorumRecovery.idleVoterTimeout + .seconds(1))
        #expect([1, 2].contains(leader(of: bench)))
        #expect(refusal(3, in: bench) == .voters(inReach: 3, of: 3))
    }

    @Test func `voters that can't agree for long are waited for as long as they try`() throws {
        let bench = LockBench(seed: 54)
        bench.bootstrap(3, settle: .seconds(8))
        try #require(bench.machines[3]?.node?.voters.count == 3)
        // Let no election succeed.
        bench.filter = { _, message in
            if case .raft(let raft) = message, case .preVoteReply = raft.content { return nil }
            return message
        }
        bench.crash(leader(of: bench))
        for number in 1...3 { bench.start(number) }
        bench.run(for: QuorumRecovery.idleVoterTimeout * 2)
        #expect(leader(of: bench) == 0)
        for number in 1...3 {
            #expect(refusal(number, in: bench) == .voters(inReach: 3, of: 3))
        }
    }

    @Test func `exactly one survivor may force a quorum, a voter if there is any`() throws {
        let bench = LockBench(seed: 55)
        bench.bootstrap(7)
        let isGrown = bench.run(atMost: .seconds(20)) {
            bench.machines[leader(of: bench)]?.node?.voters.count == 5
        }
        try #require(isGrown)
        // Let all nodes learn who the voters are.
        bench.run(for: RecoveryTests.lease)
        let voters = bench.machines[leader(of: bench)]?.node?.voters.map(LockBench.number) ?? []
        let others = (1...7).filter { !voters.contains($0) }
        try #require(voters.count == 5 && others.count == 2)
        func expectFirst(of survivors: [Int]) {
            bench.run(for: RecoveryTests.lease * 2)
            let first = LockBench.id(survivors[0])
            #expect(refusal(survivors[0], in: bench) == nil)
            for number in survivors.dropFirst() {
                #expect(refusal(number, in: bench) == .survivor(first))
            }
        }
        for voter in voters.suffix(3) { bench.crash(voter) }
        expectFirst(of: voters.prefix(2) + others)
        for voter in voters.prefix(2) { bench.crash(voter) }
        expectFirst(of: others)
    }

    @Test func `generations are nested once, and the first one is not named`() {
        let inner = LockMessage.leaving
        var writer = ByteWriter()
        writer.byte(10)
        writer.varint(1)
        inner.encode(into: &writer)
        #expect(throws: CodecError.notCanonical) { try LockMessage(decoding: writer.bytes) }
        let nested = LockMessage.ofGeneration(2, .ofGeneration(3, inner))
        #expect(throws: CodecError.malformed) { try LockMessage(decoding: nested.encoded) }
    }

    @Test func `intervals join as single dots do`() {
        var random = SeededGenerator(seed: 8)
        for _ in 0..<300 {
            var whole = BirthIntervals()
            var single = BirthIntervals()
            for _ in 0..<6 {
                let low = random.next() % 30
                let high = low + random.next() % 8
                whole.insert(low...high, of: BootID(1))
                for sequence in low...high {
                    single.insert(BirthDot(origin: BootID(1), sequence: sequence))
                }
            }
            #expect(whole == single)
        }
    }
}
