import Glibc
import OperatingSystem

/// A failed write to standard output or standard error.
package struct WriteFailure: Error, Equatable {
    /// The descriptor that could not be written: 1 or 2.
    package let descriptor: Int32
    /// The `errno`.
    package let code: Int32

    /// The exit code of a program that SIGPIPE has ended.
    package static let closedPipeExitCode = 128 + SIGPIPE

    /// Whether the reader closed the pipe, as `head` does, which is not a client error.
    package var isClosedPipe: Bool { code == EPIPE || code == ECONNRESET }

    /// The error message, which names the stream and the cause.
    package var message: String {
        guard !isClosedPipe else { return "the output pipe was closed" }
        let stream = descriptor == 2 ? "standard error" : "standard output"
        return "can't write to \(stream): \(errorText(code))"
    }

    /// Converts this into a fatal error.
    ///
    /// - Parameters:
    ///   - errorCode: The command's exit code for its own errors.
    ///   - advice: Text to append to the message.
    /// - Returns: The message and the exit code.
    package func ending(errorCode: Int32, advice: String? = nil) -> ClientFailure {
        ClientFailure(
            message + (advice.map { "; \($0)" } ?? ""),
            code: isClosedPipe ? WriteFailure.closedPipeExitCode : errorCode)
    }
}
