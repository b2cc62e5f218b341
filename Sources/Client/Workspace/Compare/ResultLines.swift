import Foundation

/// Extracts the numbers from lines such as `loss: 0.3` or `epoch=2 loss=0.3`, and from simple YAML.
///
/// If a name occurs several times, its last number counts.
struct ResultLines {
    private var names: [String] = []
    private var texts: [String: String] = [:]

    /// Parses the lines; `nil` if one of them has another form.
    init?(_ lines: [String]) {
        /// The YAML keys that the current line is nested in.
        var parents: [(indent: Int, name: String)] = []
        for whole in lines {
            let indent = whole.prefix(while: \.isWhitespace).count
            let line = Self.withCounter(whole.dropFirst(indent).prefix { $0 != "#" })
            let isListItem = line.hasPrefix("- ") && !parents.isEmpty
            if line.isEmpty || line == "---" || isListItem { continue }
            guard let cut = line.firstIndex(where: ":=".contains), line.first?.isLetter == true,
                !line[..<cut].contains(where: ",;\t".contains), !line.hasPrefix("sep=")
            else { return nil }
            parents.removeAll { $0.indent >= indent }
            let name = line[..<cut].trimmingCharacters(in: .whitespaces)
            let value = line[cut...].dropFirst()
            if value.allSatisfy(\.isWhitespace) {
                parents.append((indent, name))
            } else {
                add(value, as: name, below: parents.map { "\($0.name)." }.joined())
            }
        }
    }

    /// The numbers, in the order in which their names first occur.
    var fields: [ResultFile.Field] { names.map { .init(name: $0, text: texts[$0] ?? "") } }

    /// Rewrites a label such as `Epoch 2/10:` as the pair `Epoch=2`.
    private static func withCounter(_ line: Substring) -> Substring {
        let name = line.prefix(while: \.isLetter)
        let rest = line.dropFirst(name.count).drop(while: " [".contains)
        let (number, pairs) = (rest.prefix(while: \.isNumber), rest.drop { !$0.isLetter })
        guard ["epoch", "step", "iter", "iteration"].contains(name.lowercased()), !number.isEmpty,
            pairs.contains(where: ":=".contains)
        else { return line }
        return "\(name)=\(number) \(pairs)"
    }

    /// Adds the number in `value`, and any further `name=number` pairs that follow it.
    private mutating func add(_ value: Substring, as first: String, below prefix: String) {
        let pieces =
            value.contains(where: \.isLetter) ? value.split(whereSeparator: ":=".contains) : [value]
        var name = first
        for (index, piece) in pieces.enumerated() {
            // Each piece but the last has a value, and then the next name.
            let words = piece.split(whereSeparator: \.isWhitespace)
            let cell = index == pieces.count - 1 ? piece : words.first ?? ""
            let bare = cell.trimmingCharacters(in: CharacterSet(charactersIn: ",;"))
            if !name.isEmpty, let text = ResultFile.number(in: bare),
                texts.updateValue(text, forKey: prefix + name) == nil
            {
                names.append(prefix + name)
            }
            name = words.dropFirst().drop { $0.first?.isLetter != true }.joined(separator: " ")
        }
    }
}
