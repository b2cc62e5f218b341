/// A name with arguments, as in `pareto(shape=1.5, spread=1000)`; brackets may be left out when
/// there are none.
struct CallText {
    /// The text before the opening parenthesis.
    let name: String
    private var arguments: [(name: String, value: String)] = []
    private var known: [String] = []

    /// Reads a name and its arguments.
    init(_ text: String) throws(StudyError) {
        guard let bracket = text.firstIndex(of: "(") else {
            name = text
            return
        }
        name = String(text[..<bracket])
        guard text.last == ")" else { throw StudyError("'\(text)' has no closing parenthesis") }
        let inner = String(text[text.index(after: bracket)...].dropLast())
        for part in CallText.split(inner) {
            guard let equals = part.firstIndex(of: "=") else {
                throw StudyError("'\(part)' in '\(text)' is not of the form name=value")
            }
            arguments.append(
                (
                    CallText.trimmed(part[..<equals]),
                    CallText.trimmed(part[part.index(after: equals)...])
                ))
        }
    }

    /// Removes and parses an argument; returns `usual` if it is absent.
    mutating func take<Value: StudyValue>(
        _ argument: String, _ usual: Value
    ) throws(StudyError) -> Value {
        known.append(argument)
        guard let place = arguments.firstIndex(where: { $0.name == argument }) else {
            return usual
        }
        let value = arguments.remove(at: place).value
        do throws(StudyError) { return try Value(text: value) } catch {
            throw error.about("\(argument) of \(name)")
        }
    }

    /// Removes and parses an argument, and checks that it is in `range`.
    mutating func take<Value: StudyValue & Comparable>(
        _ argument: String, _ usual: Value, in range: ClosedRange<Value>
    ) throws(StudyError) -> Value {
        let value: Value = try take(argument, usual)
        guard range.contains(value) else {
            throw StudyError(
                "\(argument) of \(name) must be between \(range.lowerBound.text) and "
                    + "\(range.upperBound.text), not \(value.text)")
        }
        return value
    }

    /// Ends parsing.
    ///
    /// - Throws: If any argument was not taken.
    func finish() throws(StudyError) {
        guard let rest = arguments.first else { return }
        let there = known.isEmpty ? "it takes none" : "it takes \(known.joined(separator: ", "))"
        throw StudyError("unknown or repeated argument \(rest.name) of \(name); \(there)")
    }

    /// Splits text at the commas outside parentheses, and trims each part.
    static func split(_ text: String) -> [String] {
        var parts: [String] = []
        var part = ""
        var depth = 0
        for character in text {
            if character == "(" { depth += 1 }
            if character == ")" { depth -= 1 }
            if character == ",", depth == 0 {
                parts.append(trimmed(part[...]))
                part = ""
            } else {
                part.append(character)
            }
        }
        let last = trimmed(part[...])
        return parts.isEmpty && last.isEmpty ? [] : parts + [last]
    }

    /// Formats a name with its arguments, omitting those at their defaults.
    static func text(_ name: String, _ arguments: [(name: String, value: String, usual: String)])
        -> String
    {
        let changed = arguments.filter { $0.value != $0.usual }
        guard !changed.isEmpty else { return name }
        return "\(name)(\(changed.map { "\($0.name)=\($0.value)" }.joined(separator: ",")))"
    }

    private static func trimmed(_ text: Substring) -> String {
        var rest = text
        while rest.first == " " { rest.removeFirst() }
        while rest.last == " " { rest.removeLast() }
        return String(rest)
    }
}
