import Model

@testable import Lock
@testable import LockHarness

// MARK: - Copies of a data directory

extension RuleSchedules {
    /// While a node is cut off, its duplicate on another machine opens a session under the same
    /// node ID.
    func clonedDirectory() -> [String] {
        let bench = bench(4, claimer: 4)
        let opening = openingOfDuplicate(in: bench)
        bench.isolate(4)
        let other = leader(of: bench)
        deliver(opening, to: other, in: bench)
        for _ in 0..<8 {
            claim(bench, other)
            bench.run(for: .seconds(1))
        }
        let isFree = bench.machines[other]?.running[RuleSchedules.task] != nil
        return bench.record.violations + (isFree ? [] : ["the task is stuck"])
    }

    /// Two machines boot from a disk image of a third machine, which no longer runs.
    func goldenImage() -> [String] {
        let bench = bench(4)
        bench.areMachinesAlike = true
        bench.crash(4)
        bench.clone(4)
        // Deliver node 4's messages to this duplicate, since real peers reply to the instance that
        // they last heard from.
        bench.mailboxes[4] = 104
        bench.run(for: .seconds(3))
        claim(bench, 104)
        let wasHeld = bench.machines[104]?.running[RuleSchedules.task] != nil
        bench.mailboxes[4] = 204
        bench.clone(4, as: 200)
        for place in [204, 104, 204] {
            bench.mailboxes[4] = place
            for _ in 0..<12 {
                bench.run(for: .milliseconds(500))
                claim(bench, leader(of: bench))
            }
        }
        return bench.record.violations + (wasHeld ? [] : ["nobody ever held the task"])
    }

    /// The leader is cut off and its duplicate claims a task; then the original becomes leader
    /// again and replaces the duplicate's session.
    func copyOfTheLeader() -> [String] {
        // Long leases, so that none expires.
        let bench = LockBench(seed: 31, configuration: configuration(leaseLength: .seconds(60)))
        bench.knowsCopies = true
        bench.bootstrap(3)
        let original = leader(of: bench)
        let copy = original + 100
        bench.isolate(original)
        bench.run(for: .seconds(3))
        bench.mailboxes[original] = copy
        bench.clone(original)
        bench.run(for: .seconds(2))
        claim(bench, copy)
        guard bench.machines[copy]?.running[RuleSchedules.task] != nil else {
            return ["the copy never held the task"]
        }
        bench.crash(copy)
        bench.mailboxes = [:]
        // Drop the original node's lock requests, so that it cannot open a session until it is the
        // leader itself.
        _ = capture(bench, letsPass: false) { $0.from == original && isRequest($1) }
        for _ in 0..<20 where leader(of: bench) != original {
            bench.heal()
            bench.run(for: .seconds(1))
            let other = leader(of: bench)
            if other != original, other != 0 { bench.isolate(other) }
            bench.run(for: .seconds(1))
        }
        bench.heal()
        guard leader(of: bench) == original else { return ["the original never led again"] }
        for _ in 0..<4 {
            bench.openSession(original)
            bench.run(for: .milliseconds(500))
            claim(bench, original)
        }
        return bench.record.violations
    }

    /// Runs every case of `Copy`.
    ///
    /// In each, a claim's holder is cut off but keeps running, while a duplicate of that node opens
    /// a session.
    func copyOfACutOffHolder() -> [String] {
        Copy.allCases.flatMap(copy)
    }

    enum Copy: CaseIterable {
        /// A duplicate of the holder opens a session that lacks the holder's claim, before or after
        /// the holder's lease ends.
        case asksWithinTheLease, asksAfterTheLease
        /// A duplicate of the holder finds the claim on its copied disk, takes the claim over, and
        /// releases it.
        case namesTheClaim
        /// During the task's last allowed attempt, a duplicate of the holder opens a session that
        /// lacks the holder's claim.
        case asksDuringTheLastAttempt
    }

    func copy(_ copy: Copy) -> [String] {
        switch copy {
        case .asksWithinTheLease: waitingCopy(after: .zero)
        case .asksAfterTheLease: waitingCopy(after: RuleSchedules.lease * 2)
        case .namesTheClaim: namingCopy()
        case .asksDuringTheLastAttempt:
            copyDuringTheLastAttempt(isCutOff: true) + copyDuringTheLastAttempt(isCutOff: false)
        }
    }

