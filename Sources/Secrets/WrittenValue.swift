/// Strips the quotes and trailing comment from a value in a text file.
package enum WrittenValue {
    /// Each opening quote's closing quote; word processors write curly ones.
    private static let closingQuotes: [Unicode.Scalar: Unicode.Scalar] = [
        "\"": "\"", "'": "'", "\u{201C}": "\u{201D}", "\u{2018}": "\u{2019}",
    ]

    /// The value without blanks, one pair of quotes, and a trailing ` # comment`.
    ///
    /// There are no escapes. Returns `nil` when the opening quote is not closed at the value's end.
    package static func bare(_ text: String) -> String? {
        let scalars = Array(TextFile.trimmed(text).unicodeScalars)
        func string(_ part: ArraySlice<Unicode.Scalar>) -> String {
            String(String.UnicodeScalarView(part))
        }
        guard let first = scalars.first, let closing = closingQuotes[first] else {
            let comment = scalars.indices.dropFirst().first {
                scalars[$0] == "#" && scalars[$0 - 1].properties.isWhitespace
            }
            return TextFile.trimmed(string(scalars[..<(comment ?? scalars.count)]))
        }
        guard let end = scalars.dropFirst().firstIndex(of: closing) else { return nil }
        let next = scalars[(end + 1)...].first { !$0.properties.isWhitespace }
        return next == nil || next == "#" ? string(scalars[1..<end]) : nil
    }
}
