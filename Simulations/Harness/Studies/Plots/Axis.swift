/// One axis of a plot, which maps a range of values to coordinates.
struct Axis {
    enum Scale: Hashable {
        case linear
        case logarithmic
    }

    /// A value marked with a grid line, and with a label if that fits.
    struct Tick {
        var value: Double
        var label: String
    }

    /// The least (`low`) and greatest (`high`) value on the axis.
    let low: Double
    let high: Double
    /// The ticks in ascending order.
    let ticks: [Tick]
    /// The coordinates of the axis's least (`start`) and greatest (`end`) value.
    let start: Double
    let end: Double
    private let scale: Scale

    /// The stand-in for zero on a logarithmic axis.
    static let smallest = 1e-6

    /// Makes an axis that covers `values`.
    ///
    /// - Parameters:
    ///   - values: The values to show; non-finite ones are ignored.
    ///   - scale: Linear or logarithmic.
    ///   - isTight: Whether the ends are the values themselves and not the ticks around them.
    ///   - start: The coordinate of the least value.
    ///   - end: The coordinate of the greatest value.
    init(
        holding values: [Double], _ scale: Scale, isTight: Bool, from start: Double, to end: Double
    ) {
        self.scale = scale
        self.start = start
        self.end = end
        let finite = values.filter(\.isFinite)
        switch scale {
        case .linear: (low, high, ticks) = Axis.linear(finite, isTight: isTight)
        case .logarithmic: (low, high, ticks) = Axis.logarithmic(finite)
        }
    }

    /// A value's coordinate, clamped to the ends of the axis.
    func place(_ value: Double) -> Double {
        let kept = min(max(value, low), high)
        let share: Double
        switch scale {
        case .linear: share = (kept - low) / (high - low)
        case .logarithmic: share = logarithm(kept / low) / logarithm(high / low)
        }
        return start + share * (end - start)
    }

    // MARK: Ticks

    private static func linear(
        _ values: [Double], isTight: Bool
    ) -> (Double, Double, [Tick]) {
        var low = values.min() ?? 0
        var high = values.max() ?? 1
        if !isTight, low >= 0, low < 0.6 * high { low = 0 }
        if high - low < max(high.magnitude, low.magnitude, smallest) * 1e-9 {
            // All values are equal, so widen the range around them.
            let room = max(high.magnitude * 0.1, 1e-3)
            (low, high) = (low - room, high + room)
        }
        let step = Axis.step(over: high - low)
        if !isTight {
            low = (low / step + 1e-6).rounded(.down) * step
            high = (high / step - 1e-6).rounded(.up) * step
        }
        let first = Int((low / step - 1e-6).rounded(.up))
        let last = Int((high / step + 1e-6).rounded(.down))
        let ticks = (first...max(first, last)).map { number in
            let value = Double(number) * step
            return Tick(value: value, label: Axis.label(value, step: step))
        }
        return (low, high, ticks)
    }

    /// A round tick step that divides `span` into about five parts.
    private static func step(over span: Double) -> Double {
        var decade = 1.0
        while decade * 10 <= span { decade *= 10 }
        while decade > span { decade /= 10 }
        return [0.1, 0.2, 0.5, 1, 2].map { $0 * decade }.first { span / $0 <= 6.5 } ?? decade
    }

    /// Ticks at 1, 2 and 5 times the powers of ten, or linear ticks for a narrow range.
    private static func logarithmic(_ values: [Double]) -> (Double, Double, [Tick]) {
        let positive = values.filter { $0 > 0 }
        let low = max(positive.min() ?? 1, smallest)
        let high = max(positive.max() ?? 10, low * 1.01)
        guard high >= 5 * low else {
            let (_, _, ticks) = linear([low, high], isTight: true)
            return (low, high, ticks)
        }
        var decade = 1.0
        while decade > low { decade /= 10 }
        while decade * 10 <= low { decade *= 10 }
        var ticks: [Tick] = []
        while decade <= high {
            for value in [1, 2, 5].map({ $0 * decade })
            where value >= low * 0.999 && value <= high * 1.001 {
                ticks.append(Tick(value: value, label: Format.short(value)))
            }
            decade *= 10
        }
        return (low, high, ticks)
    }

    /// A tick's label, with enough digits to differ from its neighbours.
    private static func label(_ value: Double, step: Double) -> String {
        var digits = 0
        var scaled = step
        while digits < 6, (scaled - scaled.rounded()).magnitude > 1e-6 * scaled {
            digits += 1
            scaled *= 10
        }
        guard digits == 0, value.magnitude >= 10_000 else { return Format.fixed(value, digits) }
        return Format.count(Int(value))
    }
}
