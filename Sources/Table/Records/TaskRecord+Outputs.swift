package import Model

extension TaskRecord {
    /// The committed outcome; if canceled or lost, with the outputs of the last attempt that ran.
    ///
    /// A lost task, or a canceled one that no node holds, is closed by a node that may lack the
    /// attempt's row. Such a close lists no outputs, so they are taken from the row here.
    package var outcomeWithOutputs: TaskOutcome? {
        guard var outcome, outcome.isCancel || outcome.kind == .lost,
            outcome.reason.outputs.isEmpty,
            let row = attempts.last(where: { $0.started != nil })
        else { return outcome }
        var outputs = row.outputs
        outputs.checkpoint = nil
        // Omit an older attempt's log: a chunk's result would show it as the newest one's.
        if row.token != latestAttempt?.token { outputs.log = nil }
        guard !outputs.isEmpty else { return outcome }
        outputs.isFromRow = true
        outcome.reason = OutcomeReason(outcome.reason.text, outputs: outputs)
        return outcome
    }
}

extension TaskOutcome {
    /// Whether this is a cancellation, including an array member's, which is stored as `failed`.
    fileprivate var isCancel: Bool {
        if kind == .failed, case .memberCanceled = reason.cause { true } else { kind == .canceled }
    }
}

extension AttemptRow {
    /// The files and log that the attempt has stored in the blob store.
    package var outputs: AttemptOutputs { reason.outputs }

    /// Whether the program has exited, and its node is still storing the outputs.
    package var isStoringOutputs: Bool { phase == .running && exit != nil }
}
