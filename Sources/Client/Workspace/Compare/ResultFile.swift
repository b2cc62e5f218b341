import Console
import ControlAPI
import Foundation
import Secrets

/// The numbers in a result file: JSON, JSON lines, a table, or lines such as `loss: 0.3`.
///
/// If the file has several records, only the last is used.
package struct ResultFile: Equatable, Sendable {
    /// A named value: a plain number, or text such as `93%` that is kept verbatim.
    package struct Field: Equatable, Sendable {
        /// The key or the column's heading; nested keys are joined by dots.
        package let name: String
        /// The field's value, as text.
        package let text: String
    }

    /// The file's fields: in column order if it is a table, otherwise sorted by key.
    package let fields: [Field]

    /// The largest file that is read.
    static let sizeBytesMax = 64 << 20
    /// The maximum number of fields in one result file.
    static let fieldCountMax = 1_000

    /// Parses a result file; `name` is the field name to use for a number that has none.
    ///
    /// `isGrowing` means that the last line may be half-written.
    ///
    /// - Throws: `InvalidInput` with text to print after the file's name, such as "is empty".
    init(_ bytes: [UInt8], name: String, isGrowing: Bool = false) throws(InvalidInput) {
        var reader = TextLineReader()
        guard let whole = try? reader.lines(in: bytes, isLast: false),
            let rest = try? reader.lines(in: [], isLast: true)
        else { throw InvalidInput("is not text") }
        var lines = (whole + rest).map(Self.text)
        let first = lines.lazy.compactMap { $0.first { !$0.isWhitespace } }.first
        guard let first else { throw InvalidInput("is empty") }
        if "{[".contains(first) || first == "/" && JSONValue(lines.joined(separator: "\n")) != nil {
            fields = try Self.record(in: lines, isGrowing: isGrowing).fields(named: nil, or: name)
        } else {
            if isGrowing, !rest.isEmpty, lines.count > 1 { lines.removeLast() }
            if let assignments = ResultLines(lines)?.fields {
                fields = assignments
            } else {
                fields = try ResultTable(
                    lines, name: name, isSpreadsheet: bytes.contains(0x0D) || bytes[0] >= 0xEF
                ).fields
            }
        }
        guard !fields.isEmpty else { throw InvalidInput("has no numbers") }
        guard fields.count <= Self.fieldCountMax else {
            throw InvalidInput("has more than \(Self.fieldCountMax) numbers")
        }
    }

    /// Normalizes a cell's number, as in `0,5` to `0.5`; text without letters, like `93%`, is kept.
    ///
    /// The ambiguous `1,234` is a fraction only with `hasDecimalComma` (semicolon-separated cells).
    static func number(in cell: String, hasDecimalComma: Bool = false) -> String? {
        let text = cell.trimmingCharacters(in: .whitespaces).replacing("\u{2212}", with: "-")
        if value(of: text) != nil { return text }
        if ["NA", "<NA>", ".nan"].contains(text) { return "nan" }
        if ["tensor(", "np.float", "Array(", "tf.Tensor("].contains(where: text.hasPrefix) {
            let inner = String(text.drop { $0 != "(" }.dropFirst().prefix { !",)".contains($0) })
            return value(of: inner).map { _ in inner }
        }
        let dotted = text.replacing(",", with: ".")
        let sides = text.drop { "+-".contains($0) }.split(separator: ",")
        let mayBeGrouped =
            sides.count == 2 && sides[0].count <= 3 && sides[0].first != "0" && sides[1].count == 3
        if value(of: dotted) != nil, hasDecimalComma || !mayBeGrouped { return dotted }
        return text.contains(where: \.isNumber) && !text.contains(where: \.isLetter) ? text : nil
    }

    /// Parses a plain number; accepts `nan` and `inf`, but not hexadecimal.
    package static func value(of text: String) -> Double? {
        text.utf8.contains { "xX(".utf8.contains($0) } ? nil : Double(text)
    }

    private static func text(of line: [UInt8]) -> String {
        String(validating: line, as: UTF8.self) ?? String(bytes: line, encoding: .windowsCP1252)
            ?? String(decoding: line, as: UTF8.self)
    }

    /// Parses the file as one JSON value or, failing that, as JSON Lines, of which it returns the
    /// last record.
    private static func record(in lines: [String], isGrowing: Bool) throws(InvalidInput)
        -> JSONValue
    {
        if let whole = JSONValue(lines.joined(separator: "\n")) { return whole }
        let records = lines.filter { !$0.allSatisfy(\.isWhitespace) }
        guard records.first.flatMap(JSONValue.init) != nil,
            let last = records.suffix(isGrowing ? 2 : 1).reversed().lazy.compactMap(JSONValue.init)
                .first
        else { throw InvalidInput("is not valid JSON") }
        return last.completed(
            by: records.suffix(JSONValue.historyCountMax).compactMap(JSONValue.init))
    }
}

/// A JSON value, reduced to the numbers that it contains.
private indirect enum JSONValue: Decodable {
    case number(String)
    case object([String: JSONValue])
    /// A JSON array, of which only the last element is kept.
    case last(JSONValue)
    case other

    /// How many of a log's last lines are searched for values.
    static let historyCountMax = 2_000

    /// Parses as JSON5, to accept Python's `NaN` and `Infinity`, comments and trailing commas.
    init?(_ text: String) {
        let decoder = JSONDecoder()
        decoder.allowsJSON5 = true
        guard let value = try? decoder.decode(Self.self, from: Data(text.utf8)) else { return nil }
        self = value
    }

    init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if let number = try? value.decode(Double.self) {
            let whole = number.isFinite ? try? value.decode(Int64.self) : nil
            self = .number(whole.flatMap { Double($0) == number ? "\($0)" : nil } ?? "\(number)")
        } else if let text = try? value.decode(String.self) {
            self = ResultFile.number(in: text).map(Self.number) ?? .other
        } else if let object = try? value.decode([String: JSONValue].self) {
            self = .object(object)
        } else {
            let all = (try? value.decode([JSONValue].self)) ?? []
            self = all.last.map { .last($0.completed(by: all)) } ?? .other
        }
    }

    /// Gives the last record of a training log each key's latest value; a `null` hides the older ones.
    func completed(by history: @autoclosure () -> [JSONValue]) -> JSONValue {
        guard case .object(var members) = self, members["step"] != nil || members["epoch"] != nil
        else { return self }
        for case .object(let earlier) in history().reversed() {
            members.merge(earlier) { later, _ in later }
        }
        return .object(members)
    }

    func fields(named name: String?, or lone: String) -> [ResultFile.Field] {
        switch self {
        case .number(let text): [ResultFile.Field(name: name ?? lone, text: text)]
        case .last(let element): element.fields(named: name, or: lone)
        case .other: []
        case .object(let members):
            members.sorted { $0.key < $1.key }.flatMap { key, value in
                value.fields(named: name.map { "\($0).\(key)" } ?? key, or: lone)
            }
        }
    }
}
