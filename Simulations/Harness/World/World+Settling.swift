import Cluster
import Gossip
import Model
import NodeInspection
import ProtocolInspection

/// What must hold once nothing goes wrong any more.
extension World {
    /// Whether every task has ended for good, nothing runs, and all nodes that are there know the
    /// same.
    var isSettled: Bool {
        // What no node has shown as ended is not settled; this is much cheaper than asking all.
        let isAnyOpen = clients.jobs.contains { job in
            checker.outcome(of: job.id) == nil && !job.mayWaitForCopy && !isExcused(job)
        }
        return !isAnyOpen && unsettled == nil
    }

    /// The machines that must have settled: all, or those that the minority has left alone.
    private var present: [Machine] { machines.filter { !absentees.contains($0.index) } }

    /// What is not settled yet, in words; cheap checks come first.
    private var unsettled: String? {
        for machine in present {
            guard let node = machine.node else { return "\(machine.name) is down" }
            if machine.frozenUntil > now { return "\(machine.name) is frozen" }
            if machine.isOlder { return "\(machine.name) is not upgraded" }
            if !node.isMember { return "\(machine.name) has not joined" }
        }
        if isCopyAround, let impostor {
            return
                "duplicate \(impostor.name) remains: \(impostor.node == nil ? "down" : "running")"
        }
        if let reason = unsettledDrain(among: present) { return reason }
        if let reason = unsettledLimits(among: present) { return reason }
        if let reason = unsettledSchedule(among: present) { return reason }
        for job in clients.jobs {
            if let reason = unsettled(job) { return reason }
        }
        if let reason = unsettledRank(among: present) { return reason }
        if absentees.isEmpty, checker.isAnythingLive { return "a task is still running" }
        for machine in present where !machine.runtime.isEmpty {
            let rest = machine.runtime.ids.first.map(\.description) ?? ""
            return "\(machine.name) still has container \(rest)"
        }
        return unsettledNodes
    }

    private func unsettled(_ job: Job) -> String? {
        if isExcused(job) { return nil }
        // Who has closed it as canceled need not say by whose wish.
        if let disk = job.cancelDisk, !isAway(disk), checker.outcome(of: job.id) != .canceled {
            for machine in present {
                guard let status = machine.node?.task(job.id), !status.isCancelRequested else {
                    continue
                }
                return "\(machine.name) does not know that task \(job.id) was canceled"
            }
        }
        guard job.isAcknowledged else { return "task \(job.id) was never acknowledged" }
        for machine in present where !isShownAsEnded(job, by: machine) {
            guard let status = machine.node?.task(job.id) else {
                if checker.outcome(of: job.id) != nil, isCollecting { continue }
                return "task \(job.id) was acknowledged, but \(machine.name) lacks it"
            }
            if !job.mayWaitForCopy, !status.state.isTerminal || status.isUnconfirmed {
                return "task \(job.id) has not ended on \(machine.name): "
                    + "\(status.state.rawValue), token \(status.token?.description ?? "none"), "
                    + "on \(status.nodeName ?? "no node"), "
                    + (status.isUnconfirmed ? "unconfirmed" : "")
            }
            if job.mustShowNewerFields(unlessAway: isAway),
                machine.node?.newerFields(of: job.id).isEmpty == true
            {
                return
                    "\(machine.name) lost the fields that a newer version wrote to task \(job.id)"
            }
        }
        return nil
    }

    /// Whether there is nothing to be said against what a machine knows of a job; much cheaper than
    /// to ask for all of it.
    private func isShownAsEnded(_ job: Job, by machine: Machine) -> Bool {
        !job.mustShowNewerFields(unlessAway: isAway) && machine.node?.hasEnded(job.id) == true
    }

    /// Whether nodes drop ended tasks within this run.
    var isCollecting: Bool { clients.shortestKeeping < .seconds(600) }

