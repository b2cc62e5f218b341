import Dispatch
import Foundation
import Glibc
import Synchronization

/// Shows a transfer's progress on standard error if that is a terminal; elsewhere it writes nothing.
///
/// Any thread may report progress. One bar is shown at a time.
final class ProgressBar: Sendable {
    /// How long a transfer runs before its bar appears: short ones show none.
    private static let delay: DispatchTimeInterval = .milliseconds(400)
    private static let interval: DispatchTimeInterval = .milliseconds(200)
    private static let defaultColumns = 80
    private static let erase = "\r\u{1B}[K"

    /// Whether a bar is on the screen; held while anything is written over it.
    private static let isDrawn = Mutex(false)

    private struct State {
        var line: ProgressLine
        var rate = TransferRate()
        var timer: (any DispatchSourceTimer)?
    }

    private let state: Mutex<State>

    /// Whether standard error is a terminal that can redraw a line.
    static var isAvailable: Bool {
        isatty(2) != 0 && ProcessInfo.processInfo.environment["TERM"] != "dumb"
    }

    /// Starts a bar; call `finish` when the transfer ends.
    init(_ label: String, totalBytes: UInt64? = nil) {
        state = Mutex(State(line: ProgressLine(label: label, totalBytes: totalBytes)))
        guard ProgressBar.isAvailable else { return }
        state.withLock { state in
            state.rate.record(0, at: .now)
            let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "progress"))
            timer.schedule(deadline: .now() + ProgressBar.delay, repeating: ProgressBar.interval)
            timer.setEventHandler { [weak self] in self?.draw() }
            timer.resume()
            state.timer = timer
        }
    }

    /// Counts more bytes as done.
    func advance(by bytes: UInt64) { state.withLock { $0.line.doneBytes += bytes } }

    /// Sets how many bytes are done, the total, or both.
    func update(doneBytes: UInt64? = nil, totalBytes: UInt64? = nil) {
        state.withLock {
            $0.line.doneBytes = doneBytes ?? $0.line.doneBytes
            $0.line.totalBytes = totalBytes ?? $0.line.totalBytes
        }
    }

    /// Removes the bar permanently.
    func finish() {
        state.withLock { state in
            guard let timer = state.timer else { return }
            timer.cancel()
            state.timer = nil
            ProgressBar.whileHidden {}
        }
    }

    /// Erases the bar, if there is one, so that `write` starts on an empty line.
    static func whileHidden(_ write: () -> Void) {
        isDrawn.withLock { isDrawn in
            if isDrawn { Output.write(erase.utf8, to: 2) }
            isDrawn = false
            write()
        }
    }

    private func draw() {
        // A job in the background must not write over the shell's prompt.
        guard [-1, getpgrp()].contains(tcgetpgrp(2)) else { return }
        var size = winsize()
        let isKnown = ioctl(2, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
        let columns = isKnown ? Int(size.ws_col) : ProgressBar.defaultColumns
        state.withLock { state in
            guard state.timer != nil else { return }
            state.rate.record(state.line.doneBytes, at: .now)
            state.line.bytesPerSecond = state.rate.bytesPerSecond
            let text = state.line.text(columns: columns)
            ProgressBar.isDrawn.withLock { isDrawn in
                Output.write("\r\(text)\u{1B}[K".utf8, to: 2)
                isDrawn = true
            }
        }
    }
}
