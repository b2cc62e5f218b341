import Console
import ControlAPI

/// Shows a pull's progress on standard error: as a bar on a terminal, else as a line now and then.
struct PullProgress {
    private let bar = LiveLine.isAvailable ? ProgressBar("pulling") : nil
    private var lastShown: (text: String, time: ContinuousClock.Instant)?

    /// The interval between progress lines when there is no terminal.
    private static let interval: Duration = .seconds(2)

    /// Shows a frame's notice and progress, with progress lines rate-limited.
    mutating func show(_ frame: PullFrame) {
        Output.notice(frame.notice)
        guard let bytes = frame.bytes else { return }
        if let bar { return bar.update(doneBytes: bytes, totalBytes: frame.total) }
        let text =
            "client: pulled \(UsageText.short(bytes))"
            + (frame.total.map { " of \(UsageText.short($0))" } ?? "")
        guard text != lastShown?.text else { return }
        let isDue = lastShown.map { .now - $0.time >= PullProgress.interval } ?? true
        guard isDue || bytes == frame.total else { return }
        Output.error(text)
        lastShown = (text, .now)
    }

    func finish() { bar?.finish() }
}
