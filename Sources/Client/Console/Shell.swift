import ControlAPI

/// Writes command lines that can be pasted.
package enum Shell {
    /// Quotes a word if a shell would otherwise interpret it.
    package static func quoted(_ word: String) -> String {
        if let escaped = TerminalText.dollarQuoted(word) { return escaped }
        let isPlain = word.utf8.allSatisfy { byte in
            (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 32)
                || "-_./:=,+@%".utf8.contains(byte)
        }
        guard !isPlain || word.isEmpty else { return word }
        return "'\(word.fields(separatedBy: "'").joined(separator: #"'\''"#))'"
    }

    /// Joins the words into one command line, quoting them as needed.
    package static func line(_ words: [String]) -> String {
        words.map(quoted).joined(separator: " ")
    }
}
