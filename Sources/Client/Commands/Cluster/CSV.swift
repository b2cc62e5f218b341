import ControlAPI

/// Writes comma-separated values, escaped so that a spreadsheet never evaluates them as formulas.
///
/// Source: RFC 4180; OWASP, "CSV Injection".
enum CSV {
    /// The characters that start a formula, including their full-width forms.
    private static let formulaStarts = Set("=+-@\u{FF1D}\u{FF0B}\u{FF0D}\u{FF20}".unicodeScalars)

    /// Formats one CSV line with its CRLF; numbers are not escaped, even if they start with a sign.
    static func record(_ cells: [String], isNumber: (String) -> Bool = { _ in false }) -> String {
        cells.map { isNumber($0) ? $0 : field($0) }.joined(separator: ",") + "\r\n"
    }

    /// Formats a cell for CSV: escapes control characters, prefixes an apostrophe if it looks like
    /// a spreadsheet formula, and quotes it if needed.
    private static func field(_ cell: String) -> String {
        var scalars = Array(TerminalText.escaped(cell).unicodeScalars)
        if scalars.first(where: { !$0.properties.isWhitespace }).map(formulaStarts.contains) == true
        {
            scalars.insert("'", at: 0)
        }
        // Quote cells with semicolons too: spreadsheets in many locales split at them.
        if scalars.contains(where: "\",;".unicodeScalars.contains) {
            scalars = ["\""] + scalars.flatMap { $0 == "\"" ? [$0, $0] : [$0] } + ["\""]
        }
        return String(String.UnicodeScalarView(scalars))
    }
}
