import Cluster
import Gossip
import Model
import NodeInspection

/// Checks the invariants of multi-node tasks against the container runtimes.
///
/// Two invariants are checked elsewhere. `Checker` finds a rank that runs twice at once, since a
/// rank keeps its ID across attempts. The check that all tasks end after the faults finds tasks
/// that block each other.
extension World {
    /// Checks that a node requests rank 0 only if its table shows room for all ranks.
    func checkRoom(forRanksOf machine: Machine) {
        guard ranks.isOn, let task = machine.node?.ask({ $0.askedWithoutRoom }) else { return }
        checker.fail("\(machine.name) asked for \(task), but too few nodes have room", at: now)
    }

    /// Records that the lock has granted a task or rank.
    func noteRankGrant(_ task: TaskID) { if ranks.isOn { ranks.granted.insert(task) } }

    /// Checks that a rank preempts nothing until the lock has granted all ranks.
    func checkRanksAreClaimed(before stop: Preemption, on machine: Machine) {
        guard let job = job(owning: stop.task), let count = job.spec.ranks?.count,
            !ranks.granted.isSuperset(of: (0..<count).map(RankNames(task: job.id).id))
        else { return }
        checker.fail(
            "\(machine.name) preempted \(stop.victim) before \(job.id) had its nodes", at: now)
    }

    /// Checks that a rank's container is listed in its roster, and that all ranks got the same
    /// roster.
    func checkRank(_ spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard ranks.isOn, let job = job(owning: id.task), let count = job.spec.ranks?.count
        else { return }
        let subject = "\(machine.name) created \(id)"
        guard let roster = spec.ranks?.roster, let number = spec.ranks?.number,
            id.task == RankNames(task: job.id).id(of: number), roster.entries.count == count,
            roster.entries[number].token == id.token, roster.entries[number].node == machine.key.id
        else { return checker.fail("\(subject) outside a roster", at: now) }
        let attempt = ContainerID(task: job.id, token: roster.token)
        let first = ranks.attempts[attempt] ?? RankWorkload.Attempt(roster: roster)
        (ranks.attempts[attempt], ranks.containers[id]) = (first, (attempt, number))
        if first.roster != roster || Set(roster.entries.map(\.node)).count != count {
            checker.fail("\(subject) with a second roster, or two ranks on one node", at: now)
        }
        if spec.checkpoint?.start != roster.checkpoint {
            checker.fail("\(subject) from another checkpoint than the other ranks", at: now)
        }
        guard number > 0, let tree = roster.checkpoint?.tree.digest else { return }
        checkWhole(tree, of: job.id, for: id, on: machine)
        self.count(.rankResumed)
    }

    /// Records that a rank's container was created.
    func rankCreated(_ id: ContainerID) {
        guard let (attempt, rank) = ranks.containers[id] else { return }
        ranks.attempts[attempt]?.created.insert(rank)
    }

    /// Checks that a rank starts only once all its roster's containers exist, and not before rank
    /// 0.
    func rankStarted(_ id: ContainerID, on machine: Machine) {
        guard let (key, rank) = ranks.containers[id], var attempt = ranks.attempts[key]
        else { return }
        count(.rankStarted)
        attempt.started.insert(rank)
        ranks.attempts[key] = attempt
        guard attempt.created.count < attempt.roster.entries.count || !attempt.started.contains(0)
        else { return }
        checker.fail("\(machine.name) started \(id) before its roster was ready", at: now)
    }

    /// Records a rank's exit; if a rank of an `mpi` program fails, makes the other ranks fail too.
    func rankEnded(_ id: ContainerID, exit: ExitStatus?, on machine: Machine) {
        guard let (attempt, rank) = ranks.containers[id] else { return }
        let cause = machine.runtime[id]?.endCause
        if cause == .orphaned { count(.rankOrphaned) }
        if exit == nil || [.drained, .handedBack, .forfeited, .orphaned].contains(cause) {
            ranks.attempts[attempt]?.lost.insert(rank)
        } else if let exit {
            if cause == nil { ranks.attempts[attempt]?.exits[rank] = exit.code }
            if rank > 0, exit.code != 0 || cause == .timedOut {
                checker.exited(attempt.task, with: exit, because: cause)
            }
        }
        guard exit?.code != 0, job(of: attempt.task)?.spec.command[0] == "mpi" else { return }
        for other in disks where other !== machine {
            let peers = other.runtime.ids.filter { ranks.containers[$0]?.attempt == attempt }
            schedule(peers.compactMap(other.runtime.failing), on: other)
        }
    }

    /// Checks that a multi-node attempt is marked complete or failed only after all its ranks have
    /// stopped, and only if no rank was lost.
    func checkRanks(of task: TaskID, on machine: Machine) {
        guard ranks.isOn, job(of: task)?.spec.ranks != nil, let node = machine.node,
            let status = node.task(task), let row = status.attempts.last
        else { return }
        if node.hasEnded(task) { checkOutputs(of: status, on: machine) }
        let id = ContainerID(task: task, token: row.token)
        guard row.ended != nil else { return }
        let isNew = ranks.counted.insert(id).inserted
        guard let attempt = ranks.attempts[id], attempt.started.contains(0) else {
            return isNew && row.phase == .lost ? count(.abandoned) : ()
        }
        let isAnyLost = !attempt.lost.subtracting([0]).isEmpty
        if row.phase == .lost, isNew, isAnyLost, attempt.exits[0] == 1 { count(.lostBehindExit) }
        guard row.phase == .complete || row.phase == .failed else { return }
        if isNew { count(row.phase == .complete ? .complete : .failed) }
        let subject = "\(machine.name) shows \(id) as \(row.phase)"
        if isAnyLost {
            checker.fail("\(subject), but a rank was lost", at: now)
        }
        let runs = disks.contains { other in
            other.runtime.ids.contains {
                ranks.containers[$0]?.attempt == id && other.runtime[$0]?.phase == .running
            }
        }
        if runs { checker.fail("\(subject), but a rank still runs", at: now) }
        let needed = status.spec.ranks?.hasLauncher == true ? 1 : attempt.roster.entries.count
        if row.phase == .complete, !(0..<needed).allSatisfy({ attempt.exits[$0] == 0 }) {
            checker.fail("\(subject), but not all ranks exited with 0", at: now)
        }
    }

    /// Describes a rank that is still open although its task has ended, if any.
    func unsettledRank(among present: [Machine]) -> String? {
        for (rank, task) in ranks.owners.sorted(by: { $0.key < $1.key }) {
            for machine in present {
                guard let node = machine.node, node.hasEnded(task) || checker.isCollected(task),
                    !node.hasEnded(rank), node.task(rank) != nil
                else { continue }
                return "\(machine.name) has the open rank \(rank) of the ended task \(task)"
            }
        }
        return nil
    }

    /// Checks that a node shows the outputs stored by the ranks of the final attempt.
    private func checkOutputs(of status: TaskStatus, on machine: Machine) {
        let others = status.ranks.dropFirst()
        let isWhole = arrayChecker.close(of: status.id)?.reason.rankZero != nil
        guard isWhole || status.state == .complete, !checker.isCollected(status.id) else { return }
        ranks.outputs[status.id] = others.map(\.outputs)
        for rank in others {
            let id = rank.attempt.map { ContainerID(task: rank.id, token: $0.token) }
            guard id.map({ outputChecker.mayShow(rank.outputs, of: $0) }) != true else { continue }
            checker.fail(
                "\(machine.name) lacks the outputs of rank \(rank.number) of \(status.id)", at: now)
        }
    }

    private func count(_ activity: RankActivity) { counts.ranks[activity, default: 0] += 1 }
}
