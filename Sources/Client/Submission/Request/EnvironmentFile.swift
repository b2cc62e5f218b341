import ControlAPI
import Secrets

/// Reads an `--env-file` as dotenv and Compose do.
///
/// Where those differ, the text stays as it is written. Source: decision 144.
struct EnvironmentFile {
    private typealias Text = String.UnicodeScalarView.SubSequence

    /// The settings, as `KEY=VALUE`.
    private(set) var settings: [String] = []

    private let own: (String) -> [UInt8]?
    private var values: [String: String] = [:]
    private var lines: ArraySlice<TextFile.Line>
    /// The unread part of the current line.
    private var rest = Self.text("")
    /// How many more bytes the values of variables may add to the file.
    private var roomBytes = TextFile.sizeBytesMax

    private static let escapes: [Unicode.Scalar: String] = [
        "n": "\n", "r": "\r", "t": "\t", "\\": "\\", "\"": "\"", "$": "$",
    ]
    private static let literalAdvice = "to keep the text as it is, put it in single quotes"

    /// Parses a file; `own` looks up local values.
    ///
    /// - Throws: `InvalidInput` that names the file, and the line that is wrong.
    init(_ file: TextFile, at path: String, own: @escaping (String) -> [UInt8]?)
        throws(InvalidInput)
    {
        (self.own, lines) = (own, file.lines[...])
        while let line = lines.popFirst() {
            guard !line.isBlankOrComment else { continue }
            do {
                try begin(line)
                try readSetting()
            } catch {
                throw InvalidInput("\(path):\(line.number): \(error.cause)")
            }
        }
    }

    private mutating func begin(_ line: TextFile.Line) throws(InvalidInput) {
        guard line.isUTF8 else {
            throw InvalidInput("the line is not UTF-8; save the file as UTF-8")
        }
        rest = Self.text(line.text)
    }

    private mutating func readSetting() throws(InvalidInput) {
        let start = Self.withoutComment(rest)
        let words = start.prefix { $0 != "=" }.split(whereSeparator: \.properties.isWhitespace)
        let names = words.dropFirst(words.count > 1 && String(words[0]) == "export" ? 1 : 0)
        let name = names.map { String($0) }.joined(separator: " ")
        guard names.count == 1 else {
            throw InvalidInput("'\(name)' is not a valid variable name; use KEY=VALUE or KEY")
        }
        rest = rest.drop { $0 != "=" }.dropFirst()
        guard let value = try start.contains("=") ? readValue() : local(name) else { return }
        values[name] = value
        settings.append("\(name)=\(value)")
    }

    private mutating func readValue() throws(InvalidInput) -> String {
        let start = rest.drop(while: \.properties.isWhitespace)
        var value = ""
        guard let quote = start.first, quote == "\"" || quote == "'" else {
            rest = Self.text(TextFile.trimmed(String(Self.withoutComment(rest))))
            while let next = rest.popFirst() {
                value += next == "$" ? try readVariable() : String(next)
            }
            return value
        }
        rest = start.dropFirst()
        while rest.first != quote { value += try readPiece(within: quote) }
        let after = rest.dropFirst().first { !$0.properties.isWhitespace }
        guard after == nil || after == "#" else {
            throw InvalidInput("text follows the closing \(quote); put the whole value in quotes")
        }
        return value
    }

    /// Reads a character, an escape, a variable or a line's end inside quotes.
    private mutating func readPiece(within quote: Unicode.Scalar) throws(InvalidInput) -> String {
        guard let next = rest.popFirst() else {
            guard let line = lines.popFirst() else {
                throw InvalidInput("the value has no closing \(quote); add it")
            }
            try begin(line)
            return "\n"
        }
        if next == "$", quote == "\"" { return try readVariable() }
        let escapes = quote == "\"" ? Self.escapes : ["'": "'"]
        guard next == "\\", let meaning = rest.first.flatMap({ escapes[$0] }) else {
            return String(next)
        }
        rest.removeFirst()
        return meaning
    }

    /// Reads what follows a `$`, and returns the text that it stands for.
    private mutating func readVariable() throws(InvalidInput) -> String {
        guard rest.first != "$" else { return "$" + String(rest.removeFirst()) }
        let isBraced = rest.first == "{"
        let name = String(rest.dropFirst(isBraced ? 1 : 0).prefix(while: Self.isInName))
        rest = rest.dropFirst(name.utf8.count + (isBraced ? 1 : 0))
        let known = if let value = values[name] { value } else { try local(name) }
        roomBytes -= known?.utf8.count ?? 0
        guard roomBytes >= 0 else {
            throw InvalidInput(
                "variables add more than \(TextFile.sizeBytesMax) bytes; \(Self.literalAdvice)")
        }
        guard isBraced else { return known ?? "$\(name)" }
        let tail = rest.prefix { $0 != "}" }
        let hasDefault = tail.starts(with: ":-".unicodeScalars) && !tail.contains("$")
        guard !name.isEmpty, tail.endIndex < rest.endIndex, tail.isEmpty || hasDefault else {
            throw InvalidInput(
                "only ${NAME} and ${NAME:-TEXT} are replaced; \(Self.literalAdvice)")
        }
        rest = rest[tail.endIndex...].dropFirst()
        return known.flatMap { $0.isEmpty ? nil : $0 } ?? String(tail.dropFirst(2))
    }

    private func local(_ name: String) throws(InvalidInput) -> String? {
        try EnvironmentVariables.taken(from: [name], own: own).first?.keyAndValue?.value
    }

    private static func text(_ string: String) -> Text { string.unicodeScalars[...] }

    private static func isInName(_ scalar: Unicode.Scalar) -> Bool {
        scalar == "_" || scalar.isASCII && (scalar.properties.isAlphabetic || "0"..."9" ~= scalar)
    }

    /// A text up to the first `#` that follows a blank.
    private static func withoutComment(_ text: Text) -> Text {
        let blank = zip(text.indices, text.dropFirst()).first { place, next in
            next == "#" && text[place].properties.isWhitespace
        }
        return text[..<(blank?.0 ?? text.endIndex)]
    }
}
