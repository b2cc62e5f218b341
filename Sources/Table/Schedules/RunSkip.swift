package import Model

/// The close of a skipped run, which also covers the runs that directly follow it.
///
/// No node creates a run's record before it has seen the earlier runs closed or started, so nobody
/// can claim a covered run. One close is thus enough for a year of missed minutes.
///
/// It is stored in the outcome's reason, the only field that table, lock and recovery all carry.
package struct RunSkip: Hashable, Sendable {
    /// Why the runs are skipped.
    package let cause: OutcomeReason.Skip
    /// How many runs are skipped, this one included; 1 for `removed`.
    package let count: UInt64

    /// Makes a skip of `count` runs.
    package init(_ cause: OutcomeReason.Skip, count: UInt64 = 1) {
        self.cause = cause
        self.count = count
    }

    /// Reads a run's outcome; `nil` if it is no skip.
    package init?(_ outcome: TaskOutcome) {
        guard outcome.kind == .canceled, case .skipped(let cause, let later) = outcome.reason.cause,
            later <= RunNames.endSequence
        else { return nil }
        self.init(cause, count: later + 1)
    }

    /// The outcome with which the first of the runs is closed.
    package var outcome: TaskOutcome {
        TaskOutcome(
            kind: .canceled, reason: OutcomeReason(.skipped(cause, laterRuns: max(count, 1) - 1)))
    }

    /// The sequence numbers of the skipped runs, given the first.
    package func sequences(from first: UInt64) -> ClosedRange<UInt64> {
        let end = RunNames.endSequence
        return first...(cause == .removed ? end : min(first + count - 1, end))
    }
}
