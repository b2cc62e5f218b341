import Messaging
import Model
import Table

/// The limits that apply to each task alone: its time, and its memory if it names none.
extension LimitTable {
    /// The author that `status` shows for a time limit that a schedule's run got from the limits.
    private static let author = "the limits"

    /// The most memory that a task without `--memory` may use.
    func memoryCap(of spec: TaskSpec) -> UInt64? {
        guard isInForce, spec.unnamedLimits.contains(.memory), !spec.isPreemptible else {
            return nil
        }
        return limit(.memory, of: spec.submitter ?? "")
    }

    /// Gives a new task its submitter's default time limit, and refuses one above the cap.
    ///
    /// A resubmission gets what the `known` spec got. A schedule's runs get theirs when they start.
    func settleTime(of spec: inout TaskSpec, known: TaskSpec?) throws(Refusal) {
        if let known {
            if spec.timeLimit == nil, let given = known.timeLimit { spec.timeLimit = given }
        } else if let wanted = spec.timeLimit {
            try check(
                wanted, of: spec,
                advice: "ask for less with \(spec.isSupervisedJob ? "--time" : "--timeout")")
        } else if spec.schedule == nil, let usual = usualTime(of: spec) {
            spec.timeLimit = usual
        }
    }

    /// Refuses an owner's update that gives a task more time than the cap allows.
    func check(_ update: TaskUpdate, of spec: TaskSpec) throws(Refusal) {
        guard let limit = update.timeLimit, !update.takesKeptRoom else { return }
        let wanted = limit == .zero ? nil : limit
        // A shorter limit is always allowed, even if the cap was lowered below it.
        guard let former = spec.timeLimit, wanted.map({ $0 > former }) ?? true else { return }
        try check(wanted, of: spec, advice: "ask for less")
    }

    /// The update that gives a schedule's run the time limit of a new task; `nil` if it has that.
    func update(forRun record: TaskRecord, at wall: WallTime) -> TaskUpdates? {
        let spec = record.spec
        guard isInForce, spec.due != nil, record.updates?[.timeLimit] == nil else { return nil }
        var update = TaskUpdate(by: Self.author)
        update.timeLimit =
            spec.timeLimit.map { min($0, time(.timeout, of: spec) ?? $0) } ?? usualTime(of: spec)
        guard update.timeLimit != spec.timeLimit else { return nil }
        return TaskUpdates(update, after: record.updates ?? TaskUpdates(), at: wall)
    }

    private func check(_ wanted: Duration?, of spec: TaskSpec, advice: String) throws(Refusal) {
        guard let cap = time(.timeout, of: spec), wanted.map({ $0 > cap }) ?? true else { return }
        throw Refusal(
            .conflict,
            "a task of \(spec.submitter ?? "this submitter") may run for \(cap.shortText), not "
                + "\(wanted.map { "for \($0.shortText)" } ?? "without a limit"); \(advice), or ask "
                + "an admin to raise the limit ('client limits')")
    }

    private func usualTime(of spec: TaskSpec) -> Duration? {
        [time(.defaultTimeout, of: spec), time(.timeout, of: spec)].compactMap { $0 }.min()
    }

    private func time(_ kind: LimitKind, of spec: TaskSpec) -> Duration? {
        guard isInForce, let seconds = limit(kind, of: spec.submitter ?? "") else { return nil }
        return min(.seconds(Int64(clamping: max(seconds, 1))), TaskUpdate.timeLimitMax)
    }
}
