import Cluster
import Gossip
import Model

/// Simulates evictions of nodes, in whatever state they are.
extension World {
    /// Asks another member to evict a machine's node.
    func evict(_ machine: Machine) -> Bool {
        guard mayLoseDisk, machines.allSatisfy({ !$0.isEvicted }) else { return false }
        let askers = machines.filter { $0 !== machine }
        let asker = askers[random.incidents.index(below: askers.count)]
        lastWipe = now
        trace.note("\(machine.name) is to be evicted by \(asker.name)", at: now)
        switch random.incidents.index(below: 3) {
        case 0 where mayBeAbsent(machine):
            crash(machine)
            restart(machine, after: span(.milliseconds(20), .seconds(12)))
        case 1: isolate(machine)
        default: break
        }
        ask(asker, .evict(machine.key.id, isCascading: false), for: .evict)
        return true
    }

    /// Records an eviction that the lock has committed.
    ///
    /// From now on, the node's tasks with `--on-partition wait` may run twice; an operator who
    /// evicts a node accepts that risk.
    func noteEviction(_ node: NodeID) {
        guard let machine = machines.first(where: { $0.key.id == node }), !machine.isEvicted
        else { return }
        machine.isEvicted = true
        evicted.insert(node)
        trace.note("\(machine.name) is evicted", at: now)
        for id in machine.runtime.ids where isGivenUp(id, on: machine) {
            checker.suspended(id, on: machine.name)
        }
        queue.insert(.relief(.replace(machine.index)), at: now + span(.seconds(1), .seconds(20)))
    }

    /// Whether a container may overlap another attempt, because its node is evicted and its task
    /// has `--on-partition wait`.
    func isGivenUp(_ id: ContainerID, on machine: Machine) -> Bool {
        machine.isEvicted && !machine.isBound(id)
    }

    /// Wipes the machine of a node that was evicted or has left, and rejoins it as a new node; an
    /// evicted duplicate is stopped.
    func replace(_ machine: Machine) {
        if machine === duplicateNode {
            if isCopyAround, evicted.contains(machine.key.id) { end(machine) }
            return
        }
        guard machine.isEvicted || machine.hasLeft, !absentees.contains(machine.index) else {
            return
        }
        reboot(machine)
        machine.instance += 1
        machine.frozenUntil = 0
        machine.pausedUntil = 0
        lose(machine)
        machine.isEvicted = false
        machine.hasLeft = false
        lastWipe = now
        for number in clients.jobs.indices where clients.jobs[number].isCancelRequested {
            // Repeat the cancel if the task is unfinished, since only the wiped node may have known
            // of it.
            guard checker.outcome(of: clients.jobs[number].id) == nil else { continue }
            clients.jobs[number].isCancelSettled = false
            queue.insert(.client(.cancel(number)), at: now + 1_000_000_000)
        }
        restart(machine, after: 1_000_000)
    }
}
