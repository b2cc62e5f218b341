/// The text of a progress bar: `uploading [=====>    ] 12 MiB of 40 MiB, 8.0 MiB/s, 0:04 left`.
package struct ProgressLine {
    /// The activity shown before the bar, such as `uploading`; ASCII only.
    var label: String
    var doneBytes: UInt64 = 0
    /// The total size; if `nil` (unknown), the line has no bar and no time.
    var totalBytes: UInt64?
    var bytesPerSecond = 0.0

    /// The columns reserved for size, rate and time left, so that the bar's width stays constant.
    private static let figuresColumns = 44
    private static let barColumns = 8...40
    /// The longest estimate of remaining time that is shown.
    private static let secondsLeftMax = 100.0 * 3_600

    /// The line for a terminal of this width.
    func text(columns: Int) -> String {
        ProgressLine.text(
            label: label,
            fraction: totalBytes.flatMap { $0 > 0 ? Double(doneBytes) / Double($0) : nil },
            figures: figures, figuresColumns: ProgressLine.figuresColumns, columns: columns)
    }

    /// Lays out any progress line; the terminal's last column stays free, or the line would wrap.
    package static func text(
        label: String?, fraction: Double?, figures: String, figuresColumns: Int, columns: Int
    ) -> String {
        let room = columns - 1 - (label?.count ?? 0) - figuresColumns - " [] ".count
        var parts = label.map { [$0] } ?? []
        if let fraction, room >= barColumns.lowerBound {
            let width = min(room, barColumns.upperBound)
            let bar = String(repeating: "=", count: Int(Double(width) * min(1, fraction))) + ">"
            let blank = String(repeating: " ", count: width)
            parts.append("[\((bar + blank).prefix(width))]")
        }
        return String((parts + [figures]).joined(separator: " ").prefix(max(0, columns - 1)))
    }

    /// Formats the remaining time, as in `0:04 left`; `nil` if `seconds` is not positive, or is too
    /// large.
    package static func timeLeft(_ seconds: Double) -> String? {
        guard seconds > 0, seconds.rounded(.up) < secondsLeftMax else { return nil }
        return "\(clock(Int(seconds.rounded(.up)))) left"
    }

    private var figures: String {
        var text = UsageText.bytes(min(doneBytes, totalBytes ?? .max))
        if let totalBytes { text += " of \(UsageText.bytes(totalBytes))" }
        guard let rate = UInt64(exactly: bytesPerSecond.rounded()), rate > 0 else { return text }
        text += ", \(UsageText.bytes(rate))/s"
        guard let totalBytes, doneBytes < totalBytes else { return text }
        let left = ProgressLine.timeLeft(Double(totalBytes - doneBytes) / bytesPerSecond)
        return left.map { "\(text), \($0)" } ?? text
    }

    private static func clock(_ seconds: Int) -> String {
        func padded(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
        let minutes = seconds / 60
        let start = minutes < 60 ? "\(minutes)" : "\(minutes / 60):\(padded(minutes % 60))"
        return "\(start):\(padded(seconds % 60))"
    }
}

/// The rate of a transfer over its latest samples.
struct TransferRate {
    /// The sample window: five seconds of redraws.
    private static let samplesMax = 25

    private var samples: [(bytes: UInt64, time: ContinuousClock.Instant)] = []

    /// Adds a sample; a smaller count than the last means that the transfer has started again.
    mutating func record(_ bytes: UInt64, at time: ContinuousClock.Instant) {
        if let last = samples.last, bytes < last.bytes { samples = [] }
        samples = samples.suffix(TransferRate.samplesMax - 1) + [(bytes, time)]
    }

    /// The transfer rate; zero until there are two samples.
    var bytesPerSecond: Double {
        guard let first = samples.first, let last = samples.last, last.time > first.time else {
            return 0
        }
        return Double(last.bytes - first.bytes) / ((last.time - first.time) / .seconds(1))
    }
}
