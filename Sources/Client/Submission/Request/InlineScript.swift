import ControlAPI

/// The simple commands of a shell script, as far as is needed to tell whose a `{}` in it is.
///
/// It ends at a here-document, which is another program's text.
struct InlineScript {
    /// One word of a command.
    struct Word {
        /// The word without its quotes; backslashes stay.
        var text = ""
        /// The last quotation mark in it.
        var quote: Character?
        /// Whether the shell itself opens it, as after `>`.
        var isRedirected = false

        var isQuoted: Bool { quote != nil }
    }

    private(set) var commands: [[Word]] = [[]]
    private var word = Word()

    private static let shells: Set = ["sh", "bash", "dash", "zsh", "ksh", "ash"]

    /// Whether the argument at `place` is a shell's script, as in `bash -lc SCRIPT`.
    static func isAt(_ place: Int, in command: [String]) -> Bool {
        let before = command[..<place]
        let program = before.last { !$0.hasPrefix("-") && $0 != "pipefail" }
        return shells.contains(program?.fields(separatedBy: "/").last ?? "")
            && before.last?.wholeMatch(of: /-[a-z]*c[a-z]*/) != nil
    }

    init(_ script: String) {
        var (rest, quote) = (script[...], Character?.none)
        while quote != nil || !rest.hasPrefix("<<"), let next = rest.popFirst() {
            if next == "\\", quote != "'" {
                word.text += "\\" + (rest.popFirst().map { String($0) } ?? "")
            } else if next == quote {
                quote = nil
            } else if quote != nil {
                word.text.append(next)
            } else if "'\"".contains(next) {
                (quote, word.quote) = (next, next)
            } else if next == "#", word.text.isEmpty, !word.isQuoted {
                rest = rest.drop { !$0.isNewline }
            } else {
                take(unquoted: next)
            }
        }
        endWord()
    }

    private mutating func take(unquoted character: Character) {
        let endsCommand = character.isNewline || ";&|()`".contains(character)
        let redirects = "<>".contains(character)
        guard endsCommand || redirects || character.isWhitespace else {
            return word.text.append(character)
        }
        endWord()
        if redirects { word.isRedirected = true }
        if endsCommand {
            commands.append([])
            word = Word()
        }
    }

    private mutating func endWord() {
        guard !word.text.isEmpty || word.isQuoted else { return }
        commands[commands.count - 1].append(word)
        word = Word()
    }
}
