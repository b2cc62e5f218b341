import Foundation

/// What the OpenAPI document says about an option's values.
///
/// These functions enforce nothing. `RequestSchemaTests` checks that they agree with `read`.
extension OptionType {
    /// The key-value pairs of the option's JSON schema for requests.
    var requestSchema: [String] { stricterSchema ?? schema }

    /// Adds a bound to the response and request schemas.
    func documenting(_ keyword: String, _ bound: Int) -> Self {
        var type = accepting(keyword, bound)
        type.schema.append(#""\#(keyword)": \#(bound)"#)
        return type
    }

    /// Adds a keyword with a JSON value to the request schema.
    func accepting(_ keyword: String, _ value: some CustomStringConvertible) -> Self {
        let others = requestSchema.filter { !$0.hasPrefix(#""\#(keyword)":"#) }
        return accepting(only: others + [#""\#(keyword)": \#(value)"#])
    }

    /// Adds a pattern to the request schema, and optionally one to exclude.
    func accepting(pattern: String, except excluded: String? = nil) -> Self {
        let type = accepting("pattern", pattern.jsonLiteral)
        return excluded.map { type.accepting("not", #"{"pattern": \#($0.jsonLiteral)}"#) } ?? type
    }

    /// Uses a component of `openapi.json` as the request schema.
    func accepting(component name: String) -> Self {
        accepting(only: [##""$ref": "#/components/schemas/\##(name)""##])
    }

    /// A copy of this type whose JSON schema for requests is the key-value pairs in `members`.
    func accepting(only members: [String]) -> Self {
        var type = self
        type.stricterSchema = members
        return type
    }
}

extension String {
    /// The text as a JSON string.
    package var jsonLiteral: String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .withoutEscapingSlashes
        // Encoding a string cannot fail.
        return String(decoding: (try? encoder.encode(self)) ?? Data(), as: UTF8.self)
    }

    /// A regular expression for this word in any case; JSON Schema has no flag for that.
    var anyCasePattern: String {
        map { $0.isLetter ? "[\($0.uppercased())\($0.lowercased())]" : "\($0)" }.joined()
    }
}
