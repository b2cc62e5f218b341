import ControlAPI
import Glibc
import NodeIO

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
    static func line(_ text: String) { Stream.write(text + "\n", to: 2) }
}

private enum Stream {
    static func write(_ text: String, to descriptor: Int32) {
        let bytes = Array(TerminalText.escapedLines(text).utf8)
        _ = Glibc.write(descriptor, bytes, bytes.count)
    }
}