    /// Whether nobody who is there can be expected to bring the task to its end.
    func isExcused(_ job: Job) -> Bool {
        if !job.disks.isEmpty, job.disks.allSatisfy({ isAway($0) }) { return true }
        if isExcusedByParent(job) { return true }
        guard !absentees.isEmpty else { return false }
        // A task that waits for its node may wait for one that is away; a client that stays with
        // its node may wait for it, too.
        if job.spec.onPartition == .wait { return true }
        if let count = job.spec.ranks?.count,
            count > RankWorkload.nodeCount(for: job.spec, among: present.count)
        {
            return true
        }
        // The others may know an absent node as older, and then refuse what it lacks.
        if !job.isAcknowledged, isBeyondOlderNodes(job.spec) { return true }
        return !job.isAcknowledged && isCollecting
            && job.machine.map { absentees.contains($0) } ?? false
    }

    /// Whether a disk is lost, or in a machine that is away.
    private func isAway(_ disk: DiskIdentity) -> Bool {
        disk.machine >= machines.count || machines[disk.machine].incarnation != disk.incarnation
            || absentees.contains(disk.machine)
    }

    private var unsettledNodes: String? {
        var table: [UInt8]?
        let count = present.count
        let mayHang = clients.jobs.contains(where: \.mayWaitForCopy)
        for machine in present {
            guard let node = machine.node else { continue }
            let alive = node.aliveCount
            if alive != count {
                return "\(machine.name) sees \(alive) of \(count) members alive"
            }
            if !node.hasLease { return "\(machine.name) has no lease" }
            let own = node.tableBytes()
            if let table, table != own {
                return "the tables of \(present[0].name) and \(machine.name) differ"
                    + difference(present[0], machine)
            }
            table = own
            for member in node.nodes(at: machine.clock.local(at: now)) {
                guard let known = present.first(where: { $0.key.id == member.id }) else { continue }
                if member.runningCount != 0, !mayHang {
                    return "\(machine.name) shows \(member.name) running "
                        + "\(member.runningCount) tasks"
                }
                if let reason = unsettledDisk(of: member, shownBy: machine) { return reason }
                if member.version != version(of: known) {
                    return "\(machine.name) shows \(member.name) at version "
                        + member.version
                }
            }
        }
        return unsettledImageOwners
    }

    /// The first task about which two nodes disagree, in words.
    private func difference(_ left: Machine, _ right: Machine) -> String {
        for job in clients.jobs {
            let here = left.node?.task(job.id)
            let there = right.node?.task(job.id)
            if here != there {
                return ": \(job.id) is \(String(describing: here)) "
                    + "and \(String(describing: there))"
            }
        }
        return ", although every task has the same status"
    }

    /// Fails with what is not settled.
    func checkSettled() {
        guard checker.violation == nil, let unsettled else { return }
        let minority = absentees.sorted().map { machines[$0].name }.joined(separator: ", ")
        checker.fail(
            "the cluster did not converge\(minority.isEmpty ? "" : " without \(minority)"): "
                + unsettled, at: now)
    }

    /// Goes on until everything that was asked so far is answered, and fails with what never is.
    func checkAnswers() {
        let last = RequestID(lastRequest)
        let start = now
        while checker.violation == nil, let (request, entry) = clients.unanswered(upTo: last) {
            let end = start + answerMax(for: entry.purpose)
            guard now < end else {
                return checker.fail(
                    "\(place(entry.machine).name) never answered request \(request.value) "
                        + "(\(entry.purpose))", at: now)
            }
            run(until: min(end, now + 500_000_000))
        }
    }

    /// How long an answer may take, in nanoseconds; some first wait for a tree, within a bound.
    func answerMax(for purpose: Clients.Purpose) -> Int64 {
        let treeWait: Duration =
            switch purpose {
            case .submit(let number) where !clients.jobs[number].uploads.isEmpty:
                blobTiming.copyTimeMax
            case .files(.copyInputs): blobTiming.copyTimeMax
            case .files(.snapshot): blobTiming.storeWait
            default: .zero
            }
        return (scenario.answerMax * scenario.absenceScale + treeWait).nanoseconds
    }
}
