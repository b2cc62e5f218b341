package import ControlAPI
import Dispatch
import Foundation
import Glibc

/// The terminal at which the client's user sits.
package final class Terminal: @unchecked Sendable {
    private let lock = NSLock()
    private let before: termios
    private let isRead: Bool
    private var isRaw = false
    private var sources: [any DispatchSourceSignal] = []

    /// - Parameters:
    ///   - isRead: Whether what is typed is to go to the program.
    ///   - command: Who wants it, for people.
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

    /// Its size; `nil` when neither input nor output is a terminal.
    package static var sizeHere: TerminalView? {
        var size = winsize()
        for descriptor in [0, 1, 2] as [Int32]
        where ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0 {
            return TerminalView(rows: size.ws_row, columns: size.ws_col)
        }
        return nil
    }

    /// From now on each key goes to the program as it is.
    ///
    /// - Parameter keepsInterrupt: Whether Ctrl-C still signals the client, until `passInterrupt`.
    package func makeRaw(keepsInterrupt: Bool = false) {
        guard isRead else { return }
        lock.withLock {
            setRaw(keepsInterrupt: keepsInterrupt)
            isRaw = true
        }
    }

    /// There is a program now, so Ctrl-C is a key like any other.
    package func passInterrupt() { lock.withLock { if isRaw { setRaw(keepsInterrupt: false) } } }

    private func setRaw(keepsInterrupt: Bool) {
        var raw = before
        cfmakeraw(&raw)
        if keepsInterrupt {
            raw.c_lflag |= tcflag_t(ISIG)
            // These would stop or end the client, and leave the terminal raw.
            withUnsafeMutableBytes(of: &raw.c_cc) {
                for key in [VSUSP, VQUIT] { $0[Int(key)] = 0 }
            }
        }
        tcsetattr(0, TCSADRAIN, &raw)
    }

    /// Whoever ends the client from now on finds the terminal as it was.
    package func restoreAtSignals() {
        for number in SignalSources.ends {
            let source = SignalSources.begin(number) { [self] in
                restore()
                exit(128 + number)
            }
            lock.withLock { sources.append(source) }
        }
    }

    /// The terminal is as it was before.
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
