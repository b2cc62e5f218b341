import Console
import ControlAPI

/// One line of `client top`, with one style.
struct TopLine: Equatable {
    /// A line's text style; the raw values are ANSI SGR parameters.
    enum Style: String {
        case plain = "0"
        case heading = "1"
        case faint = "2"
        case bad = "31"
        case good = "32"
        case warning = "33"
        case alarm = "1;7;31"
    }

    /// The escaped text.
    private(set) var text: String
    var style: Style

    init(_ text: String, _ style: Style = .plain) {
        (self.text, self.style) = (TerminalText.escaped(text), style)
    }

    func cut(to columns: Int) -> TopLine { TopLine(Screen.cut(text, to: columns), style) }

    /// The line, broken at spaces; continuations are indented.
    func wrapped(to columns: Int) -> [TopLine] {
        var lines: [String] = []
        for word in text.split(separator: " ", omittingEmptySubsequences: false) {
            if let last = lines.last, Screen.width(of: "\(last) \(word)") <= columns {
                lines[lines.count - 1] += " \(word)"
            } else {
                lines.append(lines.isEmpty ? String(word) : "     \(word)")
            }
        }
        return lines.map { TopLine($0, style) }
    }

    func terminalText(usesColor: Bool) -> String {
        usesColor && style != .plain ? "\u{1B}[\(style.rawValue)m\(text)\u{1B}[0m" : text
    }
}
