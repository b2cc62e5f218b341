/// Parses a `--grid` setting, in which commas inside brackets or quotes don't separate values.
///
/// The client escapes those commas with backslashes. Nodes split at every unescaped comma, and
/// changing that would alter the members of stored grids.
package struct GridValues {
    /// The `--grid` setting, with the commas inside values escaped by backslashes.
    package let setting: String
    /// The warning that a bracket is never closed, so the commas after it still separate values.
    package let notice: String?

    /// Parses a `--grid` setting: `NAME=VALUES`.
    package init(_ typed: String) {
        let text = Array(typed.utf8)
        let (comma, backslash) = (UInt8(ascii: ","), UInt8(ascii: "\\"))
        func isPlain(_ index: Int) -> Bool { index > 0 && text[index - 1] == backslash }
        func next(_ quote: UInt8, after index: Int) -> Int? {
            text.indices.dropFirst(index + 1).first { text[$0] == quote && !isPlain($0) }
        }
        var (open, groups, index) = ([Int](), RangeSet<Int>(), 0)
        while index < text.count {
            defer { index += 1 }
            let byte = text[index]
            if isPlain(index) { continue }
            if "([{".utf8.contains(byte) {
                open.append(index)
            } else if ")]}".utf8.contains(byte), let start = open.popLast() {
                // Any closing bracket ends any opening one, as in the interval [0,1).
                groups.insert(contentsOf: start..<index)
            } else if "\"'".utf8.contains(byte), index > 0,
                "=,:([{ ".utf8.contains(text[index - 1]),
                let end = next(byte, after: index)
            {
                // A quote starts a string only after a separator, so not in `it's` or `5"`.
                groups.insert(contentsOf: index..<end)
                index = end
            }
        }
        let commas = Set(text.indices.filter { text[$0] == comma && !isPlain($0) })
        let escaped = text.indices.flatMap { index -> [UInt8] in
            commas.contains(index) && groups.contains(index) ? [backslash, comma] : [text[index]]
        }
        setting = String(decoding: escaped, as: UTF8.self)
        notice = open.first.flatMap { start in
            guard commas.contains(where: { $0 > start && !groups.contains($0) }) else { return nil }
            let (name, bracket) = (typed.prefix { $0 != "=" }, Unicode.Scalar(text[start]))
            return "--grid \(name): a '\(bracket)' is not "
                + #"closed, so the commas after it separate values; close it, or write \, for a "#
                + "comma in a value"
        }
    }
}
