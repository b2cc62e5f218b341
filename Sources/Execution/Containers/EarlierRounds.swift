import Model
import Table

/// What an attempt of a Slurm job takes over from its earlier ones: their number, and its files.
struct EarlierRounds {
    private let restartCount: Int
    private let requeue: AttemptRow?
    /// Whether the lock has counted an attempt that the table lacks, which may have been a requeue.
    private let lacksAttempt: Bool
    /// Whether to give the claim back, so that the missing attempt has time to arrive.
    let isTooEarly: Bool

    /// How many claims are given back for a missing attempt; it may have gone with its node.
    static let waitsMax = 3

    /// Reads a task's record; `nil` if the claim is not for a job's script.
    init?(of claim: Claim, _ table: TaskTable, mutation: NodeMutation?) {
        guard claim.spec.isSupervisedJob, claim.spec.kind.standsForItself,
            let record = table.record(claim.id.task)
        else { return nil }
        let last = record.lastRequeue
        let rows = record.attempts.filter { $0.token < claim.id.token }
        restartCount =
            Int(last?.reason.requeueCount ?? 0)
            + rows.count { $0.token > last?.token ?? .zero && $0.started != nil }
        let hasFiles = claim.spec.files != nil && !mutation.isOn(.dropsRequeuedFiles)
        requeue = hasFiles ? last : nil
        let previous = rows.filter { $0.count.used == claim.count.used &- 1 }
        lacksAttempt =
            hasFiles && claim.spec.timesItself && claim.count.used > 1
            && previous.allSatisfy { $0.started == nil && $0.ended != nil }
        isTooEarly = lacksAttempt && previous.count < Self.waitsMax
    }

    /// Adds the files and the supervisor's variables to the spec of the attempt's container.
    func apply(to spec: inout TaskSpec) {
        if restartCount > 0 { spec.environment.append("SLURM_RESTART_COUNT=\(restartCount)") }
        if let requeue { spec.files?.carried = CarriedFiles(requeue.outputs) }
        if let loss = loss(of: spec) { spec.environment.append("MAGPIE_SLURM_MISSING=\(loss)") }
    }

    /// What the job has written and does not get back, as a sentence for its error file.
    private func loss(of spec: TaskSpec) -> String? {
        if lacksAttempt {
            return "the job's last attempt is unknown here, so what it wrote is missing"
        }
        guard requeue != nil, spec.spansNodes else { return nil }
        return "after a requeue, only the first node has what the job wrote; use a shared folder"
    }
}
