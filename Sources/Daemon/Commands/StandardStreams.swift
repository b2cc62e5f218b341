import OperatingSystem
import ControlAPI
import Glibc
import NodeIO
import Synchronization

/// Writes lines to standard output unbuffered, because scripts wait for them.
enum StandardOutput {
    static func line(_ text: String) { Stream.write(text + "\n", to: .output) }

    /// Writes what `print` has buffered.
    ///
    /// - Throws: `StartFailure` for a write error other than a closed pipe.
    static func flush() throws {
        guard fflush(nil) != 0, errno != EPIPE else { return }
        throw StartFailure(
            "can't write to standard output: \(errorText())")
    }
}

/// Writes lines to standard error.
enum StandardError {
    private static let logLock = Mutex(())

    static func line(_ text: String) { Stream.write(text + "\n", to: .errors) }

    /// Writes a line under a lock, since a pipe would interleave long lines from several threads.
    static func logLine(_ text: String) { logLock.withLock { _ in line(text) } }
}

private enum Stream {
    static func write(_ text: String, to stream: Descriptor) {
        _ = stream.write(TerminalText.escapedLines(text).utf8)
    }
}
