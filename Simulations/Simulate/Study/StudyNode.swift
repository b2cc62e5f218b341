import Yams

/// A YAML node of a study file, with its location and key path for error messages.
struct StudyNode {
    /// The path of the study file.
    let file: String
    /// The key path, such as `plots[2].y`; empty for the root.
    let subject: String
    private let node: Node
    /// The line number of this YAML node's key, which is one line above the node itself if the node
    /// is a list or mapping.
    private let keyLine: Int?

    /// Parses a file's text into its root node.
    init(file: String, text: String) throws {
        let root: Node?
        do { root = try Yams.compose(yaml: text) } catch let error as YamlError {
            throw StudyNode.failure(error, in: file)
        }
        guard let root else {
            throw StudyFileError(file: file, line: nil, message: "the file is empty")
        }
        self.init(file: file, subject: "", node: root, keyLine: nil)
    }

    private init(file: String, subject: String, node: Node, keyLine: Int?) {
        self.file = file
        self.subject = subject
        self.node = node
        self.keyLine = keyLine
    }

    /// Makes an error located at this YAML node.
    func failure(_ message: String) -> StudyFileError {
        StudyFileError(
            file: file, line: keyLine ?? node.mark?.line,
            message: subject.isEmpty ? message : "\(subject): \(message)")
    }

    // MARK: Mappings

    /// The entries of a mapping, in the order of the file.
    func entries() throws -> [(name: String, value: StudyNode)] {
        guard case .mapping(let mapping) = node else {
            throw failure("must be a mapping (name: value)")
        }
        return try mapping.map { key, value in
            guard case .scalar(let scalar) = key else {
                throw failure("a key must be a plain string")
            }
            let name = scalar.string
            return (
                name,
                StudyNode(
                    file: file, subject: subject.isEmpty ? name : "\(subject).\(name)",
                    node: value, keyLine: key.mark?.line)
            )
        }
    }

    /// The entries of a mapping, rejecting keys that are not in `allowed`.
    func entries(of allowed: [String]) throws -> [String: StudyNode] {
        let entries = try entries()
        for (name, value) in entries where !allowed.contains(name) {
            throw StudyFileError(
                file: file, line: value.keyLine,
                message: "\(value.subject): unknown key; use one of "
                    + allowed.joined(separator: ", "))
        }
        return Dictionary(entries.map { ($0.name, $0.value) }) { first, _ in first }
    }

    // MARK: Lists and values

    /// Whether the node is a list.
    var isList: Bool { node.sequence != nil }
    /// Whether the node is a mapping.
    var isMapping: Bool { node.mapping != nil }

    /// The elements of a list, which must not be empty.
    func list(max bound: Int) throws -> [StudyNode] {
        guard case .sequence(let sequence) = node else {
            throw failure("must be a list: [a, b], or lines that begin with '- '")
        }
        guard (1...bound).contains(sequence.count) else {
            throw failure("must have 1 to \(bound) entries, not \(sequence.count)")
        }
        return sequence.enumerated().map { index, part in
            StudyNode(
                file: file, subject: "\(subject)[\(index + 1)]", node: part,
                keyLine: part.scalar == nil ? nil : part.mark?.line)
        }
    }

    /// The text of a scalar YAML value.
    func text() throws -> String {
        guard case .scalar(let scalar) = node else {
            throw failure("must be a single value")
        }
        let text = scalar.string
        // A quoted '' is a valid empty value.
        let isQuoted = [.singleQuoted, .doubleQuoted].contains(scalar.style)
        guard isQuoted || (!text.allSatisfy(\.isWhitespace) && node.null == nil) else {
            throw failure("has no value")
        }
        return text
    }

    /// The texts of a YAML list's elements, or of a single scalar.
    func texts(max bound: Int) throws -> [String] {
        isList ? try list(max: bound).map { try $0.text() } : [try text()]
    }

    /// A whole number within bounds.
    func whole<Number: FixedWidthInteger>(in range: ClosedRange<Number>) throws -> Number {
        let text = try text()
        guard let number = Number(text.filter { $0 != "_" }), range.contains(number) else {
            throw failure(
                "'\(text)' must be a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// A non-negative number.
    func number() throws -> Double {
        let text = try text()
        guard let number = Double(text), number.isFinite, number >= 0 else {
            throw failure("'\(text)' must be a non-negative number")
        }
        return number
    }

    /// Parses the YAML value as one of the names in `words`, and returns that name's `meaning`.
    func word<Word>(of words: [(name: String, meaning: Word)]) throws -> Word {
        let text = try text()
        guard let word = words.first(where: { $0.name == text }) else {
            let names = words.map(\.name).joined(separator: ", ")
            throw failure("unknown value '\(text)'; use one of \(names)")
        }
        return word.meaning
    }

    // MARK: YAML errors

    private static func failure(_ error: YamlError, in file: String) -> StudyFileError {
        switch error {
        case .scanner(let context, let problem, let mark, _),
            .parser(let context, let problem, let mark, _),
            .composer(let context, let problem, let mark, _):
            let prefix = context.map { "\($0.text): " } ?? ""
            return StudyFileError(
                file: file, line: mark.line, message: "invalid YAML: \(prefix)\(problem)")
        case .duplicatedKeysInMapping(let names, let context):
            return StudyFileError(
                file: file, line: context.mark.line,
                message: "\(names.sorted().joined(separator: ", ")): duplicate key")
        default:
            return StudyFileError(file: file, line: nil, message: "invalid YAML: \(error)")
        }
    }
}
