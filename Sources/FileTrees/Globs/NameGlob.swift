/// A pattern for one name: literals, `*`, `?` and classes.
struct NameGlob: Sendable {
    enum Token: Equatable, Sendable {
        case literal(UInt32)
        case anyOne
        case anyRun
        case oneOf([ClosedRange<UInt32>], isNegated: Bool)
    }

    private let tokens: [Token]
    /// Whether `?` and classes match a UTF-8 character, as in shells, or a byte, as in Git.
    private let isUnicode: Bool
    /// The byte that a name must end with, which rules out most names at once.
    private let lastByte: UInt8?

    init(_ tokens: [Token], isUnicode: Bool) {
        self.tokens = tokens
        self.isUnicode = isUnicode
        if case .literal(let unit) = tokens.last, unit < 0x80 {
            lastByte = UInt8(unit)
        } else {
            lastByte = nil
        }
    }

    /// Whether `name` matches; backtracks only to the latest `*`, for O(pattern × name) time.
    func matches(_ name: ArraySlice<UInt8>) -> Bool {
        if let lastByte, name.last != lastByte { return false }
        var (token, position) = (0, name.startIndex)
        var retry: (token: Int, position: Int)?
        while position < name.endIndex {
            let (unit, width) = unit(in: name, at: position)
            if token < tokens.count, case .anyRun = tokens[token] {
                token += 1
                retry = (token, position)
            } else if token < tokens.count, Self.accepts(tokens[token], unit) {
                token += 1
                position += width
            } else if let last = retry {
                token = last.token
                position = last.position + self.unit(in: name, at: last.position).width
                retry = (token, position)
            } else {
                return false
            }
        }
        return tokens[token...].allSatisfy { $0 == .anyRun }
    }

    private static func accepts(_ token: Token, _ unit: UInt32) -> Bool {
        switch token {
        case .literal(let literal): literal == unit
        case .anyOne, .anyRun: true
        case .oneOf(let ranges, let isNegated): ranges.contains { $0.contains(unit) } != isNegated
        }
    }

    private func unit(in name: ArraySlice<UInt8>, at index: Int) -> (value: UInt32, width: Int) {
        guard isUnicode, name[index] >= 0x80 else { return (UInt32(name[index]), 1) }
        var bytes = name[index...].makeIterator()
        var decoder = UTF8()
        guard case .scalarValue(let scalar) = decoder.decode(&bytes) else { return (0xFFFD, 1) }
        return (scalar.value, UTF8.width(scalar))
    }
}
