import Foundation
import Glibc

/// Reads what is typed at the terminal, for commands that keep running and react to keys.
package enum Keyboard {
    /// Whether standard input is a terminal.
    package static var isPresent: Bool { isatty(0) == 1 }

    /// Reads standard input on a new thread until it ends, and passes the text of each read to
    /// `handler`.
    package static func listen(_ handler: @escaping @Sendable (String) -> Void) {
        guard isPresent else { return }
        // Ignore SIGTTIN, so that a read in the background doesn't stop the process.
        signal(SIGTTIN, SIG_IGN)
        Thread.detachNewThread {
            var bytes = [UInt8](repeating: 0, count: 256)
            while case let count = read(0, &bytes, bytes.count), count != 0 {
                if count > 0 {
                    handler(String(decoding: bytes[..<count], as: UTF8.self))
                } else {
                    usleep(100_000)
                }
            }
        }
    }

    /// Splits input into keys: single characters, and escape sequences such as those of the arrows.
    package static func keys(in text: String) -> [String] {
        text.matches(of: /\e\[[0-9;]*[@-~]|\eO.|./).map { String($0.output) }
    }
}
