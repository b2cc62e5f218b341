import Glibc

/// The terminal behind standard output, and how much room text takes on it.
package enum Screen {
    /// The width of a terminal that does not report one.
    private static let defaultColumns = 80

    /// The East Asian Unicode scalars that terminals show two columns wide; emoji are not listed.
    private static let wideScalars: [ClosedRange<UInt32>] = [
        0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F,
        0xFF00...0xFF60, 0xFFE0...0xFFE6, 0x20000...0x3FFFD,
    ]

    /// The terminal's width; `nil` when standard output is not a terminal.
    package static var columns: Int? { isatty(1) == 1 ? columns(of: 1) : nil }

    static func columns(of terminal: Int32) -> Int {
        var size = winsize()
        let isKnown = ioctl(terminal, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
        return isKnown ? Int(size.ws_col) : defaultColumns
    }

    /// How many columns a text without control characters takes.
    package static func width(of text: String) -> Int {
        if text.utf8.allSatisfy({ $0 < 0x80 }) { return text.utf8.count }
        return text.reduce(0) { $0 + width(of: $1) }
    }

    /// The text if it fits, or else its beginning and an ellipsis.
    package static func cut(_ text: String, to columns: Int) -> String {
        guard width(of: text) > columns else { return text }
        var room = columns - 1
        let kept = text.prefix { character in
            room -= width(of: character)
            return room >= 0
        }
        return "\(kept)…"
    }

    private static func width(of character: Character) -> Int {
        if character.isASCII { return 1 }
        let isWide = character.unicodeScalars.contains { scalar in
            // U+FE0F asks for the emoji form of the scalar before it.
            scalar.properties.isEmojiPresentation || scalar.value == 0xFE0F
                || wideScalars.contains { $0.contains(scalar.value) }
        }
        return isWide ? 2 : 1
    }
}
