import Cluster
import Model
import NodeInspection

/// Checks that only preemptible tasks are preempted, that no node exceeds its capacity, and that
/// tasks use kept room only if allowed.
///
/// The checks use the submitted specs and the runtimes' containers, not the nodes' accounting.
extension World {
    /// Checks that a node may preempt this victim for this task.
    func checkPreemption(_ stop: Preemption, on machine: Machine) {
        guard !isStudy else { return log.preempted(stop.victim.task, for: stop.task, at: now) }
        checker.preempted(stop.victim)
        checkRanksAreClaimed(before: stop, on: machine)
        switch stop.ground {
        case .priority: count(.priorityPreemption)
        case .share: count(.sharePreemption)
        case .keptRoom: count(.keptRoomPreemption)
        }
        if arrayChecker.chunk(of: stop.victim.task) != nil { count(.chunkPreemption) }
        let subject = "\(machine.name) preempted \(stop.victim) for \(stop.task)"
        guard let victim = submittedSpec(of: stop.victim.task), victim.isPreemptible else {
            return checker.fail("\(subject), although it is not preemptible", at: now)
        }
        guard let winner = submittedSpec(of: stop.task) else { return }
        // A node may know any of the priorities that a task has been given.
        let (low, high) = (priorities(of: stop.victim.task), priorities(of: stop.task))
        let isEntitled =
            switch stop.ground {
            case .priority: low.min() ?? 0 < high.max() ?? 0
            case .share: !low.isDisjoint(with: high) && victim.submitter != winner.submitter
            case .keptRoom: !low.isDisjoint(with: high)
            }
        if !isEntitled { checker.fail("\(subject), which does not come before it", at: now) }
        if stop.ground == .share { checkTurn(stop, of: victim.submitter, for: winner.submitter) }
    }

    /// Records which task a node keeps room for as it requests claims.
    func noteKeptRoom(on machine: Machine) {
        guard sharing.isOn else { return }
        sharing.kept[machine.index] = machine.node?.ask { $0.keptRoom }
        if sharing.kept[machine.index] != nil { count(.claimBesideKeptRoom) }
    }

    /// Records which task the node kept room for when it requested this claim.
    func noteKeptRoom(at claim: ContainerID, on machine: Machine) {
        if let kept = sharing.kept[machine.index] { sharing.keptAtClaim[claim] = kept }
    }

    /// Checks that a new container fits its node's capacity, and uses kept room only if allowed.
    func checkCapacity(for spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard sharing.isOn else { return }
        sharing.specs[id] = spec
        let capacity = scenario.capacity(of: machine.index)
        func fits(_ resources: Resources) -> Bool {
            resources.cpuMillis <= capacity.cpuMillis
                && resources.memoryBytes <= capacity.memoryBytes
        }
        let used = liveContainers(of: machine).reduce(.zero) { $0 + $1.spec.resources } as Resources
        if !fits(used) { checker.fail("\(machine.name) is over its capacity with \(id)", at: now) }
        guard let task = sharing.keptAtClaim[id], let kept = submittedSpec(of: task),
            priorities(of: id.task).max() ?? spec.priority < priorities(of: task).min() ?? 0,
            !fits(spec.resources + kept.resources)
        else { return }
        count(.backfill)
        guard !spec.isPreemptible, spec.timeout == nil, !hadTimeLimit(id.task) else { return }
        checker.fail("\(machine.name) gave \(id) the room that it keeps for \(task)", at: now)
    }

    /// Checks that a preemption does not simply undo the previous one between the same two
    /// submitters.
    private func checkTurn(_ stop: Preemption, of stopped: String?, for winner: String?) {
        if sharing.lastTurn?.task == stop.task, sharing.lastTurn?.turn.stopped == stopped {
            sharing.lastTurn?.turn.tasks.remove(stop.victim.task)
            return
        }
        let held = machines.flatMap(liveContainers)
            .filter { [stopped, winner].contains($0.spec.submitter) }.map(\.id.task)
        if let last = sharing.lastTurn?.turn, last.stopped == winner, last.winner == stopped,
            last.tasks == Set(held)
        {
            checker.fail(
                "\(winner ?? "nobody") and \(stopped ?? "nobody") stop each other in turn", at: now)
        }
        let tasks = Set(held + [stop.task]).subtracting([stop.victim.task])
        sharing.lastTurn = (stop.task, .init(stopped: stopped, winner: winner, tasks: tasks))
    }

    private func liveContainers(of machine: Machine) -> [(id: ContainerID, spec: TaskSpec)] {
        machine.runtime.ids.compactMap { id in
            if case .ended? = machine.runtime[id]?.phase { return nil }
            return sharing.specs[id].map { (id, $0) }
        }
    }

    /// The submitted spec of a task; for a chunk, its array's spec.
    private func submittedSpec(of task: TaskID) -> TaskSpec? {
        jobNumber(owning: task).map { clients.jobs[$0].spec }
    }

    private func count(_ activity: SharingActivity) { counts.sharing[activity, default: 0] += 1 }
}
