/// Makes users' text safe to show in a terminal or a log.
///
/// Control characters (C0, DEL, C1), line separators and bidirectional controls become visible
/// escapes. Backslashes stay as they are, so escaping twice changes nothing.
package enum TerminalText {
    /// The text as one line, with escapes such as `\n`, `\x1b` and `\u202e`.
    package static func escaped(_ text: String) -> String {
        replacing(in: text, where: isUnsafe, with: escape)
    }

    /// The text with control characters escaped, except for line feeds.
    package static func escapedLines(_ text: String) -> String {
        replacing(in: text, where: { $0 != "\n" && isUnsafe($0) }, with: escape)
    }

    /// Escapes unsafe characters that JSON encoders leave raw, without changing the value.
    package static func escapedJSON(_ json: String) -> String {
        replacing(in: json, where: { $0.value >= 0x20 && isUnsafe($0) }) { "\\u" + hex($0, 4) }
    }

    /// A word in the `$'…'` quotes of bash and zsh; `nil` when it needs no escapes.
    package static func dollarQuoted(_ word: String) -> String? {
        guard word.unicodeScalars.contains(where: isUnsafe) else { return nil }
        let plain = replacing(in: word, where: { $0 == "\\" || $0 == "'" }) { "\\\($0)" }
        return "$'\(escaped(plain))'"
    }

    private static func isUnsafe(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case 0..<0x20, 0x7F...0x9F, 0x61C, 0x200E, 0x200F, 0x2028...0x202E, 0x2066...0x2069: true
        default: false
        }
    }

    private static func escape(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "\n": "\\n"
        case "\r": "\\r"
        case "\t": "\\t"
        default: scalar.isASCII ? "\\x" + hex(scalar, 2) : "\\u" + hex(scalar, 4)
        }
    }

    private static func hex(_ scalar: Unicode.Scalar, _ width: Int) -> String {
        let digits = String(scalar.value, radix: 16)
        return String(repeating: "0", count: width - digits.count) + digits
    }

    private static func replacing(
        in text: String, where isReplaced: (Unicode.Scalar) -> Bool,
        with replacement: (Unicode.Scalar) -> String
    ) -> String {
        guard text.unicodeScalars.contains(where: isReplaced) else { return text }
        var result = ""
        for scalar in text.unicodeScalars {
            if isReplaced(scalar) {
                result += replacement(scalar)
            } else {
                result.unicodeScalars.append(scalar)
            }
        }
        return result
    }
}
