import ControlAPI
import Glibc

/// Shows a pull's progress on standard error: in place on a terminal, else as a line now and then.
struct PullProgress {
    private let isTerminal = isatty(2) != 0
    private var lastShown: (text: String, time: ContinuousClock.Instant)?
    private var isLineOpen = false

    /// How often a line is written where it cannot replace the last one.
    private static let interval: Duration = .seconds(2)

    /// Shows what a frame says, if it is worth it.
    mutating func show(_ frame: PullFrame) {
        if let notice = frame.notice {
            endLine()
            Output.error("client: \(notice)")
        }
        guard let bytes = frame.bytes else { return }
        let text = "client: pulled \(size(bytes))" + (frame.total.map { " of \(size($0))" } ?? "")
        guard text != lastShown?.text else { return }
        if isTerminal {
            Output.write("\r\(text)\u{1B}[K".utf8, to: 2)
            isLineOpen = true
        } else {
            let isDue = lastShown.map { .now - $0.time >= PullProgress.interval } ?? true
            guard isDue || bytes == frame.total else { return }
            Output.error(text)
        }
        lastShown = (text, .now)
    }

    /// Ends the line that is being replaced, so that other output starts on its own.
    mutating func endLine() {
        if isLineOpen { Output.error("") }
        isLineOpen = false
    }
}
