package import Model

/// A time zone's UTC offsets over time, which map local times to instants.
///
/// For a time `t` from 1970 on and a local time `m`, `latestDue(at: t) >= m` exactly when
/// `instant(of: m) <= t`.
package struct ZoneRules: Hashable, Sendable {
    /// A change of the offset.
    package struct Transition: Hashable, Sendable {
        /// The first instant with the new offset.
        package let at: WallTime
        /// The new offset, east of UTC.
        package let offsetSeconds: Int

        /// Makes a transition; the UTC offset is clamped to ±26 hours.
        package init(at: WallTime, offsetSeconds: Int) {
            self.at = at
            self.offsetSeconds = offsetSeconds.clamped(to: ZoneRules.offsetsSeconds)
        }

        fileprivate var offsetMilliseconds: Int64 { Int64(offsetSeconds) * 1_000 }
    }

    /// The local times that clocks show twice, because they are put back.
    struct Fold: Hashable, Sendable {
        let minutes: ClosedRange<LocalMinute>
        /// The index of the transition that sets the clocks back.
        fileprivate let index: Int
    }

    /// The changes of the UTC offset, in order; the first sets the initial offset at the earliest
    /// possible time.
    private let transitions: [Transition]
    /// The repeated local time ranges, in order and disjoint.
    let folds: [Fold]

    /// The zone without offset or transitions.
    package static let utc = ZoneRules()

    /// The offsets that RFC 8536 allows, rounded up.
    static let offsetsSeconds = -26 * 3_600...26 * 3_600
    private static let offsetMillisecondsMax = Int64(offsetsSeconds.upperBound) * 1_000

    /// Makes a zone that starts with an offset east of UTC, and keeps its last offset for ever.
    package init(offsetSeconds: Int = 0, transitions: [Transition] = []) {
        self.transitions =
            [Transition(at: WallTime(milliseconds: .min), offsetSeconds: offsetSeconds)]
            + transitions.sorted { $0.at < $1.at }
        folds = ZoneRules.folds(of: self.transitions)
    }

    /// The instant at which a local time is due: when clocks first show it, or when they skip it.
    package func instant(of minute: LocalMinute) -> WallTime { instant(of: minute, since: 0) }

    /// The instant of a run's local due time; `due.isRepeat` matters only for a time that occurs
    /// twice, as clocks go back.
    package func instant(of due: DueTime) -> WallTime {
        instant(of: due.minute, since: due.isRepeat ? fold(containing: due.minute)?.index ?? 0 : 0)
    }

    /// The latest local time reached by `time`; constant while clocks repeat an hour.
    package func latestDue(at time: WallTime) -> LocalMinute { latestDue(at: time, since: 0) }

    /// The repeated range that contains a local time, if any.
    func fold(containing minute: LocalMinute) -> Fold? {
        folds.first { $0.minutes.contains(minute) }
    }

    /// The latest minute of `fold` whose second occurrence is at or before `time`.
    ///
    /// A fold is a range of local times that occurs twice, as clocks go back. If no minute has
    /// occurred twice yet, returns the minute before the range.
    func latestRepeat(in fold: Fold, at time: WallTime) -> LocalMinute {
        let before = LocalMinute(fold.minutes.lowerBound.value - 1)
        guard transitions[fold.index].at <= time else { return before }
        return latestDue(at: time, since: fold.index).clamped(to: before...fold.minutes.upperBound)
    }

    /// When clocks first reach `minute`, ignoring the transitions before index `first`.
    private func instant(of minute: LocalMinute, since first: Int) -> WallTime {
        let clock = minute.value.clamped(to: LocalMinute.values) * 60_000
        var index = max(first, transitionIndex(at: clock - ZoneRules.offsetMillisecondsMax))
        while true {
            let current = transitions[index]
            let time = max(current.at, WallTime(milliseconds: clock - current.offsetMilliseconds))
            index += 1
            if index == transitions.count || time < transitions[index].at { return time }
        }
    }

    /// The latest local time reached by `time`, ignoring the transitions before index `first`.
    private func latestDue(at time: WallTime, since first: Int) -> LocalMinute {
        let now = time.milliseconds.clamped(to: Int64.min / 2...Int64.max / 2)
        var index = transitionIndex(at: now)
        var clock = now + transitions[index].offsetMilliseconds
        while index > first,
            transitions[index].at.milliseconds > now - 2 * ZoneRules.offsetMillisecondsMax
        {
            let end = transitions[index].at
            index -= 1
            guard transitions[index].at < end else { continue }
            clock = max(clock, end.milliseconds - 1 + transitions[index].offsetMilliseconds)
        }
        return LocalMinute((clock / 60_000).clamped(to: LocalMinute.values))
    }

    private static func folds(of transitions: [Transition]) -> [Fold] {
        var folds: [Fold] = []
        let times = 0...LocalMinute.values.upperBound * 60_000
        for index in transitions.indices.dropFirst() {
            let time = transitions[index].at.milliseconds
            guard times.contains(time) else { continue }
            let first = max(
                (time + transitions[index].offsetMilliseconds + 59_999) / 60_000,
                (folds.last?.minutes.upperBound.value ?? 0) + 1)
            let last = (time - 1 + transitions[index - 1].offsetMilliseconds) / 60_000
            guard first <= last else { continue }
            folds.append(Fold(minutes: LocalMinute(first)...LocalMinute(last), index: index))
        }
        return folds
    }

    /// The index of the last transition at or before a time.
    private func transitionIndex(at milliseconds: Int64) -> Int {
        var (low, high) = (0, transitions.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if transitions[middle].at.milliseconds <= milliseconds {
                low = middle
            } else {
                high = middle
            }
        }
        return low
    }
}
