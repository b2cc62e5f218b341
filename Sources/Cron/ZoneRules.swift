package import Model

/// A time zone's offsets from UTC over time, which say when each local time is due.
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

        /// Makes a transition; an offset beyond 26 hours is cut to that.
        package init(at: WallTime, offsetSeconds: Int) {
            self.at = at
            self.offsetSeconds = offsetSeconds.clamped(to: ZoneRules.offsetsSeconds)
        }

        fileprivate var offsetMilliseconds: Int64 { Int64(offsetSeconds) * 1_000 }
    }

    /// In order; the first lies at the beginning of time.
    private let transitions: [Transition]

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
    }

    /// When a local time is due: the first time that clocks show it, or jump over it.
    package func instant(of minute: LocalMinute) -> WallTime {
        let clock = minute.value.clamped(to: LocalMinute.values) * 60_000
        var index = transitionIndex(at: clock - ZoneRules.offsetMillisecondsMax)
        while true {
            let current = transitions[index]
            let time = max(current.at, WallTime(milliseconds: clock - current.offsetMilliseconds))
            index += 1
            if index == transitions.count || time < transitions[index].at { return time }
        }
    }

    /// The latest local time that is due; it stands still while clocks repeat an hour.
    package func latestDue(at time: WallTime) -> LocalMinute {
        let now = time.milliseconds.clamped(to: Int64.min / 2...Int64.max / 2)
        var index = transitionIndex(at: now)
        var clock = now + transitions[index].offsetMilliseconds
        while transitions[index].at.milliseconds > now - 2 * ZoneRules.offsetMillisecondsMax {
            let end = transitions[index].at
            index -= 1
            guard transitions[index].at < end else { continue }
            clock = max(clock, end.milliseconds - 1 + transitions[index].offsetMilliseconds)
        }
        return LocalMinute((clock / 60_000).clamped(to: LocalMinute.values))
    }

    /// The last transition that is not after a time.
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
