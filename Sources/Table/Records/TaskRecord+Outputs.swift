package import Model

extension TaskRecord {
    /// The committed outcome; if it is canceled or lost, with the outputs of the last attempt that ran.
    ///
    /// Any node may close a canceled task that nobody holds, and that close names no outputs: the
    /// task waited for a restart, or its holder's lease was over. The holder's row may even arrive
    /// after the close, so no rule for the closing node could keep them. The lock closes a lost task
    /// in the same way.
    package var outcomeWithOutputs: TaskOutcome? {
        guard var outcome, outcome.isCancel || outcome.kind == .lost,
            outcome.reason.outputs.isEmpty,
            let row = attempts.last(where: { $0.started != nil })
        else { return outcome }
        var outputs = row.outputs
        outputs.checkpoint = nil
        // A chunk's result gives its log as that of the newest attempt.
        if row.token != latestAttempt?.token { outputs.log = nil }
        guard !outputs.isEmpty else { return outcome }
        outputs.isFromRow = true
        outcome.reason = OutcomeReason(outcome.reason.text, outputs: outputs)
        return outcome
    }
}

extension TaskOutcome {
    /// Whether a task was canceled, or a member alone, which counts as a failure.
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
