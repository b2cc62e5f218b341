import Cluster
import Model
import NodeInspection

/// Assigns submitters and priorities to tasks, and checks the nodes' per-submitter totals.
///
/// Starvation is covered by the check that all tasks end after the faults.
extension World {
    private static let submitters = ["ana", "ana", "ana", "ben", "cy", nil]
    private static let priorities: [Int32] = [0, 0, 0, 0, 1, -1, -1_000, 1_000]

    /// Gives a job a submitter and a priority, in three of four runs.
    ///
    /// Both are derived from the job's ID, so that no other random draw changes.
    func assignSubmitter(to job: inout Job) {
        guard !scenario.seed.isMultiple(of: 4) else { return }
        var random = SeededGenerator(seed: job.id.value.low)
        job.spec.submitter = World.submitters[random.index(below: World.submitters.count)]
        job.spec.priority = World.priorities[random.index(below: World.priorities.count)]
    }

    /// Checks a node's running totals per submitter against a recount of its table.
    func checkShares(of machine: Machine) {
        guard let node = machine.node, node.hasLease else { return }
        let (kept, recounted) = node.reservationsBySubmitter
        guard kept != recounted else { return }
        let names = Set(kept.keys).union(recounted.keys).filter { kept[$0] != recounted[$0] }
        checker.fail("\(machine.name) has miscounted the shares of \(names.sorted())", at: now)
    }
}
