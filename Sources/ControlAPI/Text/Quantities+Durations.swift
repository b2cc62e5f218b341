extension Quantities {
    /// Durations are shorter than this many seconds, about thirty years.
    private static let secondsMax = 1e9

    private static let secondsPerUnit: [String: Double] = [
        "ns": 1e-9, "us": 1e-6, "\u{B5}s": 1e-6, "\u{3BC}s": 1e-6, "ms": 0.001,
        "s": 1, "sec": 1, "secs": 1, "second": 1, "seconds": 1,
        "m": 60, "min": 60, "mins": 60, "minute": 60, "minutes": 60,
        "h": 3_600, "hr": 3_600, "hrs": 3_600, "hour": 3_600, "hours": 3_600,
        "d": 86_400, "day": 86_400, "days": 86_400,
        "w": 604_800, "week": 604_800, "weeks": 604_800,
    ]

    /// A duration in seconds: `90`, `1h30m` as in Kubernetes, or `1-12:00:00` as in Slurm.
    ///
    /// A bare number counts seconds, although Slurm reads it as minutes.
    package static func seconds(_ text: String) throws(InvalidInput) -> Double {
        let word = trimmed(text)
        guard let total = Double(word) ?? slurmSeconds(word) ?? secondsWithUnits(word),
            total >= 0, total < secondsMax
        else {
            let isEndless = ["unlimited", "infinite"].contains(word.lowercased())
            throw InvalidInput(
                "\(text) is not a valid duration; use 10s, 5m, 1h30m or [DAYS-]HH:MM:SS"
                    + (isEndless ? ", or omit the option to get its default" : ""))
        }
        return total
    }

    /// `MM:SS`, `HH:MM:SS`, `DAYS-HH`, `DAYS-HH:MM` or `DAYS-HH:MM:SS`, as for `sbatch --time`.
    private static func slurmSeconds(_ text: String) -> Double? {
        let halves = text.fields(separatedBy: "-")
        let fields = halves.flatMap { $0.fields(separatedBy: ":") }
        let factors: [Double]
        switch (halves.count, fields.count) {
        case (1, 2): factors = [60, 1]
        case (1, 3): factors = [3_600, 60, 1]
        case (2, 2...4) where fields[0] == halves[0]: factors = [86_400, 3_600, 60, 1]
        default: return nil
        }
        var total = 0.0
        for (field, factor) in zip(fields, factors) {
            guard field.utf8.first != UInt8(ascii: "+"), let count = UInt32(field) else {
                return nil
            }
            total += Double(count) * factor
        }
        return total
    }

    /// One or more numbers with units, such as `1h30m` or `2 days 4 hours`.
    private static func secondsWithUnits(_ text: String) -> Double? {
        guard !text.isEmpty else { return nil }
        var rest = text[...]
        var total = 0.0
        while !rest.isEmpty {
            let digits = rest.prefix { $0.isNumber || $0 == "." }
            rest = rest.dropFirst(digits.count).drop(while: \.isWhitespace)
            let unit = rest.prefix(while: \.isLetter)
            rest = rest.dropFirst(unit.count).drop(while: \.isWhitespace)
            guard let number = Double(digits), let factor = secondsPerUnit[String(unit)] else {
                return nil
            }
            total += number * factor
        }
        return total
    }
}
