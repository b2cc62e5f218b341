/// The Cartesian product of lists of values; each member of an array gets one combination.
///
/// Member 1 gets the first value of each list. The last list varies fastest, as in nested loops.
package struct Grid: Sendable {
    /// Why a grid's text is invalid.
    package struct Invalid: Error {
        /// What is wrong, and what to do.
        package let cause: String
    }

    private enum Item {
        case text(String)
        case range(first: Int, step: Int, count: Int, width: Int)

        var count: Int { if case .range(_, _, let count, _) = self { count } else { 1 } }
    }

    /// The parameter names, in the user's order.
    package private(set) var names: [String] = []
    /// How many combinations there are.
    package private(set) var count = 1
    private var lists: [[Item]] = []

    /// The most parameter names in one grid.
    package static let nameCountMax = 32
    /// The most parameter combinations in one grid.
    package static let countMax = 1_000_000

    /// Parses `NAME=VALUES` settings; values are comma-separated strings or ascending ranges.
    ///
    /// Ranges look like `1-5` or `0-90:10`. A backslash escapes a comma or a hyphen.
    package init(_ settings: [String]) throws(Invalid) {
        guard settings.count <= Self.nameCountMax else {
            throw Invalid(cause: "a grid may have \(Self.nameCountMax) names")
        }
        for setting in settings {
            let bytes = Array(setting.utf8)
            let name = String(decoding: bytes.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
            guard Self.isName(name), name.utf8.count < bytes.count, !bytes.contains(0) else {
                throw Invalid(
                    cause: "'\(setting)' is not NAME=VALUES, such as lr=0.1,0.01 or seed=1-5")
            }
            guard !names.contains(name) else {
                throw Invalid(cause: "\(name) is given twice; separate its values by commas")
            }
            let items = Self.items(in: bytes.dropFirst(name.utf8.count + 1))
            for case .text("") in items {
                throw Invalid(cause: "\(name) has an empty value; write no blank after a comma")
            }
            count *= min(items.reduce(0) { $0 + $1.count }, Self.countMax + 1)
            guard count <= Self.countMax else {
                throw Invalid(
                    cause: "there are more than \(Self.countMax) combinations; use fewer values")
            }
            names.append(name)
            lists.append(items)
        }
    }

    /// An array member's values, in the order of `names`; empty if `index` is outside the grid.
    package func values(of index: UInt32) -> [String] {
        guard (1...count).contains(Int(index)) else { return [] }
        var (rest, values) = (Int(index) - 1, [String]())
        for items in lists.reversed() {
            var (place, item) = (0, 0)
            (rest, place) = rest.quotientAndRemainder(dividingBy: items.reduce(0) { $0 + $1.count })
            while place >= items[item].count {
                (place, item) = (place - items[item].count, item + 1)
            }
            switch items[item] {
            case .text(let text): values.append(text)
            case .range(let first, let step, _, let width):
                let digits = String(first + place * step)
                values.append(String(repeating: "0", count: max(width - digits.count, 0)) + digits)
            }
        }
        return values.reversed()
    }

    /// An array member's grid values as text, such as `lr=0.1 seed=3`; `nil` if there are none.
    package func text(of index: UInt32) -> String? {
        let settings = zip(names, values(of: index)).map { "\($0)=\($1)" }
        return settings.isEmpty ? nil : settings.joined(separator: " ")
    }

    /// Whether a text is a valid parameter name.
    package static func isName(_ text: String) -> Bool {
        text.first.map { $0.isLetter || $0 == "_" } == true
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0)) }
    }

    private static func items(in text: ArraySlice<UInt8>) -> [Item] {
        var (rest, fields) = (text, [(bytes: [UInt8](), isEscaped: false)])
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: ",") {
                fields.append(([], false))
            } else if byte == UInt8(ascii: "\\"), rest.first.map(",-".utf8.contains) == true {
                fields[fields.count - 1].bytes.append(rest.removeFirst())
                fields[fields.count - 1].isEscaped = true
            } else {
                fields[fields.count - 1].bytes.append(byte)
            }
        }
        return fields.map {
            let text = String(decoding: $0.bytes, as: UTF8.self)
            return ($0.isEscaped ? nil : range(text)) ?? .text(text)
        }
    }

    private static func range(_ text: String) -> Item? {
        let signs = text.filter { !$0.isNumber }
        let parts = text.split { !$0.isNumber }
        let numbers = parts.compactMap { $0.count <= 12 ? Int($0) : nil }
        guard signs == "-" || signs == "-:", numbers.count == signs.count + 1,
            numbers[0] <= numbers[1],
            case let step = numbers.dropFirst(2).first ?? 1, step > 0
        else { return nil }
        return .range(
            first: numbers[0], step: step, count: (numbers[1] - numbers[0]) / step + 1,
            width: parts[0].first == "0" ? parts[0].count : 0)
    }
}
