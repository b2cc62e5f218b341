package import ControlAPI
import Dispatch
import Foundation
import Glibc

/// The user's local terminal.
package final class Terminal: @unchecked Sendable {
    private let lock = NSLock()
    private let before: termios
    private let isRead: Bool
    private var isRaw = false
    private var sources: [any DispatchSourceSignal] = []

    /// - Parameters:
    ///   - isRead: Whether typed input goes to the program.
    ///   - command: The command name for errors.
    /// - Throws: `ClientFailure` when there is no terminal to be given to the program.
    package init(isRead: Bool, command: String) throws {
        var settings = termios()
        let isHere = tcgetattr(0, &settings) == 0
        guard isHere || !isRead else {
            throw ClientFailure(
                "\(command): -t with -i requires standard input to be a terminal; omit -t",
                code: 125)
        }
        before = settings
        self.isRead = isRead && isHere
    }

    /// The local terminal's size; `nil` if no standard stream is a terminal.
    package static var sizeHere: TerminalView? {
        var size = winsize()
        for descriptor in [0, 1, 2] as [Int32]
        where ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0 {
            return TerminalView(rows: size.ws_row, columns: size.ws_col)
        }
        return nil
    }

    /// Switches to raw mode, so that keys reach the program unchanged.
    ///
    /// - Parameter keepsInterrupt: Whether Ctrl-C still signals the client, until `passInterrupt`.
    package func makeRaw(keepsInterrupt: Bool = false) {
        guard isRead else { return }
        lock.withLock {
            setRaw(keepsInterrupt: keepsInterrupt)
            isRaw = true
        }
    }

    /// Passes Ctrl-C on as a key from now on, since the program has started.
    package func passInterrupt() { lock.withLock { if isRaw { setRaw(keepsInterrupt: false) } } }

    private func setRaw(keepsInterrupt: Bool) {
        var raw = before
        cfmakeraw(&raw)
        if keepsInterrupt {
            raw.c_lflag |= tcflag_t(ISIG)
            // Disable Ctrl-Z and Ctrl-\, which would leave the terminal raw.
            withUnsafeMutableBytes(of: &raw.c_cc) {
                for key in [VSUSP, VQUIT] { $0[Int(key)] = 0 }
            }
        }
        tcsetattr(0, TCSADRAIN, &raw)
    }

    /// Restores the terminal and exits on SIGTERM or SIGHUP.
    package func restoreAtSignals() {
        for number in SignalSources.ends {
            let source = SignalSources.begin(number) { [self] in
                restore()
                exit(128 + number)
            }
            lock.withLock { sources.append(source) }
        }
    }

    /// Restores the original settings.
    package func restore() {
        lock.withLock {
            guard isRaw else { return }
            var settings = before
            tcsetattr(0, TCSADRAIN, &settings)
            isRaw = false
        }
    }

    /// Calls back whenever the size has changed.
    package func onResize(_ handler: @escaping @Sendable () -> Void) {
        let source = DispatchSource.makeSignalSource(signal: SIGWINCH, queue: .global())
        source.setEventHandler(handler: handler)
        source.resume()
        lock.withLock { sources.append(source) }
    }
}
