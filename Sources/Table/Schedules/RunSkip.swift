package import Model

/// A range of a schedule's runs that are all skipped by closing only the first of them.
///
/// The later runs cannot be claimed, since a run gets a record only after all earlier runs are
/// closed or started. One close can thus skip a year of missed runs.
///
/// The skip is stored in the outcome's reason, the only field that the table, the lock and lock
/// recovery all preserve.
package struct RunSkip: Hashable, Sendable {
    /// Why the runs are skipped.
    package let cause: OutcomeReason.Skip
    /// How many runs are skipped, including the first; 1 if the schedule was removed.
    package let count: UInt64

    /// Makes a skip of `count` runs.
    package init(_ cause: OutcomeReason.Skip, count: UInt64 = 1) {
        self.cause = cause
        self.count = count
    }

    /// Parses a run's outcome; `nil` if the run was not skipped.
    package init?(_ outcome: TaskOutcome) {
        guard outcome.kind == .canceled, case .skipped(let cause, let later) = outcome.reason.cause,
            later <= RunNames.endSequence
        else { return nil }
        self.init(cause, count: later + 1)
    }

    /// The outcome with which the first of the skipped runs is closed.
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
