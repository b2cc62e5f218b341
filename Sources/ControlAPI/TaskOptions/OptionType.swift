import Model

/// The type of a task option: how its value is spelled, validated and converted.
///
/// A value has three forms: words on the command line, `JSON` in `SpecView`, and `Value` in `TaskSpec`.
struct OptionType<JSON, Value>: Sendable where JSON: Codable & Sendable {
    /// The key-value pairs of the type's JSON schema, as JSON text.
    var schema: [String]
    /// The request schema, if it differs from `schema`.
    var stricterSchema: [String]?
    /// Appended to the option's text in `--help`.
    var flagNote = ""
    /// Appended to the option's text in the OpenAPI document.
    var apiNote = ""
    /// Whether the flag can be repeated.
    var isList = false
    /// Converts the values that were given for the flag: one, several for a list, none for a switch.
    var parse: @Sendable ([String]) throws(InvalidInput) -> JSON
    /// Converts a value to arguments, one list per occurrence of the flag.
    var format: @Sendable (JSON) -> [[String]]
    /// Validates a JSON value and converts it for a spec.
    var read: @Sendable (JSON) throws(InvalidInput) -> Value
    /// Converts a spec's value to JSON; `nil` omits the key.
    var show: @Sendable (Value) -> JSON?

    /// Chains a further conversion, keeping the flag and JSON syntax.
    func converted<New>(
        read next: @escaping @Sendable (Value) throws(InvalidInput) -> New,
        show back: @escaping @Sendable (New) -> Value?
    ) -> OptionType<JSON, New> {
        OptionType<JSON, New>(
            schema: schema, stricterSchema: stricterSchema, flagNote: flagNote, apiNote: apiNote,
            isList: isList, parse: parse, format: format,
            read: { (json) throws(InvalidInput) in try next(try read(json)) },
            show: { back($0).flatMap(show) })
    }

    /// Adds a validation rule; `problem` gives the error message.
    func requiring(
        _ isValid: @escaping @Sendable (Value) -> Bool,
        else problem: @escaping @Sendable (Value) -> String
    ) -> Self {
        converted(
            read: { (value) throws(InvalidInput) in
                guard isValid(value) else { throw InvalidInput(problem(value)) }
                return value
            }, show: { $0 })
    }
}

