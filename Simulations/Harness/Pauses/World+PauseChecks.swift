import Cluster
import Gossip
import Lock
import Model
import NodeInspection

/// Invariants of paused attempts; `Checker` verifies that no two attempts run at once.
extension World {
    /// The kinds of fault after which a node may lose a claim that the leader did not drop.
    ///
    /// Each destroys or duplicates the node's identity, or makes a disk or the lock forget the
    /// claim.
    private static let claimLosses: [FaultKind] = [
        .wipe, .rollback, .clone, .evict, .recover, .fulldisk,
    ]

    /// Checks that a running attempt is not one that the leader has dropped.
    func checkUndropped(_ id: ContainerID, on machine: Machine) {
        guard pauses.dropped.contains(id) else { return }
        checker.fail("\(id) runs on \(machine.name) after it was dropped", at: now)
    }

    /// Notes the attempts that a machine reports as lost while a duplicate of its node runs them.
    ///
    /// The cluster sees that the node is back without those attempts, so it may drop them at once.
    func noteDisowned(_ task: TaskID, by machine: Machine) {
        guard pauses.isOn, duplicateNode?.key.id == machine.key.id,
            let duplicate = disks.first(where: { $0 !== machine && $0.key.id == machine.key.id })
        else { return }
        for row in machine.node?.task(task)?.attempts ?? [] where row.phase == .lost {
            let id = ContainerID(task: task, token: row.token)
            if duplicate.runtime[id] != nil { pauses.disowned.insert(id) }
        }
    }

    /// Checks that the leader drops an attempt only if the attempt is not running and its patience
    /// has expired.
    func checkDrop(of id: ContainerID, by leader: Machine) {
        guard pauses.dropped.insert(id).inserted else { return }
        for machine in disks where machine.runtime[id]?.phase == .running {
            guard let frozen = machine.runtime[id]?.frozenSince else {
                if machine.pausedUntil <= now { checkUndropped(id, on: machine) }
                continue
            }
            count(.dropped)
            if pauses.lastStart < frozen, isInVain(dropping: id, of: machine, on: leader) {
                checker.fail(
                    "\(leader.name) dropped \(id) although no other node has room", at: now)
            }
            let length = Duration.nanoseconds(now - frozen)
            guard let owed = patience(with: id, pausedFor: length, on: leader), length < owed
            else { continue }
            checker.fail(
                "\(leader.name) dropped \(id) after \(length), within its patience of \(owed)",
                at: now)
        }
    }

    /// Checks that a node gives up a running `pause` attempt only if the leader dropped its claim.
    func checkForfeit(of id: ContainerID, on machine: Machine) {
        guard let container = machine.runtime[id], container.onPartition == .pause,
            container.phase == .running, !pauses.dropped.contains(id),
            Self.claimLosses.allSatisfy({ counts.incidents[$0] == nil })
        else { return }
        checker.fail("\(machine.name) gave up \(id), which was not dropped", at: now)
    }

    /// Whether dropping a claim is useless, because no other node has room to rerun the task.
    private func isInVain(dropping id: ContainerID, of holder: Machine, on leader: Machine) -> Bool
    {
        guard let node = leader.node, let job = job(owning: id.task), !job.isCancelRequested,
            job.spec.restart != .never, !pauses.disowned.contains(id), !scenario.hasTimedWork,
            Self.claimLosses.allSatisfy({ counts.incidents[$0] == nil }),
            let attempts = node.task(id.task)?.attempts, attempts.count == 1,
            attempts[0].started != nil,
            job.spec.runsAgain(after: .loss, .first),
            clients.jobs.allSatisfy({
                $0.spec.array == nil && $0.spec.ranks == nil && !$0.spec.isPreemptible
                    && node.task($0.id)?.state != .claimed
            })
        else { return false }
        let time = leader.clock.local(at: now)
        return node.ask { $0.nodes(at: time) }.allSatisfy {
            $0.id == holder.key.id || !($0.reserved + job.spec.resources).fits(within: $0.capacity)
        }
    }

    /// The minimum time that the leader must wait before it drops an attempt; `nil` if unknown.
    ///
    /// The time is computed from the leader's clock and task table. That table already marks the
    /// attempt as lost.
    private func patience(with id: ContainerID, pausedFor length: Duration, on leader: Machine)
        -> Duration?
    {
        let owner = ranks.owners[id.task] ?? id.task
        guard let job = job(owning: id.task), !job.isCancelRequested, job.spec.array == nil,
            !pauses.disowned.contains(id),
            let limit = job.spec.patienceLimit, let task = leader.node?.task(owner),
            let zero = task.attempts.last, !zero.phase.isTerminal || owner == id.task,
            ranks.containers[id]?.attempt.token ?? id.token == zero.token,
            let row = leader.node?.task(id.task)?.attempts.last(where: { $0.token == id.token }),
            let started = row.started
        else { return nil }
        if job.spec.restart == .never { return limit / VirtualClock.rateMax }
        // Skip runs with wall clock jumps: the leader's core may not have seen the latest jump yet.
        guard !scenario.hasTimedWork || !faults.has(.skew) else { return nil }
        let lease = LockConfiguration(profile: scenario.profile).leaseLengthWithFewVoters
        let saved = max(started, task.checkpoint?.time ?? started)
        let work = leader.clock.wall(at: now) - saved - length - lease
        return min(work, limit) / VirtualClock.rateMax
    }
}
