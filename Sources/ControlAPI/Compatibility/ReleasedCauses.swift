import Model

extension TaskCause {
    /// Parses causes from a reason text, as task records store it.
    ///
    /// Returns `nil` if there is no text.
    package static func all(in reason: String, exitCode: Int32?, waitsFor: String? = nil) -> [Self]?
    {
        guard !reason.isEmpty || waitsFor != nil else { return nil }
        var causes: [Self] =
            switch OutcomeReason.Cause(text: reason) {
            case .timedOut: [.timedOut]
            case .outOfMemory:
                [AttemptFact.memoryCapped.isSaid(by: reason) ? .memoryCapped : .nodeOutOfMemory]
            case .memberCanceled: [.memberCanceled]
            case .wrongResult: [.wrongResult]
            default: []
            }
        if exitCode == 127, ReleasedError.programMissing.isSaid(by: reason) {
            causes.append(.programMissing)
        }
        if AttemptFact.inputClosed.isSaid(by: reason) { causes.append(.inputClosed) }
        if waitsFor?.hasPrefix("member ") == true { causes.append(.memberAway) }
        return causes
    }
}

extension TaskView {
    /// Splits the reason into the cause and any remark on unenforced limits.
    package var reasonParts: (cause: String, remark: String?) {
        AttemptFact.limitsUnenforced.separated(from: reason, exitCode: exitCode)
    }

    /// Whether `cause` applies to the task.
    package func has(_ cause: TaskCause) -> Bool { causes?.contains(cause) == true }
}
