import Cluster
import Model

/// Simulates the pause guard, which freezes pausable containers just before its timer fires.
extension World {
    /// Causes an outage if one is due, since other incidents seldom outlast a lease.
    func causeOutage() {
        let busy = machines.indices.filter { index in
            let runtime = machines[index].runtime
            return runtime.ids.compactMap { runtime[$0] }.contains {
                $0.onPartition == .pause && $0.phase == .running
                    && $0.behaviour.runTime > scenario.leaseLength
            }
        }
        guard let (victims, end) = pauses.drawOutage(of: busy, in: scenario, at: now) else {
            return
        }
        trace.note("incident: outage of \(victims.map { machines[$0].name })", at: now)
        for victim in victims {
            let others = machines.indices.filter { $0 != victim }
            cut(from: [victim], to: others, until: end)
            cut(from: others, to: [victim], until: end)
        }
    }

    /// Sets the pause guard's deadline, and schedules the daemon's query for frozen containers.
    func armPauser(of machine: Machine, until deadline: Instant) {
        pauserDue(machine)
        machine.pauser.arm(until: deadline, at: now)
        pauserDue(machine)
        guard machine.runtime.ids.contains(where: { machine.runtime.isFrozen($0) }) else { return }
        queue.insert(.findFrozen(machine.index, instance: machine.instance), at: now + 1_000_000)
    }

    /// Whether a container with the `pause` policy can be created.
    func isPauserReady(on machine: Machine) -> Bool {
        let local = machine.clock.local(at: now) + PauseNews.lead
        guard machine.pauser.isReady(local: local, at: now) else { return false }
        pauserDue(machine)
        return true
    }

    /// Makes the pause guard freeze its containers if the lease is about to end.
    ///
    /// A guard that is itself frozen is killed at its deadline instead.
    func pauserDue(_ machine: Machine) {
        guard let deadline = machine.pauser.deadline, machine.pausedUntil <= now else { return }
        let local = machine.clock.local(at: now)
        var next = deadline - PauseNews.lead
        if machine.pauser.frozenUntil > now {
            guard local < deadline else { return killPauser(of: machine) }
            next = deadline
        } else if next <= local {
            machine.pauser.disarm()
            guard scenario.hasGuard else { return }
            for id in machine.runtime.ids { freeze(id, on: machine) }
            return schedule(machine.runtime.guardDied(of: .pause, sparesRunning: true), on: machine)
        }
        let due = max(machine.clock.virtual(of: next), now + 1)
        guard due != machine.pauserWatchedUntil else { return }
        machine.pauserWatchedUntil = due
        queue.insert(.pauserDue(machine.index), at: due)
    }

    func killPauser(of machine: Machine) {
        machine.pauser.die()
        if scenario.hasGuard { schedule(machine.runtime.guardDied(of: .pause), on: machine) }
    }

    /// Resumes a frozen guard, which checks its timer before it reads new deadlines.
    func thawPauser(of machine: Machine) {
        guard machine.pauser.frozenUntil != 0, machine.pauser.frozenUntil <= now else { return }
        pauserDue(machine)
        machine.pauser.thaw()
        pauserDue(machine)
    }

    func findFrozen(on machine: Machine) {
        for id in machine.runtime.ids { tellIfFrozen(id, on: machine) }
    }

    /// Delivers a `pause` or `resume` to the guard; a frozen guard does not reply.
    func control(_ step: VirtualRuntime.Step, on machine: Machine) {
        guard let command = machine.runtime.takeControl(step) else { return }
        let id = step.id
        let isAwake = machine.pauser.frozenUntil <= now
        if command == .pause, isAwake { freeze(id, on: machine) }
        if command == .resume, machine.runtime.isFrozen(id), isPauserReady(on: machine) {
            schedule(machine.runtime.thaw(id), on: machine)
            resumed(id, on: machine)
        }
        schedule(machine.runtime.endControl(of: id), on: machine)
        guard command == .resume else { return tellIfFrozen(id, on: machine) }
        let isRefused = isAwake && machine.runtime.isFrozen(id)
        tell(machine, .container(id, .pause(isRefused ? .refused : .resumed)))
    }

    private func freeze(_ id: ContainerID, on machine: Machine) {
        guard let container = machine.runtime[id], container.onPartition == .pause,
            container.phase == .running, container.frozenSince == nil
        else { return }
        trace.note("\(machine.name) \(id) is frozen", at: now)
        machine.runtime.freeze(id, at: now)
        checker.suspended(id, on: machine.name)
        count(.frozen)
    }

    private func tellIfFrozen(_ id: ContainerID, on machine: Machine) {
        guard machine.runtime.isFrozen(id), machine.pauser.frozenUntil <= now,
            let since = machine.runtime[id]?.frozenSince
        else { return }
        tell(machine, .container(id, .pause(.frozen(since: machine.clock.local(at: since)))))
    }

    private func resumed(_ id: ContainerID, on machine: Machine) {
        trace.note("\(machine.name) \(id) runs again", at: now)
        count(ranks.containers[id] == nil ? .resumed : .rankThawed)
        checkUndropped(id, on: machine)
        checker.started(id, on: machine.name, at: now)
    }

    func count(_ activity: PauseActivity) { counts.pauses[activity, default: 0] += 1 }
}

extension VirtualRuntime {
    /// Whether a container's program is alive and frozen.
    func isFrozen(_ id: ContainerID) -> Bool {
        self[id].map { $0.phase == .running && $0.frozenSince != nil } ?? false
    }
}
