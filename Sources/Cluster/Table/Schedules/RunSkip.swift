package import Model

/// The close of a run that does not start, which also covers the runs that directly follow it.
///
/// No node gives a run a record before it has seen the earlier ones closed or started, so nobody
/// can claim a covered run. That makes one close enough for a year of missed minutes.
///
/// It travels as the outcome's reason, the only part that table, lock and recovery all carry. Nodes
/// parse that text, so its wording must not change.
package struct RunSkip: Hashable, Sendable {
    /// Why runs are skipped.
    package enum Cause: String, CaseIterable, Sendable {
        /// They were due while the schedule was paused.
        case paused
        /// An earlier run had not ended.
        case overlap
        /// A later run became due before they could start.
        case missed
        /// The schedule's deadline passed before the run could start.
        case deadline
        /// The schedule was removed; this covers all later runs.
        case removed

        fileprivate var text: String {
            switch self {
            case .paused: "skipped (paused): the schedule was paused"
            case .overlap: "skipped (overlap): an earlier run had not ended"
            case .missed: "skipped (missed): no node started it before the next run was due"
            case .deadline: "skipped (deadline): no node started it in time"
            case .removed: "skipped (removed): the schedule was removed"
            }
        }
    }

    /// Why the runs are skipped.
    package let cause: Cause
    /// How many runs are skipped, this one included; 1 for `removed`.
    package let count: UInt64

    private static let countLabel = "; later runs skipped with it: "

    init(_ cause: Cause, count: UInt64 = 1) {
        self.cause = cause
        self.count = count
    }

    /// Reads a run's outcome; `nil` if it is no skip.
    package init?(_ outcome: TaskOutcome) {
        let reason = outcome.reason.utf8
        guard outcome.kind == .canceled,
            let cause = Cause.allCases.first(where: { reason.starts(with: $0.text.utf8) })
        else { return nil }
        let digits = reason.dropFirst(cause.text.utf8.count + RunSkip.countLabel.utf8.count)
        let later = UInt64(String(decoding: digits, as: UTF8.self)) ?? 0
        self.init(cause, count: min(later, RunNames.endSequence) + 1)
        guard self.outcome.reason.utf8.elementsEqual(reason) else { return nil }
    }

    /// The outcome with which the first of the runs is closed.
    var outcome: TaskOutcome {
        let later = count > 1 ? "\(RunSkip.countLabel)\(count - 1)" : ""
        return TaskOutcome(kind: .canceled, reason: cause.text + later)
    }

    /// The sequences of the skipped runs' births, given the first.
    func sequences(from first: UInt64) -> ClosedRange<UInt64> {
        let end = RunNames.endSequence
        return first...(cause == .removed ? end : min(first + count - 1, end))
    }
}