extension OptionType<Bool, Bool> {
    /// A switch; the key is omitted when it is off.
    static let flag = Self(
        schema: [#""type": "boolean""#], parse: { _ in true }, format: { $0 ? [[]] : [] },
        read: { $0 }, show: { $0 ? true : nil })
}

extension OptionType<String, String> {
    /// Any text.
    static let text = Self(
        schema: [#""type": "string""#], parse: { $0[0] }, format: { [[$0]] }, read: { $0 },
        show: { $0 })

    /// Text limited to a spec's maximum length.
    static let specText = text.accepting("maxLength", TaskSpec.textSizeBytesMax)

    static let absolutePath = specText.accepting(pattern: "^/").requiring(
        { $0.isAbsolutePath }, else: { "\($0) is not an absolute path" })

    /// `KEY=VALUE`, where error messages call the left side `key`.
    static func assignment(of key: String) -> Self {
        specText.accepting(pattern: #"^[\s\S]+="#)
            .requiring({ $0.isAssignment }, else: { "\($0) is not \(key)=VALUE" })
    }
}

extension OptionType where JSON == String {
    /// Text that `read` turns into another type.
    static func parsed(
        _ read: @escaping @Sendable (String) throws(InvalidInput) -> Value,
        show: @escaping @Sendable (Value) -> String?
    ) -> Self {
        OptionType<String, String>.text.converted(read: read, show: show)
    }

    /// One of a few names.
    static func choice(_ cases: [(name: String, value: Value)]) -> Self
    where Value: Equatable & Sendable {
        let names = cases.map(\.name)
        var type = parsed(
            { (text) throws(InvalidInput) in
                guard let match = cases.first(where: { $0.name == text }) else {
                    throw InvalidInput(
                        "\(text) is not valid; use \(names.joined(separator: " or "))")
                }
                return match.value
            }, show: { value in cases.first { $0.value == value }?.name })
        type.schema.append(#""enum": \#(names)"#)
        return type
    }
}

extension OptionType where JSON == [String] {
    /// A flag that can be repeated; the key is omitted when the list is empty.
    static func list<Element>(of element: OptionType<String, Element>) -> Self
    where Value == [Element] {
        Self(
            schema: [
                #""type": "array""#, #""items": {\#(element.schema.joined(separator: ", "))}"#,
            ],
            stricterSchema: [
                #""type": "array""#,
                #""items": {\#(element.requestSchema.joined(separator: ", "))}"#,
            ],
            flagNote: " Repeatable.", isList: true, parse: { $0 }, format: { $0.map { [$0] } },
            read: { (texts) throws(InvalidInput) in try texts.map(element.read) },
            show: { $0.isEmpty ? nil : $0.compactMap(element.show) })
    }
}

extension OptionType<UInt32, UInt32> {
    /// A whole number within a range.
    static func count(in range: ClosedRange<UInt32>) -> Self {
        let advice = "use \(range.lowerBound) to \(range.upperBound)"
        return Self(
            schema: [#""type": "integer""#],
            parse: { (values) throws(InvalidInput) in
                guard let count = UInt32(values[0]) else {
                    throw InvalidInput("\(values[0]) is not a valid count; \(advice)")
                }
                return count
            }, format: { [["\($0)"]] }, read: { $0 }, show: { $0 }
        ).requiring({ range.contains($0) }, else: { "\($0) is out of range; \(advice)" })
            .accepting("minimum", range.lowerBound).accepting("maximum", range.upperBound)
    }
}

extension OptionType<UInt64, UInt64> {
    /// A size option: bytes in JSON, and a number with a unit on the command line.
    static func size(atLeast minimum: UInt64) -> Self { size(in: minimum...UInt64.max) }

    /// A size option with an upper bound too.
    static func size(in range: ClosedRange<UInt64>) -> Self {
        let (minimum, maximum) = (range.lowerBound, range.upperBound)
        return Self(
            schema: [#""type": "integer""#], flagNote: " Takes a size such as 512M or 2G.",
            apiNote: " In bytes.",
            parse: { (values) throws(InvalidInput) in try Quantities.bytes(values[0]) },
            format: { [[Quantities.text(bytes: $0)]] }, read: { $0 }, show: { $0 }
        ).requiring(
            { $0 >= minimum },
            else: { "\($0) bytes is less than the minimum of \(Quantities.text(bytes: minimum))" }
        ).requiring(
            { $0 <= maximum },
            else: { "\($0) bytes is more than the maximum of \(Quantities.text(bytes: maximum))" }
        ).accepting("minimum", minimum).accepting("maximum", maximum)
    }
}

extension OptionType<Double, Duration> {
    /// A duration option: seconds in JSON, rounded to milliseconds, and `30s` or `7d` as a flag.
    ///
    /// `bounds` describes `range` in error messages.
    static func duration(
        in range: ClosedRange<Double>, _ bounds: String
    ) -> Self {
        Self(
            schema: [#""type": "number""#], flagNote: " Takes a duration such as 30s, 1h30m or 7d.",
            apiNote: " In seconds.",
            parse: { (values) throws(InvalidInput) in try Quantities.seconds(values[0]) },
            format: { [["\(Quantities.text(number: $0))s"]] },
            read: { (seconds) throws(InvalidInput) in
                guard range.contains(seconds) else {
                    throw InvalidInput("\(seconds) seconds is out of range; use \(bounds)")
                }
                return .milliseconds(Int64((seconds * 1_000).rounded()))
            }, show: { $0.seconds }
        ).accepting("minimum", range.lowerBound).accepting("maximum", range.upperBound)
    }
}
