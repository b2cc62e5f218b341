import Cluster
import Model

/// The guard of each machine kills what outlives the lease, whatever the daemon does.
extension World {
    /// The daemon's lease ends at another time.
    func arm(_ machine: Machine, until deadline: Instant) {
        if isSlowToShorten(machine), deadline < machine.guardian.deadline ?? deadline { return }
        machine.guardian.arm(until: deadline, at: now)
        watchGuard(of: machine)
        if pauses.isOn { armPauser(of: machine, until: deadline) }
    }

    /// A guard that has its deadline says so.
    func confirmGuard(of machine: Machine, with answer: NodeEvent) {
        guard machine.guardian.frozenUntil <= now, machine.pauser.frozenUntil <= now,
            !isSlowToShorten(machine)
        else { return }
        queue.insert(.tell(machine.index, instance: machine.instance, answer), at: now + 1_000_000)
    }

    /// Whether a guard takes no earlier deadline yet, as one in two does not for the first minute.
    ///
    /// Leases are shortened as soon as the cluster has formed. This makes that last into the incidents.
    private func isSlowToShorten(_ machine: Machine) -> Bool {
        !isStudy && faults.has(.guardfreeze) && scenario.profile != .local && now < 60_000_000_000
            && (scenario.seed &+ UInt64(machine.index)) % 2 == 0
    }

    /// Whether a container can be made; without a guard it must not.
    func isGuarded(_ machine: Machine) -> Bool {
        guard machine.guardian.isReady(local: machine.clock.local(at: now), at: now) else {
            return false
        }
        watchGuard(of: machine)
        return true
    }

    private func watchGuard(of machine: Machine) {
        guard let deadline = machine.guardian.deadline else { return }
        let due = max(machine.clock.virtual(of: deadline), now)
        guard due != machine.guardWatchedUntil else { return }
        machine.guardWatchedUntil = due
        queue.insert(.guardDue(machine.index), at: due)
    }

    /// A guard's timer may have come.
    func guardDue(_ machine: Machine) {
        machine.guardWatchedUntil = 0
        guard machine.pausedUntil <= now else { return }
        guard machine.guardian.isDue(local: machine.clock.local(at: now)) else {
            return watchGuard(of: machine)
        }
        killGuard(of: machine)
    }

    /// A guard ends, by its timer or by force, and the kernel ends what hung on it.
    func killGuard(of machine: Machine) {
        machine.guardian.die()
        guard scenario.hasGuard else { return }
        schedule(machine.runtime.guardDied(), on: machine)
    }

    /// Whether an incident of the guard also befalls the one that pauses, as half of them do.
    var hitsPauser: Bool { pauses.isOn && now % 2 == 0 }

    /// A guard stands still; its timer does not.
    func freezeGuard(of machine: Machine, until end: Int64) {
        machine.guardian.freeze(until: end)
        if hitsPauser { machine.pauser.freeze(until: end) }
        queue.insert(.relief(.thawGuard(machine.index)), at: end)
    }

    /// A guard that has not been killed meanwhile reads what it was sent.
    func thawGuard(of machine: Machine) {
        thawPauser(of: machine)
        guard machine.guardian.frozenUntil <= now else { return }
        machine.guardian.thaw()
        watchGuard(of: machine)
    }
}
