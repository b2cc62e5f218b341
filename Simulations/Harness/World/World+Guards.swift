import Cluster
import Model

/// Simulates each machine's guard, which kills containers when the lease ends, whatever the daemon
/// does.
extension World {
    /// Sets the guard's deadline to the new end of the lease.
    func arm(_ machine: Machine, until deadline: Instant) {
        if isSlowToShorten(machine), deadline < machine.guardian.deadline ?? deadline { return }
        machine.guardian.arm(until: deadline, at: now)
        watchGuard(of: machine)
        if pauses.isOn { armPauser(of: machine, until: deadline) }
    }

    /// Confirms the guard's deadline to the node, unless the guard is frozen or lagging.
    func confirmGuard(of machine: Machine, with answer: NodeEvent) {
        guard machine.guardian.frozenUntil <= now, machine.pauser.frozenUntil <= now,
            !isSlowToShorten(machine)
        else { return }
        queue.insert(.tell(machine.index, instance: machine.instance, answer), at: now + 1_000_000)
    }

    /// Whether a machine's guard ignores a shortened lease, and withholds its confirmations.
    ///
    /// With the fault `guardfreeze`, half of the guards do so during the first minute. Leases are
    /// shortened right after the cluster forms, so the delay makes that step overlap with faults.
    private func isSlowToShorten(_ machine: Machine) -> Bool {
        !isStudy && faults.has(.guardfreeze) && scenario.profile != .local && now < 60_000_000_000
            && (scenario.seed &+ UInt64(machine.index)) % 2 == 0
    }

    /// Whether the guard is ready; no container can be created otherwise.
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

    /// Kills the guard if its deadline has passed, else checks again later.
    func guardDue(_ machine: Machine) {
        machine.guardWatchedUntil = 0
        guard machine.pausedUntil <= now else { return }
        guard machine.guardian.isDue(local: machine.clock.local(at: now)) else {
            return watchGuard(of: machine)
        }
        killGuard(of: machine)
    }

    /// Ends a guard, by its timer or by force; the kernel then kills its containers.
    func killGuard(of machine: Machine) {
        machine.guardian.die()
        guard scenario.hasGuard else { return }
        schedule(machine.runtime.guardDied(), on: machine)
    }

    /// Whether a guard fault also hits the second guard, which freezes containers; true for half of
    /// the faults.
    var hitsPauser: Bool { pauses.isOn && now % 2 == 0 }

    /// Freezes a guard; its timer keeps running.
    func freezeGuard(of machine: Machine, until end: Int64) {
        machine.guardian.freeze(until: end)
        if hitsPauser { machine.pauser.freeze(until: end) }
        queue.insert(.relief(.thawGuard(machine.index)), at: end)
    }

    /// Thaws a guard that was not killed meanwhile, so that it reads its pending messages.
    func thawGuard(of machine: Machine) {
        thawPauser(of: machine)
        guard machine.guardian.frozenUntil <= now else { return }
        machine.guardian.thaw()
        watchGuard(of: machine)
    }
}
