import Secrets

/// The rules of one file in the format of gitignore(5).
struct IgnoreFile: Sendable {
    private struct Rule {
        enum Target {
            /// A pattern without a slash, which matches a name at any depth.
            case name(NameGlob)
            case path(PathGlob)
        }

        let target: Target
        let isNegated: Bool
        let isForFolders: Bool

        /// Whether the rule matches a path relative to the ignore file's folder.
        func matches(_ names: ArraySlice<ArraySlice<UInt8>>, isFolder: Bool) -> Bool {
            guard isFolder || !isForFolders else { return false }
            switch target {
            case .name(let glob): return glob.matches(names[names.endIndex - 1])
            case .path(let glob): return glob.matches(names)
            }
        }
    }

    private let rules: [Rule]
    /// The depth of the folder that the rules are relative to.
    private let depth: Int

    static let sizeBytesMax = 16 << 20

    /// Parses an ignore file by Git's rules.
    init(_ bytes: [UInt8], depth: Int) {
        let text = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
        self.init(lines: text.split(separator: .newline), depth: depth)
    }

    init(lines: [ArraySlice<UInt8>], depth: Int) {
        rules = lines.compactMap(Self.rule)
        self.depth = depth
    }

    /// Splits a text file from any editor into lines; `nil` if it is not text.
    static func lines(ofText bytes: [UInt8]) -> [[UInt8]]? {
        var reader = TextLineReader()
        return try? reader.lines(in: bytes, isLast: true)
    }

    /// Whether the last matching rule ignores the path; `nil` if none matches.
    func verdict(on names: [ArraySlice<UInt8>], isFolder: Bool) -> Bool? {
        let path = names[depth...]
        return rules.last { $0.matches(path, isFolder: isFolder) }.map { !$0.isNegated }
    }

    /// Whether any rule ignores a folder, even if a later `!` rule overrides it.
    func hasRule(excludingFolder names: [ArraySlice<UInt8>]) -> Bool {
        rules.contains { !$0.isNegated && $0.matches(names[depth...], isFolder: true) }
    }

    /// Whether a `!` rule could match something below a folder.
    func mayInclude(below names: [ArraySlice<UInt8>]) -> Bool {
        rules.contains { rule in
            guard rule.isNegated, case .path(let glob) = rule.target else { return rule.isNegated }
            return glob.mayMatch(below: Array(names[depth...]))
        }
    }

    /// Parses a line; malformed patterns match nothing, as in Git.
    private static func rule(_ line: ArraySlice<UInt8>) -> Rule? {
        guard line.first != UInt8(ascii: "#") else { return nil }
        var pattern = trimmed(line.last == UInt8(ascii: "\r") ? line.dropLast() : line)
        let isNegated = pattern.first == UInt8(ascii: "!")
        if isNegated { pattern.removeFirst() }
        let isForFolders = pattern.last == .slash
        if isForFolders { pattern.removeLast() }
        let target: Rule.Target?
        if pattern.contains(.slash) {
            if pattern.first == .slash { pattern.removeFirst() }
            target = PathGlob(pattern, isUnicode: false).map { .path($0) }
        } else {
            target = GlobParser.tokens(in: pattern, isUnicode: false).map {
                .name(NameGlob($0, isUnicode: false))
            }
        }
        return target.map { Rule(target: $0, isNegated: isNegated, isForFolders: isForFolders) }
    }

    /// Drops trailing spaces that no backslash escapes.
    private static func trimmed(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var end = line.startIndex
        var isEscaped = false
        for index in line.indices {
            if isEscaped || line[index] != UInt8(ascii: " ") { end = index + 1 }
            isEscaped = !isEscaped && line[index] == .backslash
        }
        return line[..<end]
    }
}

extension [IgnoreFile] {
    /// Whether the path is ignored; the last ignore file with a matching rule decides, and `nil`
    /// means that no rule matches.
    func verdict(on names: [ArraySlice<UInt8>], isFolder: Bool) -> Bool? {
        for file in reversed() {
            if let verdict = file.verdict(on: names, isFolder: isFolder) { return verdict }
        }
        return nil
    }
}
