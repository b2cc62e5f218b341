/// Turns the text of a pattern into tokens, by the rules of Git's `wildmatch`.
struct GlobParser {
    private var rest: ArraySlice<Unicode.Scalar>

    /// The POSIX classes, as pairs of first and last character.
    private static let namedClasses = [
        "alnum": "09AZaz", "alpha": "AZaz", "blank": "\t\t  ", "cntrl": "\0\u{1F}\u{7F}\u{7F}",
        "digit": "09", "graph": "!~", "lower": "az", "print": " ~", "punct": "!/:@[`{~",
        "space": "\t\n\r\r  ", "upper": "AZ", "xdigit": "09AFaf",
    ]

    /// The tokens; `nil` if a class is unclosed or unknown, or a backslash escapes nothing.
    static func tokens(in pattern: ArraySlice<UInt8>, isUnicode: Bool) -> [NameGlob.Token]? {
        let units =
            isUnicode
            ? Array(String(decoding: pattern, as: UTF8.self).unicodeScalars)
            : pattern.map { Unicode.Scalar($0) }
        var parser = GlobParser(rest: units[...])
        var tokens: [NameGlob.Token] = []
        while let unit = parser.rest.popFirst() {
            guard let token = parser.token(startingWith: unit) else { return nil }
            tokens.append(token)
        }
        return tokens
    }

    private mutating func token(startingWith unit: Unicode.Scalar) -> NameGlob.Token? {
        switch unit {
        case "*": .anyRun
        case "?": .anyOne
        case "[": characterClass()
        default: unescaped(unit).map { .literal($0) }
        }
    }

    private mutating func unescaped(_ unit: Unicode.Scalar) -> UInt32? {
        unit == "\\" ? rest.popFirst()?.value : unit.value
    }

    private mutating func characterClass() -> NameGlob.Token? {
        let isNegated = rest.first == "!" || rest.first == "^"
        if isNegated { rest.removeFirst() }
        var ranges: [ClosedRange<UInt32>] = []
        while let unit = rest.popFirst() {
            if unit == "]", !ranges.isEmpty { return .oneOf(ranges, isNegated: isNegated) }
            if unit == "[", let name = className() {
                guard let pairs = Self.namedClasses[name].map({ $0.utf8.map(UInt32.init) }) else {
                    return nil
                }
                ranges += stride(from: 0, to: pairs.count, by: 2).map { pairs[$0]...pairs[$0 + 1] }
                continue
            }
            guard let low = unescaped(unit) else { return nil }
            var high = low
            if rest.first == "-", let next = rest.dropFirst().first, next != "]" {
                rest.removeFirst(2)
                guard let end = unescaped(next) else { return nil }
                high = max(low, end)
            }
            ranges.append(low...high)
        }
        return nil
    }

    /// Consumes `:name:]` if it comes next.
    private mutating func className() -> String? {
        guard rest.first == ":", let end = rest.firstIndex(of: "]"), end >= rest.startIndex + 2,
            rest[end - 1] == ":"
        else { return nil }
        defer { rest = rest[(end + 1)...] }
        return String(String.UnicodeScalarView(rest[(rest.startIndex + 1)..<(end - 1)]))
    }
}
