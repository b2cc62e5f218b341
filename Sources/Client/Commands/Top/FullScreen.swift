import Console
import Glibc

/// The terminal's alternate screen, on which lines are redrawn in place.
struct FullScreen {
    /// Escape sequences to enter and leave the alternate screen, with cursor and line wrap off.
    private static let (enterText, leaveText) = (
        "\u{1B}[?1049h\u{1B}[?25l\u{1B}[?7l", "\u{1B}[0m\u{1B}[?7h\u{1B}[?25h\u{1B}[?1049l"
    )

    private let usesColor: Bool
    /// Holds the terminal's earlier settings while the screen is in use.
    private var terminal: Terminal?
    private var shown: [TopLine] = []

    init(usesColor: Bool) {
        self.usesColor = usesColor
    }

    /// The window's size, or 80 by 24 if the terminal reports none.
    static var size: (width: Int, height: Int) {
        var size = winsize()
        guard ioctl(1, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else {
            return (80, 24)
        }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    /// Rewrites the lines that have changed; a background job draws nothing.
    ///
    /// - Throws: When the terminal is gone.
    mutating func draw(_ lines: [TopLine]) throws {
        guard [-1, getpgrp()].contains(tcgetpgrp(1)) else { return }
        var text = ""
        if terminal == nil {
            terminal = try Terminal(isRead: Keyboard.isPresent, command: "top")
            terminal?.makeRaw()
            text = Self.enterText
        }
        for (row, line) in lines.enumerated() where row >= shown.count || shown[row] != line {
            text += "\u{1B}[\(row + 1);1H\u{1B}[2K" + line.terminalText(usesColor: usesColor)
        }
        shown = lines
        try Output.deliver(text.utf8, to: 1)
    }

    /// Makes the next `draw` write every line, as is needed after a resize.
    mutating func invalidate() { shown = [] }

    /// Restores the terminal's contents and settings; the next `draw` takes it over again.
    mutating func leave() {
        guard let terminal = terminal.take() else { return }
        Output.write(Self.leaveText.utf8, to: 1)
        terminal.restore()
        invalidate()
    }
}
