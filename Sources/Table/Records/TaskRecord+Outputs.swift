package import Model

extension TaskRecord {
    /// The committed outcome; if canceled or lost, with the outputs of the last attempt that ran.
    ///
    /// Any node may close a canceled task without a holder (it awaited a restart, or the lease
    /// expired), and that close lists no outputs. The closing node can't add them, since the
    /// holder's row may arrive after the close. The lock closes a lost task in the same way.
    package var outcomeWithOutputs: TaskOutcome? {
        guard var outcome, outcome.isCancel || outcome.kind == .lost,
            outcome.reason.outputs.isEmpty,
            let row = attempts.last(where: { $0.started != nil })
        else { return outcome }
        var outputs = row.outputs
        outputs.checkpoint = nil
        // A chunk's result attributes its log to the newest attempt.
        if row.token != latestAttempt?.token { outputs.log = nil }
        guard !outputs.isEmpty else { return outcome }
        outputs.isFromRow = true
        outcome.reason = OutcomeReason(outcome.reason.text, outputs: outputs)
        return outcome
    }
}

extension TaskOutcome {
    /// Whether the task was canceled, or one array member was, which counts as a failure.
    fileprivate var isCancel: Bool {
        if kind == .failed, case .memberCanceled = reason.cause { true } else { kind == .canceled }
    }
}

extension AttemptRow {
    /// What the attempt has left in the blob store.
    package var outputs: AttemptOutputs { reason.outputs }

    /// Whether the program has exited, and its node is still storing the outputs.
    package var isStoringOutputs: Bool { phase == .running && exit != nil }
}
