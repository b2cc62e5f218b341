import Cluster
import Model

/// Simulates nodes that leave the cluster while tasks run.
extension World {
    /// Whether a node is leaving, or has left but still runs; no disk is wiped or cloned meanwhile.
    var isAnybodyLeaving: Bool {
        clients.isWaiting(for: .leave) || machines.contains { $0.hasLeft }
    }

    /// Asks a node to leave, sometimes while it is cut off for longer than its lease.
    func leave(_ machine: Machine) -> Bool {
        guard mayLoseDisk, machines.allSatisfy({ !$0.isEvicted }) else { return false }
        lastWipe = now
        trace.note("\(machine.name) is to leave", at: now)
        if random.incidents.happens(0.3) { isolate(machine) }
        ask(machine, .leave, for: .leave)
        return true
    }

    /// Records that a node has left, and checks that it did not hold the only copy of an unfinished
    /// task.
    func left(_ machine: Machine, asked: Int64) {
        trace.note("\(machine.name) has left", at: now)
        machine.hasLeft = true
        counts.departures += 1
        queue.insert(.relief(.replace(machine.index)), at: now + World.lastAnswerTime)
        // Skip the check if a disk, and perhaps a task's copy, was lost since the leave began.
        guard asked > lastLoss else { return }
        for job in clients.jobs where job.isAcknowledged && checker.outcome(of: job.id) == nil {
            let holders = machines.filter { $0.disk[.task, job.id.value.bytes] != nil }
            guard holders.count == 1, holders[0] === machine else { continue }
            checker.fail(
                "\(machine.name) left, but no other disk holds task \(job.id)", at: now)
        }
    }

    /// How long a daemon keeps running after its node has left, in nanoseconds.
    private static let lastAnswerTime: Int64 = 500_000_000
}
