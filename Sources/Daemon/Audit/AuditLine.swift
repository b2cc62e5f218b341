import ControlAPI
import Logging

/// One line of the audit log: the word `audit`, then `KEY=VALUE` fields in a fixed order.
struct AuditLine {
    /// A key and its value; a field without a value is left out.
    typealias Field = (key: String, value: String?)

    private(set) var text = "audit"

    /// The most characters of a value; a longer one is cut, and ends in an ellipsis.
    static let valueLengthMax = 2_048

    init(_ fields: [Field]) {
        for case (let key, let value?) in fields { text += " \(key)=\(AuditLine.quoted(value))" }
    }

    /// Converts fields to metadata for a structured log, without quoting.
    static func metadata(_ fields: [Field]) -> Logger.Metadata {
        var metadata: Logger.Metadata = ["message": "audit"]
        for case (let key, let value?) in fields {
            let kept = String(value.unicodeScalars.prefix(valueLengthMax))
            metadata[key] = .string(kept.utf8.count < value.utf8.count ? kept + "…" : kept)
        }
        return metadata
    }

    /// Quotes and escapes a value so that no reader, not even grep, sees a forged field or line in
    /// it.
    private static func quoted(_ value: String) -> String {
        let isPlain = value.utf8.allSatisfy {
            (0x21...0x7E).contains($0) && !#""=\"#.utf8.contains($0)
        }
        if isPlain, (1...valueLengthMax).contains(value.utf8.count) { return value }
        var text = ""
        for scalar in value.unicodeScalars.prefix(valueLengthMax) {
            switch scalar {
            case "\"", "\\": text += "\\\(scalar)"
            case "=": text += #"\x3d"#
            default: text.unicodeScalars.append(scalar)
            }
        }
        let isCut = !value.unicodeScalars.dropFirst(valueLengthMax).isEmpty
        return "\"\(TerminalText.escaped(text))\(isCut ? "…" : "")\""
    }
}
