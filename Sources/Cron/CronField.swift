/// The syntax of one of a cron expression's five fields.
struct CronField {
    private let title: String
    private let values: ClosedRange<Int>
    /// The names of the values, from the lowest on.
    private var names: [Substring] = []
    /// Whether the highest value is another number for 0, as 7 is for Sunday.
    private var wrapsAround = false

    static let minute = CronField(title: "minute", values: 0...59)
    static let hour = CronField(title: "hour", values: 0...23)
    static let dayOfMonth = CronField(title: "day of month", values: 1...31)
    static let month = CronField(
        title: "month", values: 1...12,
        names: [
            "january", "february", "march", "april", "may", "june", "july", "august", "september",
            "october", "november", "december",
        ])
    static let dayOfWeek = CronField(
        title: "day of week", values: 0...7,
        names: ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"],
        wrapsAround: true)

    /// Reads a list of values and ranges into a set with bit `n` for value `n`; never empty.
    func parse(_ text: Substring) throws(CronError) -> UInt64 {
        var bits: UInt64 = 0
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            let range = try range(parts[0])
            let step = parts.count == 2 ? try step(parts[1], over: parts[0]) : 1
            for value in stride(from: range.lowerBound, through: range.upperBound, by: step) {
                bits |= 1 << (wrapsAround ? value % values.upperBound : value)
            }
        }
        return bits
    }

    private func range(_ text: Substring) throws(CronError) -> ClosedRange<Int> {
        if text == "*" { return values }
        let ends = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let first = try value(ends[0])
        var last = try value(ends[ends.count - 1])
        if wrapsAround, last == 0, first > 0 { last = values.upperBound }
        guard first <= last else {
            throw CronError(
                "the \(title) range \(text) runs backwards; write "
                    + "\(first)-\(values.upperBound),\(values.lowerBound)-\(last)")
        }
        return first...last
    }

    private func step(_ text: Substring, over range: Substring) throws(CronError) -> Int {
        guard let step = CronField.number(text), step > 0 else {
            throw CronError(
                "the \(title) step must be a number from 1 up, not \(String(reflecting: text))")
        }
        guard range == "*" || range.contains("-") else {
            throw CronError(
                "the \(title) step needs a range; write \(range)-\(values.upperBound)/\(text)")
        }
        return min(step, values.count)
    }

    private func value(_ text: Substring) throws(CronError) -> Int {
        var allowed = "\(values.lowerBound)-\(values.upperBound)"
        if let first = names.first, let last = names.last {
            allowed += " or \(first.prefix(3))-\(last.prefix(3))"
        }
        if let number = CronField.number(text) {
            guard values.contains(number) else {
                throw CronError("\(title) \(text) is out of range; use \(allowed)")
            }
            return number
        }
        let name = text.lowercased()[...]
        if let index = names.firstIndex(where: { $0 == name || $0.prefix(3) == name }) {
            return values.lowerBound + index
        }
        guard !text.isEmpty else { throw CronError("the \(title) field lacks a value") }
        let isQuartz = name == "l" || name.contains { "?#".contains($0) }
        throw CronError(
            "\(String(reflecting: text)) is not a valid \(title); use *, \(allowed)"
                + (isQuartz ? " (Quartz's ?, L, W and # are not supported)" : ""))
    }

    /// Reads digits only; a number too large for `Int` is `Int.max`.
    private static func number(_ text: Substring) -> Int? {
        guard !text.isEmpty, text.utf8.allSatisfy({ (48...57).contains($0) }) else { return nil }
        return Int(text) ?? .max
    }
}
