import ControlAPI

/// The value of `--export`, such as `ALL,SEED=1`.
package struct ExportList {
    /// Whether the list contains `ALL`, which exports the whole environment.
    package let takesAll: Bool
    /// The listed variables; a name without a value keeps its current one.
    package let items: [(name: String, value: String?)]

    /// Parses the value of `--export`.
    package init(_ text: String) {
        let words = Self.words(in: text)
        takesAll = words.contains { $0.uppercased() == "ALL" }
        items = words.filter { !["", "ALL", "NONE", "NIL"].contains($0.uppercased()) }
            .map { ($0.keyAndValue?.key ?? $0, $0.keyAndValue?.value) }
    }

    /// Splits at the commas outside quotes.
    ///
    /// As in Slurm, only quotes around a whole word are removed. An unclosed quote is literal.
    private static func words(in text: String) -> [String] {
        let quotes = Array(#""'"#.utf8)
        var rest = Array(text.utf8)[...]
        var words: [[UInt8]] = [[]]
        while let byte = rest.popFirst() {
            guard byte != UInt8(ascii: ",") else {
                words.append([])
                continue
            }
            words[words.count - 1].append(byte)
            guard quotes.contains(byte), let end = rest.firstIndex(of: byte) else { continue }
            words[words.count - 1] += rest[...end]
            rest = rest[(end + 1)...]
        }
        return words.map { word in
            let isQuoted = word.count > 1 && quotes.contains(word[0]) && word[0] == word.last
            return String(
                decoding: isQuoted ? word.dropFirst().dropLast() : word[...], as: UTF8.self)
        }
    }
}
