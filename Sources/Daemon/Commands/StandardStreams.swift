import ControlAPI
import Glibc
import NodeIO
import Synchronization

/// Writes lines to standard output at once: scripts wait for them.
enum StandardOutput {
    static func line(_ text: String) { Stream.write(text + "\n", to: 1) }

    /// Writes what `print` has buffered.
    ///
    /// - Throws: `StartFailure` for a write error other than a closed pipe.
    static func flush() throws {
        guard fflush(nil) != 0, errno != EPIPE else { return }
        throw StartFailure(
            "can't write to standard output: \(String(cString: strerror(errno)))")
    }
}

/// Writes lines to standard error.
enum StandardError {
    private static let logLock = Mutex(())

    static func line(_ text: String) { Stream.write(text + "\n", to: 2) }

    /// The same for any thread: a pipe would mix the long lines of several.
    static func logLine(_ text: String) { logLock.withLock { _ in line(text) } }
}

private enum Stream {
    static func write(_ text: String, to descriptor: Int32) {
        let bytes = Array(TerminalText.escapedLines(text).utf8)
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            guard count > 0 || count < 0 && errno == EINTR else { return }
            rest = rest.dropFirst(max(count, 0))
        }
    }
}
