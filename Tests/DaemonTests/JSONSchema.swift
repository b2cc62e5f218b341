import ControlAPI
import Foundation

/// A JSON value, used both for schemas and for the documents that they validate.
enum JSONValue: Decodable, Hashable {
    case null
    case flag(Bool)
    case number(Decimal)
    case text(String)
    case list([JSONValue])
    case object([String: JSONValue])

    init(_ json: String) throws {
        self = try JSONDecoder().decode(Self.self, from: Data(json.utf8))
    }

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        self =
            value.decodeNil()
            ? .null
            : try (try? .flag(value.decode(Bool.self))) ?? (try? .text(value.decode(String.self)))
                ?? (try? .list(value.decode([JSONValue].self)))
                ?? (try? .object(value.decode([String: JSONValue].self)))
                ?? .number(value.decode(Decimal.self))
    }

    var members: [String: JSONValue] {
        if case .object(let members) = self { members } else { [:] }
    }
    var items: [JSONValue] { if case .list(let items) = self { items } else { [] } }
    var string: String { if case .text(let text) = self { text } else { "" } }

    subscript(path: String...) -> JSONValue { path.reduce(self) { $0.members[$1] ?? .null } }
}

/// Validates values against the API's schemas; traps on an unsupported keyword.
struct JSONSchema {
    let document: JSONValue

    init() throws {
        document = try JSONDecoder().decode(JSONValue.self, from: Data(APIDescription.openAPI))
    }

    /// Follows a schema's `$ref`; returns the schema itself if it has none.
    func resolved(_ schema: JSONValue) -> JSONValue {
        guard let name = schema["$ref"].string.split(separator: "/").last else { return schema }
        return document["components", "schemas", String(name)]
    }

    func allows(_ value: JSONValue, _ schema: JSONValue) -> Bool {
        precondition(schema != .null, "there is no such schema")
        return schema.members.allSatisfy { allows(value, $0.key, $0.value, in: schema) }
    }

    private func allows(_ value: JSONValue, _ key: String, _ rule: JSONValue, in schema: JSONValue)
        -> Bool
    {
        switch (key, value, rule) {
        case ("$ref", _, _): allows(value, resolved(schema))
        case ("type", _, _): (rule.items + [rule]).contains { types(of: value).contains($0.string) }
        case ("enum", _, _): rule.items.contains(value)
        case ("const", _, _): value == rule
        case ("allOf", _, _): rule.items.allSatisfy { allows(value, $0) }
        case ("anyOf", _, _): rule.items.contains { allows(value, $0) }
        case ("not", _, _): !allows(value, rule)
        case ("if", _, _): !allows(value, rule) || allows(value, schema["then"])
        case ("minimum", .number(let number), .number(let bound)): number >= bound
        case ("maximum", .number(let number), .number(let bound)): number <= bound
        case ("minLength", .text(let text), .number(let bound)): Decimal(text.utf16.count) >= bound
        case ("maxLength", .text(let text), .number(let bound)): Decimal(text.utf16.count) <= bound
        case ("pattern", .text(let text), .text(let pattern)):
            (try? NSRegularExpression(pattern: pattern))?
                .firstMatch(in: text, range: NSRange(location: 0, length: text.utf16.count)) != nil
        case ("minItems", .list(let items), .number(let bound)): Decimal(items.count) >= bound
        case ("maxItems", .list(let items), .number(let bound)): Decimal(items.count) <= bound
        case ("uniqueItems", _, _): Set(value.items).count == value.items.count
        case ("prefixItems", _, _): zip(value.items, rule.items).allSatisfy(allows)
        case ("items", _, _): Set(value.items).allSatisfy { allows($0, rule) }
        case ("required", .object(let members), _):
            rule.items.allSatisfy { members[$0.string] != nil }
        case ("properties", _, _):
            value.members.allSatisfy { key, value in
                rule.members[key].map { allows(value, $0) } ?? true
            }
        case ("additionalProperties", _, .flag(false)):
            value.members.keys.allSatisfy { schema["properties", $0] != .null }
        case ("additionalProperties", _, .object):
            value.members.allSatisfy {
                schema["properties", $0.key] != .null || allows($0.value, rule)
            }
        case _ where Self.passive.contains(key): true
        default: preconditionFailure("the keyword \(key) is not implemented")
        }
    }

    /// Keywords that pass by default: those that check nothing, and those that apply only to some
    /// types of value.
    private static let passive: Set<String> = [
        "description", "default", "then", "minimum", "maximum", "minLength", "maxLength", "pattern",
        "minItems", "maxItems", "required",
    ]

    private func types(of value: JSONValue) -> [String] {
        switch value {
        case .null: ["null"]
        case .flag: ["boolean"]
        case .number(let number): number.exponent >= 0 ? ["number", "integer"] : ["number"]
        case .text: ["string"]
        case .list: ["array"]
        case .object: ["object"]
        }
    }
}
