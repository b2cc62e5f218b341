import Model

/// The display unit for a set of numbers.
struct StudyUnits {
    /// The text after an axis title, such as ` (ms)`.
    let suffix: String
    /// The factor that converts a value to this unit.
    let factor: Double

    /// No unit and no scaling.
    static let plain = StudyUnits(suffix: "", factor: 1)

    /// Seconds, or milliseconds if all values are below one second.
    static func seconds(_ values: [Double]) -> StudyUnits {
        let greatest = values.filter(\.isFinite).max() ?? 1
        return greatest < 1
            ? StudyUnits(suffix: " (ms)", factor: 1_000) : StudyUnits(suffix: " (s)", factor: 1)
    }

    /// The unit for a measure's values.
    static func of(_ measure: Measure, _ values: [Double]) -> StudyUnits {
        switch measure.unit {
        case "s": seconds(values)
        case "bytes": StudyUnits(suffix: " (KiB)", factor: 1.0 / 1_024)
        default: plain
        }
    }

    /// The unit for a sweep's values, which may be durations.
    static func of(_ values: [String]) -> StudyUnits {
        let areDurations = values.allSatisfy { Double($0) == nil && number($0) != nil }
        return areDurations && !values.isEmpty ? seconds(values.compactMap(number)) : plain
    }

    /// Parses a number, a duration (as seconds) or a duration range (as its middle); else `nil`.
    static func number(_ value: String) -> Double? {
        if let number = Double(value) { return number }
        let ends = value.split(separator: "-").compactMap {
            (try? Duration(text: String($0)))?.seconds
        }
        guard let first = ends.first, let last = ends.last, ends.count <= 2 else { return nil }
        return (first + last) / 2
    }
}
