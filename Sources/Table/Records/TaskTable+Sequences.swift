import CRDT
package import Model

/// Finds the files that the next member or run of a sequence starts from (decision 147).
extension TaskTable {
    /// A live schedule's last complete run with stored files, if the next run starts from those.
    package func continuedRun(of schedule: TaskID) -> TaskRecord? {
        guard let record = tasks[schedule], record.outcome == nil, record.spec.continuesFiles
        else { return nil }
        // Tokens follow the order of the claims, whatever the nodes' clocks show.
        return runs(of: schedule).filter {
            $0.outcome?.kind == .complete && $0.outcome?.reason.outputs.failure == nil
        }
        .max { ($0.close?.token ?? .zero, $0.id) < ($1.close?.token ?? .zero, $1.id) }
    }

    /// The outputs of an array's chunk; `nil` if it has not ended, or this node lacks its result.
    package func outputs(of chunk: ChunkID) -> AttemptOutputs? {
        if let outcome = chunkRow(chunk)?.outcome { return outcome.reason.outputs }
        let (page, position) = chunk.number.quotientAndRemainder(dividingBy: ResultPage.chunkCount)
        return resultPage(page, of: chunk.array)?[position]?.outputs
    }

    /// Whether a run that is due for collection stays, since the next one starts from its files.
    mutating func holds(continued run: TaskRecord) -> Bool {
        guard let schedule = run.spec.owningSchedule, continuedRun(of: schedule)?.id == run.id,
            !configuration.mutation.isOn(.collectsContinuedRun)
        else { return false }
        schedules.heldRuns[schedule] = run.id
        return true
    }

    /// Lets collection look at a schedule's held run again, after the schedule or a run has changed.
    mutating func releaseContinuedRun(beside id: TaskID, _ spec: TaskSpec, at now: Instant) {
        guard spec.scheduleRole != nil,
            let run = schedules.heldRuns.removeValue(forKey: spec.owningSchedule ?? id)
        else { return }
        closed.postpone(run, until: now)
    }
}

extension TaskSpec {
    /// Whether this is an array or a schedule that passes files on, and still runs one task at a time.
    package var continuesFiles: Bool {
        isSequence && files != nil && ranks == nil
            && (array?.parallelMax == 1 || schedule?.overlap == .forbid)
    }
}
