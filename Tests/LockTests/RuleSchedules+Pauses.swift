import Model

@testable import Lock
@testable import LockHarness

// MARK: - Paused tasks

extension RuleSchedules {
    /// Scenario: a request to drop a paused claim is applied late.
    ///
    /// By then the holder has returned, and a duplicate of that node has replaced the holder's
    /// session.
    func lateDrop() -> [String] {
        var driver = TableDriver()
        driver.table.mutation = configuration().mutation
        let node = LockBench.id(4)
        func open(_ session: UInt64, keeping kept: [ContainerID], on machine: UInt64) {
            let last = session == 1 ? nil : SessionID(session - 1)
            driver.apply(
                [
                    .openSession(
                        SessionID(session), keeping: kept, after: last, on: MachineID(machine))
                ],
                of: node)
        }
        open(1, keeping: [], on: 1)
        let request = AcquireRequest(
            task: Self.task, birth: LockBench.birth(Self.task), restart: .onNodeLoss,
            onPartition: .pause)
        guard
            case .granted(let token, _)? = driver.apply([.acquire(request, SessionID(1))], of: node)
                .first
        else { return ["nothing was claimed"] }
        let claim = ContainerID(task: Self.task, token: token)
        driver.apply([.expireSession(SessionID(1))], of: .none)
        open(2, keeping: [claim], on: 1)
        open(3, keeping: [], on: 2)
        driver.apply([.drop(claim, after: SessionID(1))], of: .none)
        return driver.notices.contains(.dropped(claim)) ? ["dropped under a valid lease"] : []
    }

    /// Scenario: a holder is cut off but keeps running, a duplicate of it replaces its session, and
    /// the lock is asked to drop its claim.
    func dropBesideACopy() -> [String] {
        let bench = pausingBench(4)
        claim(bench, 4)
        let opening = openingOfDuplicate(in: bench)
        bench.isolate(4)
        deliver(opening, to: leader(of: bench), in: bench)
        return dropWithoutPatience(in: bench)
    }

    /// A claim is dropped right after a new quorum is forced, while its holder, unaware of that,
    /// still has a valid lease.
    func dropRightAfterRecovery() -> [String] {
        let bench = pausingBench(5)
        claim(bench, 5)
        _ = recoverOnLastVoter(in: bench, knowing: attempt(of: 5, in: bench))
        bench.isolate(5)
        return dropWithoutPatience(in: bench)
    }

    /// A voter with a paused task forces a new quorum, unaware that another node has taken over the
    /// task.
    func recoveryOnAStaleTable() -> [String] {
        let bench = pausingBench(5)
        let first = leader(of: bench)
        let voters = (bench.machines[first]?.node?.voters ?? []).map(LockBench.number)
        let holder = voters.first { $0 != first } ?? 0
        let taker = (1...5).first { !voters.contains($0) } ?? 0
        claim(bench, holder)
        let known = attempt(of: holder, in: bench)
        bench.isolate(holder)
        let problems = dropWithoutPatience(in: bench)
        claim(bench, taker)
        guard bench.machines[taker]?.running[Self.task] != nil else {
            return problems + ["nobody has taken the task"]
        }
        for voter in voters where voter != holder { bench.crash(voter) }
        bench.step(holder, .recover(known))
        let isResumed = bench.run(atMost: Self.lease * 4) {
            bench.machines[holder].map { bench.isLive(Self.task, on: $0) } == true
        }
        // Ignore that the fencing token decreased: the stale table causes that even without a
        // mutation.
        let overlaps = bench.record.violations.filter { !$0.contains("fell from") }
        return overlaps + (isResumed ? [] : ["the task is stuck"])
    }

    /// The input for forcing a new quorum, listing this machine's claim as the task table would.
    private func attempt(of number: Int, in bench: LockBench) -> LockRecovery {
        var known = LockRecovery()
        known.attempts = [
            LockRecovery.Attempt(
                task: Self.task, birth: LockBench.birth(Self.task),
                token: bench.machines[number]?.running[Self.task] ?? .zero,
                session: bench.machines[number]?.session ?? .none, node: LockBench.id(number),
                isLive: true, waits: true, isLastAttempt: false)
        ]
        return known
    }

    private func pausingBench(_ count: Int) -> LockBench {
        let bench = LockBench(seed: 31, configuration: configuration())
        bench.partitionPolicies[Self.task] = .pause
        bench.bootstrap(count)
        return bench
    }

    /// Makes the leader drop the claims of absent holders at once, without waiting out their
    /// patience.
    private func dropWithoutPatience(in bench: LockBench) -> [String] {
        for _ in 0..<200 where bench.record.dropped.isEmpty {
            let leader = leader(of: bench)
            let claims = bench.machines[leader]?.node?.absentClaims.map(\.claim) ?? []
            bench.step(leader, .drop(claims))
            bench.run(for: .milliseconds(100))
        }
        return bench.record.violations
            + (bench.record.dropped.isEmpty ? ["nothing is dropped"] : [])
    }
}
