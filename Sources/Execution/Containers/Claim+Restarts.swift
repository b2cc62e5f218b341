import Model
import Table

extension Claim {
    /// Sets `SLURM_RESTART_COUNT` for a Slurm job, since its supervisor does not query the API.
    mutating func countRestarts(in table: TaskTable) {
        guard spec.isSupervisedJob, let record = table.record(id.task) else { return }
        let count = record.attempts.count { $0.token < id.token && $0.started != nil }
        if count > 0 { spec.environment.append("SLURM_RESTART_COUNT=\(count)") }
    }
}
