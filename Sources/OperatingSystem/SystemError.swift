import Glibc

/// Why something could not be done on this machine: subject, operation and cause, for people.
package struct SystemError: Error, Sendable, CustomStringConvertible {
    /// The whole sentence.
    package var description: String
    /// The `errno`; 0 if no system call has failed.
    package let code: Int32

    /// Makes an error.
    package init(_ description: String, code: Int32 = 0) {
        self.description = description
        self.code = code
    }

    /// The cause alone, for a sentence of the caller's.
    package var cause: String { code == 0 ? description : errorText(code) }
}

/// The system's words for an error number, by default that of the last system call.
package func errorText(_ code: Int32 = errno) -> String { String(cString: strerror(code)) }
