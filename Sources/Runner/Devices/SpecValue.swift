import Yams

/// A value in a CDI spec, with its path for error messages.
///
/// JSON is read as YAML, so the format need not match the file's extension.
struct SpecValue {
    private let node: Node
    /// The value's path, such as `devices[0].name`; empty for the whole file.
    private let path: String

    /// The maximum nesting depth, counted in brackets and columns of indentation; it protects the
    /// recursive parser's stack.
    private static let depthMax = 200

    /// Parses a whole file.
    init(text: String) throws(RunnerError) {
        guard SpecValue.depth(of: text) <= SpecValue.depthMax else {
            throw RunnerError("it is nested too deeply")
        }
        let root: Node?
        do {
            root = try Yams.compose(yaml: text, .basic)
        } catch {
            throw RunnerError("it is not valid JSON or YAML\(SpecValue.cause(of: error))")
        }
        guard let root else { throw RunnerError("it is empty") }
        self.init(root, at: "")
    }

    private init(_ node: Node, at path: String) {
        self.node = node
        self.path = path
    }

    /// Makes an error that gives this value's path and the problem.
    func failure(_ problem: String) -> RunnerError {
        let line = node.mark.map { " (line \($0.line))" } ?? ""
        return RunnerError("\(path.isEmpty ? "the file" : path)\(line) \(problem)")
    }

    /// A field, matched ignoring case as in CDI's own library; `nil` if absent or null.
    func field(_ name: String) throws(RunnerError) -> SpecValue? {
        guard case .mapping(let mapping) = node else { throw failure("must be an object") }
        if mapping.contains(where: { $0.key.scalar?.string == "<<" }) {
            throw failure("uses a YAML merge key; write the fields out")
        }
        let wanted = name.lowercased()
        guard
            let value = mapping.first(where: { $0.key.scalar?.string.lowercased() == wanted })?
                .value
        else { return nil }
        if let scalar = value.scalar, scalar.style == .plain,
            ["", "~", "null"].contains(scalar.string)
        {
            return nil
        }
        return SpecValue(value, at: path.isEmpty ? name : "\(path).\(name)")
    }

    /// The paths of this object's fields that are not `known`; none if it is not an object.
    func fields(besides known: [String]) -> [String] {
        guard case .mapping(let mapping) = node else { return [] }
        let known = known.map { $0.lowercased() }
        return mapping.compactMap { $0.key.scalar?.string }
            .filter { !known.contains($0.lowercased()) }
            .map { path.isEmpty ? $0 : "\(path).\($0)" }
    }

    /// Returns the field `name`; throws if it is missing.
    func required(_ name: String) throws(RunnerError) -> SpecValue {
        guard let value = try field(name) else { throw failure("has no '\(name)'") }
        return value
    }

    /// The elements of a field that is a list; none if it is absent.
    func list<Element>(
        _ name: String, _ read: (SpecValue) throws(RunnerError) -> Element
    ) throws(RunnerError) -> [Element] {
        guard let value = try field(name) else { return [] }
        guard case .sequence(let sequence) = value.node, sequence.count <= CDISpec.listCountMax
        else { throw value.failure("must be a list of at most \(CDISpec.listCountMax) entries") }
        var elements: [Element] = []
        for (index, element) in sequence.enumerated() {
            elements.append(try read(SpecValue(element, at: "\(value.path)[\(index)]")))
        }
        return elements
    }

    /// Returns a scalar as text, even an unquoted number such as `0`; throws unless `isValid`.
    func text(
        _ expected: String = "text", where isValid: (String) -> Bool = { _ in true }
    ) throws(RunnerError) -> String {
        guard let text = node.scalar?.string, !text.utf8.contains(0), isValid(text) else {
            throw failure("must be \(expected)")
        }
        return text
    }

    /// The value as an absolute path; throws if it is not one.
    func absolutePath() throws(RunnerError) -> String {
        try text("an absolute path") { $0.utf8.first == UInt8(ascii: "/") }
    }

    /// The value as a number; accepts YAML's octal file modes, `0666` and `0o666`.
    func number() throws(RunnerError) -> UInt32 {
        let text = try text()
        let octal = text.hasPrefix("0o") ? text.dropFirst(2) : text.hasPrefix("0") ? text[...] : nil
        guard let number = UInt32(octal ?? text[...], radix: octal == nil ? 10 : 8) else {
            throw failure("must be a whole number from 0 to \(UInt32.max)")
        }
        return number
    }

    private static func depth(of text: String) -> Int {
        var (brackets, indentation, deepest, isLineStart) = (0, 0, 0, true)
        for byte in text.utf8 {
            switch Unicode.Scalar(byte) {
            case "[", "{": (brackets, isLineStart) = (brackets + 1, false)
            case "]", "}": brackets = max(brackets - 1, 0)
            case "\n": (indentation, isLineStart) = (0, true)
            case " ", "-", "?", ":": if isLineStart { indentation += 1 }
            default:
                if isLineStart { deepest = max(deepest, indentation) }
                isLineStart = false
            }
            deepest = max(deepest, brackets)
        }
        return max(deepest, indentation)
    }

    private static func cause(of error: any Error) -> String {
        switch error as? YamlError {
        case .scanner(_, let problem, let mark, _), .parser(_, let problem, let mark, _),
            .composer(_, let problem, let mark, _):
            " (line \(mark.line): \(problem))"
        case .duplicatedKeysInMapping(let names, let context):
            " (line \(context.mark.line): duplicate key \(names.sorted().joined(separator: ", ")))"
        default: ""
        }
    }
}