    /// A duplicate replaces the session of a holder whose task may not restart.
    ///
    /// The lock must close the task as lost, even if the holder keeps renewing, but only once the
    /// holder can no longer start the task.
    private func copyDuringTheLastAttempt(isCutOff: Bool) -> [String] {
        let bench = LockBench(seed: 31, configuration: configuration())
        bench.restartPolicies[RuleSchedules.task] = .never
        bench.bootstrap(4)
        claim(bench, 4)
        guard let holder = bench.machines[4], bench.isLive(RuleSchedules.task, on: holder) else {
            return ["nothing was claimed"]
        }
        let opening = openingOfDuplicate(in: bench)
        if isCutOff { bench.isolate(4) }
        deliver(opening, to: leader(of: bench), in: bench)
        let isLost = bench.run(atMost: RuleSchedules.lease * 2) {
            bench.record.outcomes[RuleSchedules.task]?.kind == .lost
        }
        let isEarly = isLost && bench.isLive(RuleSchedules.task, on: holder)
        return bench.record.violations + (isLost ? [] : ["the task has no end"])
            + (isEarly ? ["it is lost, and its holder may start it yet"] : [])
    }

    private func waitingCopy(after span: Duration) -> [String] {
        let bench = LockBench(seed: 31, configuration: configuration())
        bench.partitionPolicies[RuleSchedules.task] = .wait
        bench.bootstrap(4)
        claim(bench, 4)
        bench.isolate(4)
        bench.run(for: span)
        bench.mailboxes[4] = 104
        bench.clone(4)
        for _ in 0..<16 {
            claim(bench, leader(of: bench))
            bench.run(for: .milliseconds(500))
        }
        var problems = bench.record.violations
        if bench.record.claimsElsewhere[104] != 1 { problems.append("the copy was not told") }
        // Stop the duplicate and heal the partition; the holder must still have its claim.
        bench.crash(104)
        bench.mailboxes = [:]
        bench.heal()
        bench.run(for: .seconds(4))
        guard bench.machines[4]?.running[RuleSchedules.task] != nil else {
            return problems + bench.record.violations + ["the holder has lost its claim"]
        }
        bench.release(4, RuleSchedules.task)
        bench.run(for: .milliseconds(300))
        for _ in 0..<4 { claim(bench, leader(of: bench)) }
        if bench.record.grants < 2 { problems.append("the task is stuck") }
        return problems + bench.record.violations
    }

    private func namingCopy() -> [String] {
        let bench = bench(4, claimer: 4)
        guard let token = bench.machines[4]?.running[RuleSchedules.task] else {
            return ["nothing was claimed"]
        }
        bench.isolate(4)
        bench.mailboxes[4] = 104
        bench.opensSessions = false
        bench.clone(4)
        bench.step(104, .openSession(keeping: [(RuleSchedules.task, token)]))
        for _ in 0..<16 {
            claim(bench, leader(of: bench))
            bench.run(for: .milliseconds(500))
        }
        let isFree = bench.record.grants > 1
        return bench.record.violations + (isFree ? [] : ["the task is stuck"])
    }

    /// Scenario: one of three voters is duplicated, and a partition leaves a majority on each side.
    ///
    /// One side has the original and the leader; the other has the duplicate and the third voter.
    func copyOfAVoter() -> [String] {
        let bench = bench(3)
        bench.knowsCopies = true
        let leader = leader(of: bench)
        let others = (1...3).filter { $0 != leader }
        let (follower, third) = (others[0], others[1])
        bench.clone(follower)
        bench.cut(follower + 100, from: [leader, follower])
        bench.cut(third, from: [leader, follower])
        bench.privateMail[LockBench.Cut(from: third, to: follower)] = follower + 100
        claim(bench, leader)
        bench.run(for: .milliseconds(300))
        let isHeld = bench.machines[leader]?.running[RuleSchedules.task] != nil
        for _ in 0..<40 {
            claim(bench, third)
            bench.run(for: .milliseconds(500))
        }
        return bench.record.violations + (isHeld ? [] : ["nobody ever held the task"])
    }

    /// Starts a duplicate of machine 4, and returns its intercepted request to open a session.
    func openingOfDuplicate(in bench: LockBench) -> [LockBench.Wire] {
        let requests = capture(bench, letsPass: false) { $0.from == 104 && isRequest($1) }
        bench.clone(4)
        bench.run(for: .milliseconds(5))
        bench.filter = nil
        bench.isolate(104)
        return Array(requests.wires.prefix(1))
    }
}
