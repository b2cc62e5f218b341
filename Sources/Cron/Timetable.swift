package import Model

/// The due times of a cron expression in a time zone, in order.
///
/// When clocks go back, the repeated hour's matches may be due twice, once in each pass.
package struct Timetable: Sendable {
    private let expression: CronExpression
    private let zone: ZoneRules
    private let repeatsAfter: WallTime?

    /// Makes a timetable; from `repeatsAfter` on, times repeated by a clock change are due twice.
    package init(_ expression: CronExpression, in zone: ZoneRules, repeatsAfter: WallTime?) {
        self.expression = expression
        self.zone = zone
        self.repeatsAfter = repeatsAfter
    }

    /// The first instant after `time` when a run is due.
    package func next(after time: WallTime) -> WallTime? {
        next(after: zone.latestDue(at: time), repeatedAfter: time).map { zone.instant(of: $0) }
    }

    /// The due time that follows another.
    package func next(after due: DueTime) -> DueTime? {
        guard due.isRepeat else { return next(after: due.minute, repeatedAfter: nil) }
        return expression.next(after: due.minute).map {
            DueTime($0, isRepeat: zone.fold(containing: due.minute)?.minutes.contains($0) == true)
        }
    }

    /// The matching local times that are due a second time, because clocks go back just before
    /// `match`; `nil` if there are none.
    package func repeats(before match: LocalMinute) -> ClosedRange<LocalMinute>? {
        guard repeatsAfter != nil,
            let last = expression.latest(atOrBefore: LocalMinute(match.value - 1)),
            let first = next(after: DueTime(last)), first.isRepeat
        else { return nil }
        return first.minute...last
    }

    /// The latest run that is due between `first` and `time`; `first` if there is none.
    ///
    /// When clocks go back, the search does not cross the start or end of the repeated hour.
    package func lastInRow(from first: DueTime, at time: WallTime) -> DueTime {
        var last = zone.latestDue(at: time)
        if first.isRepeat {
            guard let fold = zone.fold(containing: first.minute) else { return first }
            last = zone.latestRepeat(in: fold, at: time)
        } else if let repeatsAfter {
            let fold = zone.folds.first {
                (first.minute...max(first.minute, last)).contains($0.minutes.upperBound)
                    && firstMatch(in: $0, repeatedAfter: repeatsAfter) != nil
            }
            last = fold?.minutes.upperBound ?? last
        }
        let match = expression.latest(atOrBefore: last) ?? first.minute
        return DueTime(max(match, first.minute), isRepeat: first.isRepeat)
    }

    /// The next due time after the local time `minute`.
    ///
    /// If clocks go back and repeat an hour, `minute` is in the first pass, and runs in the second
    /// pass count only if they are due after `time`.
    private func next(after minute: LocalMinute, repeatedAfter time: WallTime?) -> DueTime? {
        let match = expression.next(after: minute)
        if let repeatsAfter, let fold = zone.fold(containing: minute),
            match.map(fold.minutes.contains) != true,
            let again = firstMatch(in: fold, repeatedAfter: max(repeatsAfter, time ?? repeatsAfter))
        {
            return DueTime(again, isRepeat: true)
        }
        return match.map { DueTime($0) }
    }

    private func firstMatch(in fold: ZoneRules.Fold, repeatedAfter time: WallTime) -> LocalMinute? {
        expression.next(after: zone.latestRepeat(in: fold, at: time))
            .flatMap { fold.minutes.contains($0) ? $0 : nil }
    }
}
