package import ControlAPI
import Glibc

/// Checks that arguments and environment values are UTF-8.
///
/// Other bytes are rejected: they would reach the task as replacement characters, so that a file name
/// would name a different file.
package enum UTF8Input {
    /// The error text for input that is not UTF-8.
    package static let refusal =
        "is not UTF-8 and cannot be passed to the task; to produce these bytes, "
        + "use printf in a shell inside the task"

    /// Validates the words of a command line.
    ///
    /// - Throws: `InvalidInput` that names the first one that is not UTF-8.
    package static func check(_ words: [[UInt8]]) throws(InvalidInput) {
        for word in words where String(validating: word, as: UTF8.self) == nil {
            throw InvalidInput("the argument '\(shown(word))' \(refusal)")
        }
    }

    /// Escapes bytes for `printf`: all but printable ASCII become octal.
    private static func shown(_ bytes: [UInt8]) -> String {
        bytes.map { byte in
            if (0x20..<0x7F).contains(byte) { return String(UnicodeScalar(byte)) }
            let digits = String(byte, radix: 8)
            return "\\" + String(repeating: "0", count: 3 - digits.count) + digits
        }.joined()
    }

    /// The bytes of a C string.
    package static func bytes(of string: UnsafePointer<CChar>) -> [UInt8] {
        Array(UnsafeRawBufferPointer(start: string, count: strlen(string)))
    }
}
