package import Model

/// The arrival process of jobs.
package enum Arrivals: Hashable, Sendable, StudyValue {
    /// Equally spaced arrivals.
    case regular
    /// Exponential gaps between arrivals.
    case poisson
    /// Bursts that arrive as a Poisson process, with geometrically distributed sizes.
    case bursts(size: Double)
    /// Alternating "on" periods with Poisson arrivals and "off" periods without arrivals; the
    /// periods' lengths are exponentially distributed.
    ///
    /// Source: the interrupted Poisson process, Kuczura (1973); a Markov-modulated process of two
    /// states.
    case onOff(on: Duration, off: Duration)
    /// Poisson arrivals with a sinusoidal rate, which falls to zero at amplitude 1.
    case diurnal(period: Duration, amplitude: Double)

    /// Parses `regular`, `poisson`, `bursts(size=20)`, `onOff(on=10s, off=30s)` or
    /// `diurnal(period=10min, amplitude=0.8)`.
    package init(text: String) throws(StudyError) {
        var call = try CallText(text)
        switch call.name {
        case "regular": self = .regular
        case "poisson": self = .poisson
        case "bursts": self = .bursts(size: try call.take("size", 20, in: 1.0...1e5))
        case "onOff":
            let range = Duration.milliseconds(1) ... .seconds(86_400)
            self = .onOff(
                on: try call.take("on", .seconds(10), in: range),
                off: try call.take("off", .seconds(30), in: range))
        case "diurnal":
            self = .diurnal(
                period: try call.take(
                    "period", .seconds(600), in: .seconds(1) ... .seconds(864_000)),
                amplitude: try call.take("amplitude", 0.8, in: 0.0...1))
        default:
            throw StudyError(
                "unknown arrival process '\(call.name)'; use one of regular, poisson, bursts, onOff, "
                    + "diurnal")
        }
        try call.finish()
    }

    /// The text form, with all arguments.
    package var text: String {
        switch self {
        case .regular: "regular"
        case .poisson: "poisson"
        case .bursts(let size): "bursts(size=\(size.text))"
        case .onOff(let on, let off): "onOff(on=\(on.text),off=\(off.text))"
        case .diurnal(let period, let amplitude):
            "diurnal(period=\(period.text),amplitude=\(amplitude.text))"
        }
    }

    /// The arrival times of `count` jobs.
    ///
    /// - Parameters:
    ///   - count: The number of jobs.
    ///   - interval: The mean time between two jobs, in seconds.
    ///   - random: The random generator.
    /// - Returns: Nanoseconds from the start, in ascending order.
    package func times(
        count: Int, interval: Double, using random: inout SeededGenerator
    ) -> [Int64] {
        switch self {
        case .regular: (1...count).map { Int64(interval * Double($0) * 1e9) }
        case .poisson: bursts(count, interval, size: 1, &random)
        case .bursts(let size): bursts(count, interval, size: size, &random)
        case .onOff(let on, let off):
            onOff(count, interval, on: on.seconds, off: off.seconds, &random)
        case .diurnal(let period, let amplitude):
            diurnal(count, interval, period: period.seconds, amplitude, &random)
        }
    }

    private func bursts(
        _ count: Int, _ interval: Double, size: Double, _ random: inout SeededGenerator
    ) -> [Int64] {
        let gaps = Distribution.exponential(mean: interval * size)
        var times: [Int64] = []
        var now = 0.0
        while times.count < count {
            now += gaps.draw(using: &random)
            repeat {
                times.append(Int64(now * 1e9))
            } while times.count < count && random.happens(1 - 1 / size)
        }
        return times
    }

    /// Generates arrival times for `onOff`; the rate during "on" periods is raised so that the
    /// overall mean rate is unchanged.
    ///
    /// A gap between arrivals that crosses the end of a period is drawn again, which is valid
    /// because the process is memoryless.
    private func onOff(
        _ count: Int, _ interval: Double, on: Double, off: Double,
        _ random: inout SeededGenerator
    ) -> [Int64] {
        let gaps = Distribution.exponential(mean: interval * on / (on + off))
        var times: [Int64] = []
        var now = 0.0
        // Start in an "on" period with a probability equal to the share of "on" time.
        var isOn = random.happens(on / (on + off))
        while times.count < count {
            let end =
                now + Distribution.exponential(mean: isOn ? on : off).draw(using: &random)
            while isOn, times.count < count {
                let next = now + gaps.draw(using: &random)
                guard next < end else { break }
                now = next
                times.append(Int64(now * 1e9))
            }
            now = end
            isOn.toggle()
        }
        return times
    }

    /// Draws diurnal arrival times by thinning: it draws jobs at the peak rate, and drops some.
    ///
    /// Source: Lewis, Shedler, "Simulation of nonhomogeneous Poisson processes by thinning" (1979).
    private func diurnal(
        _ count: Int, _ interval: Double, period: Double, _ amplitude: Double,
        _ random: inout SeededGenerator
    ) -> [Int64] {
        let gaps = Distribution.exponential(mean: interval / (1 + amplitude))
        var times: [Int64] = []
        var now = 0.0
        while times.count < count {
            now += gaps.draw(using: &random)
            let rate = 1 + amplitude * sine(2 * .pi * (now / period))
            if random.happens(rate / (1 + amplitude)) { times.append(Int64(now * 1e9)) }
        }
        return times
    }
}
