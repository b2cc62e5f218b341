import Model
import Table

/// Which checkpoint an attempt starts from, and whether a newer one may exist.
struct Resumption: Sendable {
    /// The usable checkpoints, best first.
    private var candidates: [Checkpoint]
    private var caveat: CheckpointStart.Caveat?

    /// Chooses a checkpoint from the task's record, after the peers' reports were merged into it.
    init(for claim: Claim, _ record: TaskRecord, _ hearing: CheckpointInquiries.Hearing) {
        candidates = record.checkpoints
        let newest = candidates.first == claim.spec.checkpoint?.start ? nil : candidates.first
        guard !hearing.unheard.isEmpty else { return }
        // Preempted attempts are not counted, so any peer that did not reply may have run the task.
        if claim.spec.isPreemptible && !hearing.isComplete
            || Resumption.mayLack(after: newest, claim, record, hearing.unheard)
        {
            caveat = .unconfirmed
        }
    }

    /// The checkpoint to restore.
    var checkpoint: Checkpoint? { candidates.first }

    /// Which checkpoint the attempt starts from, as recorded in its row.
    var start: CheckpointStart { CheckpointStart(time: checkpoint?.time, caveat: caveat) }

    /// Falls back to the next older checkpoint, or to none, when the chosen one cannot be fetched.
    mutating func fallBack() {
        candidates = Array(candidates.dropFirst())
        caveat = .newestLost
    }

    /// Whether a newer checkpoint than `newest` may exist unreported.
    private static func mayLack(
        after newest: Checkpoint?, _ claim: Claim, _ record: TaskRecord, _ unheard: Set<NodeID>
    ) -> Bool {
        let rows = record.attempts.filter {
            $0.token >= newest?.token ?? .zero && $0.token < claim.id.token
                && ($0.started != nil || $0.ended == nil)
        }
        // Skip attempts whose rows already record their final checkpoint.
        let open = rows.filter { $0.outputs.checkpoint == nil && $0.phase <= .lost }
        if open.contains(where: { unheard.contains($0.node) }) { return true }
        // Now only an attempt that is missing from the table can have a newer checkpoint.
        let first = newest == nil ? 1 : rows.first { $0.token == newest?.token }?.count.used
        guard let first, claim.id.token.generation == newest?.token.generation ?? 1 else {
            return true
        }
        let known = Set(
            rows.map(\.count.used).filter { (first..<max(first, claim.count.used)).contains($0) })
        return Int(first) + known.count < Int(claim.count.used)
    }
}

extension Claim {
    /// Whether the lock's attempt count proves that the task has never run.
    ///
    /// It proves nothing for a preemptible task, since preempted attempts are not counted, nor
    /// after a forced quorum, which may have lost the count.
    var isFirstRun: Bool { count.used <= 1 && !spec.isPreemptible && id.token.generation == 1 }
}
