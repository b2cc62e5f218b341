/// A whole crontab line, which users may paste where only the time fields belong.
package struct CrontabLine: Sendable {
    /// The five time fields, or a name such as `@daily`.
    package let times: String
    /// The text after the time fields, as it was written.
    package let command: String

    private static let weekdays = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]

    /// Splits a line; `nil` unless the time fields are followed by a command.
    package init?(_ text: String) {
        let words = text.split(whereSeparator: \.isWhitespace)
        let count = words.first?.first == "@" ? 1 : 5
        guard words.count > count, count == 1 || words[0].allSatisfy(Self.isNumeric),
            !Self.isField(words[count]), let last = words.last
        else { return nil }
        times = words.prefix(count).joined(separator: " ")
        command = String(text[words[count].startIndex..<last.endIndex])
    }

    private static func isNumeric(_ character: Character) -> Bool {
        "0123456789*?,-/#LW".contains(character)
    }

    /// Whether a word could be a sixth time field, as in Quartz cron.
    private static func isField(_ word: Substring) -> Bool {
        word.first != "/" && word.first != "#"
            && word.split { ",-/#".contains($0) }.allSatisfy {
                $0.allSatisfy(isNumeric) || weekdays.contains($0.lowercased())
            }
    }
}
