import Dispatch
import Foundation
import Glibc
import OperatingSystem
import Synchronization

/// A status line that is redrawn in place on standard error, if that is a terminal.
///
/// Only one is shown at a time: the first to appear stays until it is finished.
package final class LiveLine: Sendable {
    /// The delay before the line appears, so that quick operations show no line.
    private static let delay: DispatchTimeInterval = .milliseconds(400)
    private static let interval: DispatchTimeInterval = .milliseconds(200)
    private static let erase = "\r\u{1B}[K"

    private struct Display {
        /// The text that is on the screen.
        var drawn: String?
        /// The line that currently owns the display.
        weak var owner: LiveLine?
        /// Whether the last output ended without a newline, in which case a redraw would erase that
        /// partial line.
        var isLineOpen = false

        mutating func draw(_ text: String) {
            guard !isLineOpen else { return }
            Output.write("\r\(text)\u{1B}[K".utf8, to: 2)
            drawn = text
        }

        mutating func hide() {
            if drawn != nil { Output.write(LiveLine.erase.utf8, to: 2) }
            drawn = nil
        }
    }

    /// Held while anything is written to the terminal.
    private static let display = Mutex(Display())

    private let timer = Mutex<(any DispatchSourceTimer)?>(nil)

    /// Creates a line that is hidden until `start`.
    package init() {}

    /// Whether standard error is a terminal that can redraw a line.
    package static var isAvailable: Bool {
        isatty(2) != 0 && ProcessInfo.processInfo.environment["TERM"] != "dumb"
    }

    /// Shows the result of `text` for the terminal's width, until `finish`.
    package func start(_ text: @escaping @Sendable (_ columns: Int) -> String) {
        guard LiveLine.isAvailable else { return }
        timer.withLock { running in
            let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "progress"))
            timer.schedule(deadline: .now() + LiveLine.delay, repeating: LiveLine.interval)
            timer.setEventHandler { [weak self] in self?.draw(text) }
            timer.resume()
            running = timer
        }
    }

    /// Removes the line permanently.
    package func finish() {
        timer.withLock { timer in
            guard let running = timer else { return }
            running.cancel()
            timer = nil
            LiveLine.display.withLock { display in
                guard display.owner === self else { return }
                display.owner = nil
                display.hide()
            }
        }
    }

    /// Erases the line, if there is one, so that `write` starts on an empty line.
    static func whileHidden(_ write: () -> Void) {
        display.withLock { display in
            display.hide()
            write()
        }
    }

    /// Writes a task's output above the line.
    package static func deliver(_ bytes: [UInt8], to descriptor: Int32) throws(WriteFailure) {
        guard isatty(descriptor) != 0 else {
            // Erase the line until the next tick: the pipe's reader may print to the terminal.
            if Descriptor(borrowing: descriptor).type == S_IFIFO { whileHidden {} }
            return try Output.deliver(bytes, to: descriptor)
        }
        try display.withLock { (display) throws(WriteFailure) in
            let text = display.drawn
            display.hide()
            try Output.deliver(bytes, to: descriptor)
            display.isLineOpen = bytes.last != UInt8(ascii: "\n")
            if let text { display.draw(text) }
        }
    }

    private func draw(_ text: (Int) -> String) {
        // A job in the background must not write over the shell's prompt.
        guard [-1, getpgrp()].contains(tcgetpgrp(2)) else {
            return LiveLine.display.withLock { $0.drawn = nil }
        }
        let text = text(Screen.columns(of: 2))
        timer.withLock { timer in
            guard timer != nil else { return }
            LiveLine.display.withLock { display in
                display.owner = display.owner ?? self
                if display.owner === self { display.draw(text) }
            }
        }
    }
}
