import Cron
import Model

/// A time zone whose local time jumps forward by a minute every second or two.
///
/// Cron counts in minutes, but the safety phase lasts only half a minute. This zone lets a schedule
/// fire many times in that phase, while wall clocks keep their true rate. The zone also skips an
/// hour once, and repeats some minutes once.
struct FastZone {
    /// The name by which schedules refer to this time zone.
    static let name = "Simulation/Fast"
    /// The zone's initial UTC offset, low enough to allow `stepsMax` forward jumps.
    private static let firstOffsetSeconds = -12 * 3_600
    private static let stepsMax = 1_500

    /// The time between two forward jumps of the zone's clocks.
    let period: Duration
    /// The zone's rules, in the form that nodes are given.
    let rules: ZoneRules
    /// Each UTC offset with the time at which it takes effect, in order.
    private let steps: [(at: WallTime, offsetSeconds: Int)]
    /// When clocks are put back, and which minutes then repeat; `nil` if that never happens.
    let fold: (at: WallTime, minutes: ClosedRange<Int64>)?

    /// Makes a random time zone whose local time keeps jumping forward, for the duration `span`.
    ///
    /// Each of its two daylight saving changes has a 50% chance of occurring before `start +
    /// early`.
    init(
        from start: WallTime, span: Duration, early: Duration, periodMin: Duration,
        using random: inout SeededGenerator
    ) {
        let period = max(periodMin + random.duration(upTo: periodMin), span / FastZone.stepsMax)
        let earlyCount = Int(early / period) + 1
        let (spring, fall) = (
            random.index(below: 2 * earlyCount), random.index(below: 2 * earlyCount)
        )
        var offset = FastZone.firstOffsetSeconds
        steps = (0..<Int(span / period)).map { number in
            offset += number == spring ? 3_600 : number == fall ? -300 : 60
            return (start + period * number, offset)
        }
        self.period = period
        let offsets = [FastZone.firstOffsetSeconds] + steps.map(\.offsetSeconds)
        fold = zip(steps, offsets).first { $0.offsetSeconds < $1 }.map { step, before in
            let first = (step.at.milliseconds + Int64(step.offsetSeconds) * 1_000 + 59_999) / 60_000
            return (step.at, first...(step.at.milliseconds - 1 + Int64(before) * 1_000) / 60_000)
        }
        rules = ZoneRules(
            offsetSeconds: FastZone.firstOffsetSeconds,
            transitions: steps.map {
                ZoneRules.Transition(at: $0.at, offsetSeconds: $0.offsetSeconds)
            })
    }

    /// The latest local minute that the zone has reached by `time`, computed without `ZoneRules`.
    ///
    /// With `sinceFold`, minutes reached before the clocks were put back do not count.
    func latestMinute(at time: WallTime, sinceFold: Bool = false) -> Int64 {
        var offset = Int64(FastZone.firstOffsetSeconds) * 1_000
        var shown = Int64.min
        for step in steps {
            guard step.at <= time else { break }
            shown = max(shown, step.at.milliseconds - 1 + offset)
            if sinceFold, step.at == fold?.at { shown = .min }
            offset = Int64(step.offsetSeconds) * 1_000
        }
        return max(shown, time.milliseconds + offset) / 60_000
    }
}
