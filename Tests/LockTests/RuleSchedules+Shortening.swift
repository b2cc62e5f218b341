import Model

@testable import Lock
@testable import LockHarness

/// Test scenarios in which leases get shorter because a third voter joins.
///
/// Machine 1 is the leader, and machine 2 holds the task.
extension RuleSchedules {
    static let longLease = lease * 8

    /// The holder ignores the leader's request to shorten its lease, as release 0.1.0 does.
    func holderOfAnEarlierVersion() -> [String] {
        let bench = twoNodes()
        _ = dropLimits(in: bench)
        grow(bench, by: [3, 4])
        return loseHolder(in: bench)
    }

    /// Scenario: the holder's lease is shortened, its frozen guard misses the new deadline, and
    /// then its daemon dies.
    func frozenGuard() -> [String] {
        let bench = twoNodes()
        bench.machines[2]?.isGuardFrozen = true
        grow(bench, by: [3, 4])
        bench.crash(2)
        return loseHolder(in: bench)
    }

    /// Scenario: the holder's lease is shortened, the holder fails to write that to disk, and its
    /// daemon restarts.
    func restartWithTheLongLease() -> [String] {
        let bench = twoNodes()
        _ = dropLimits(in: bench)
        grow(bench, by: [3, 4])
        guard let holder = bench.machines[2] else { return ["no holder"] }
        (holder.refusesWrites, bench.filter) = (true, nil)
        bench.run(for: .seconds(1))
        bench.isolate(2)
        bench.crash(2)
        bench.start(2)
        guard let restored = holder.node?.session else { return ["no lease is restored"] }
        holder.promises[restored.id] = restored.leaseUntil
        return loseHolder(in: bench)
    }

    /// The answer to a renewal is delayed until the lease has been shortened.
    func lateLongRenewal() -> [String] {
        let bench = twoNodes()
        let answers = capture(bench, letsPass: false) { wire, message in
            if case .renewed = message { wire.to == 2 } else { false }
        }
        guard bench.run(atMost: Self.longLease, until: { !answers.wires.isEmpty }) else {
            return ["no renewal is answered"]
        }
        bench.filter = nil
        grow(bench, by: [3, 4])
        deliver(answers.wires, to: 2, in: bench)
        return loseHolder(in: bench)
    }

    /// Scenario: the holder's confirmation of a shortened lease is delayed.
    ///
    /// Meanwhile the third voter leaves, which makes leases long again, and then a new third voter
    /// joins.
    func confirmationFromBeforeALongLease() -> [String] {
        let bench = twoNodes()
        let confirmations = capture(bench, letsPass: false) { wire, message in
            if case .leaseLimited = message { wire.from == 2 } else { false }
        }
        grow(bench, by: [3])
        bench.step(3, .leaveVoters)
        bench.run(for: .seconds(1))
        bench.machines[3]?.hasLeft = true
        bench.crash(3)
        bench.run(for: .seconds(4))
        _ = dropLimits(in: bench)
        grow(bench, by: [4, 5])
        deliver(confirmations.wires, to: 1, in: bench)
        return loseHolder(in: bench, to: 4)
    }

    /// Scenario: a duplicate of the holder replaces the holder's session, confirms the shortened
    /// lease, and is switched off.
    func copyConfirms() -> [String] {
        let bench = twoNodes(onPartition: .wait)
        bench.filter = { wire, message in wire.from == 2 ? nil : message }
        bench.mailboxes[2] = 102
        bench.clone(2)
        bench.run(for: .seconds(1))
        grow(bench, by: [3, 4])
        bench.crash(102)
        bench.run(for: Self.lease * 2)
        bench.step(1, .forget(LockBench.id(2)))
        bench.run(for: .seconds(1))
        let isRefused = bench.record.forgets.last?.isRefused == true
        return isRefused ? [] : ["the node is forgotten within the original's lease"]
    }

    func newLeaderAndAnUnconfirmedLease() -> [String] {
        let bench = twoNodes()
        _ = dropLimits(in: bench)
        grow(bench, by: [3, 4])
        bench.isolate(2)
        bench.crash(1)
        bench.start(1)
        return loseHolder(in: bench)
    }

    /// A new quorum is forced on three survivors that do not know of the holder's long lease.
    ///
    /// With three voters, the new lock would normally use short leases.
    func threeVotersWhileRecovering() -> [String] {
        let bench = twoNodes()
        _ = dropLimits(in: bench)
        grow(bench, by: [3])
        grow(bench, by: [4, 5, 6])
        bench.isolate(2)
        for voter in [1, 3] { bench.crash(voter) }
        bench.run(for: Self.lease + .seconds(1))
        bench.step(4, .recover(LockRecovery()))
        return loseHolder(in: bench, to: 4)
    }

    // MARK: Tools

    func twoNodes(onPartition: PartitionPolicy = .rerun) -> LockBench {
        var configuration = configuration()
        configuration.leaseLengthWithFewVoters = Self.longLease
        let bench = LockBench(seed: 31, configuration: configuration)
        bench.partitionPolicies[Self.task] = onPartition
        bench.bootstrap(2)
        claim(bench, 2)
        return bench
    }

    func grow(_ bench: LockBench, by numbers: [Int]) {
        for number in numbers { bench.add(number) }
        bench.run(for: .seconds(3))
    }

    private func dropLimits(in bench: LockBench) -> Capture {
        capture(bench, letsPass: false) { wire, message in
            if case .limitLease = message { wire.to == 2 } else { false }
        }
    }

    /// Cuts the holder off, and lets `heir` request the task until it is granted.
    private func loseHolder(in bench: LockBench, to heir: Int = 3) -> [String] {
        bench.isolate(2)
        for _ in 0..<50 where bench.record.grants < 2 {
            claim(bench, heir)
            bench.run(for: .milliseconds(700))
        }
        return bench.record.violations + (bench.record.grants == 2 ? [] : ["the task is stuck"])
    }
}
