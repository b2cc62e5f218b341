import Cluster
import Gossip
import Model
import NodeInspection
import ProtocolInspection

/// The convergence checks after the faults have ended.
extension World {
    /// Whether every task has ended for good, nothing runs, and all present nodes agree.
    var isSettled: Bool {
        // Cheap first check: a task that no node has shown as ended is not settled.
        let isAnyOpen = clients.jobs.contains { job in
            checker.outcome(of: job.id) == nil && !job.mayWaitForCopy && !isExcused(job)
        }
        return !isAnyOpen && unsettled == nil
    }

    /// The machines that must settle: all except the absent minority.
    private var present: [Machine] { machines.filter { !absentees.contains($0.index) } }

    /// Describes what is not settled yet, if anything; cheap checks come first.
    private var unsettled: String? {
        for machine in present {
            guard let node = machine.node else { return "\(machine.name) is down" }
            if machine.frozenUntil > now { return "\(machine.name) is frozen" }
            if machine.isOlder { return "\(machine.name) is not upgraded" }
            if !node.isMember { return "\(machine.name) has not joined" }
        }
        if isCopyAround, let duplicateNode {
            return
                "duplicate \(duplicateNode.name) remains: \(duplicateNode.node == nil ? "down" : "running")"
        }
        if let reason = unsettledDrain(among: present) { return reason }
        if let reason = unsettledLimits(among: present) { return reason }
        if let reason = differingData(among: present) { return reason }
        if let reason = unsettledSchedule(among: present) { return reason }
        for job in clients.jobs {
            if let reason = unsettled(job) { return reason }
        }
        if let reason = unsettledRank(among: present) { return reason }
        if let reason = differingUpdates(among: present) { return reason }
        if absentees.isEmpty, checker.isAnythingLive { return "a task is still running" }
        for machine in present where !machine.runtime.isEmpty {
            let rest = machine.runtime.ids.first.map(\.description) ?? ""
            return "\(machine.name) still has container \(rest)"
        }
        return unsettledNodes
    }

    private func unsettled(_ job: Job) -> String? {
        if isExcused(job) { return nil }
        // All nodes must know of an accepted cancel request, unless the task has ended as canceled.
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

    /// Whether a machine shows a job as ended, and the job needs no further checks.
    ///
    /// This is much cheaper than fetching the job's status.
    private func isShownAsEnded(_ job: Job, by machine: Machine) -> Bool {
        !job.mustShowNewerFields(unlessAway: isAway) && machine.node?.hasEnded(job.id) == true
    }

    /// Whether nodes drop ended tasks within this run.
    var isCollecting: Bool { clients.shortestKeeping < .seconds(600) }

    /// Whether a task may stay unfinished, because of a lost disk, an absent node or its parents.
    func isExcused(_ job: Job) -> Bool {
        if !job.disks.isEmpty, job.disks.allSatisfy({ isAway($0) }) { return true }
        if isExcusedByParent(job) { return true }
        guard !absentees.isEmpty else { return false }
        // Excuse a task with `--on-partition wait`, which may be stuck on an absent node. The final
        // `return` excuses an unacknowledged task if its client retries only on an absent node.
        if job.spec.onPartition == .wait || awaitsForeigner(job) || awaitsFolder(job) {
            return true
        }
        if let count = job.spec.ranks?.count,
            count > present.count(where: { $0.index != software.foreigner })
        {
            return true
        }
        return !job.isAcknowledged && isCollecting
            && job.machine.map { absentees.contains($0) } ?? false
    }

    /// Whether a disk is lost, or in a machine that is kept down or cut off.
    func isAway(_ disk: DiskIdentity) -> Bool {
        disk.machine >= machines.count || machines[disk.machine].incarnation != disk.incarnation
            || absentees.contains(disk.machine)
    }

    private var unsettledNodes: String? {
        var table: [UInt8]?
        let present = present
        let count = present.count
        let byID = Dictionary(present.map { ($0.key.id, $0) }) { first, _ in first }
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
                guard let known = byID[member.id] else { continue }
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

    /// Describes the first task about which two nodes disagree.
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

    /// Reports a violation if the cluster has not converged.
    func checkSettled() {
        guard checker.violation == nil, let unsettled else { return }
        let minority = absentees.sorted().map { machines[$0].name }.joined(separator: ", ")
        checker.fail(
            "the cluster did not converge\(minority.isEmpty ? "" : " without \(minority)"): "
                + unsettled, at: now)
    }

    /// Runs until all requests so far are answered; one that times out is a violation.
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

    /// The reply timeout in nanoseconds; longer for requests that first wait for a file tree.
    func answerMax(for purpose: Clients.Purpose) -> Int64 {
        let treeWait: Duration =
            switch purpose {
            case .submit(let number) where !clients.jobs[number].uploads.isEmpty:
                blobTiming.copyTimeMax
            case .files(.copyInputs), .copyData: blobTiming.copyTimeMax
            case .files(.snapshot): blobTiming.storeWait
            default: .zero
            }
        return (scenario.answerMax * scenario.absenceScale + treeWait).nanoseconds
    }
}
