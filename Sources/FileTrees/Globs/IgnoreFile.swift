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
    }

    private let rules: [Rule]
    /// How many names lead to the folder that the rules are relative to.
    private let depth: Int
    /// Whether Git reads this file; such rules do not reach into a nested repository.
    let isGit: Bool

    static let sizeBytesMax = 16 << 20

    init(_ bytes: [UInt8], depth: Int, isGit: Bool) {
        let text = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
        rules = text.split(separator: .newline).compactMap(Self.rule)
        self.depth = depth
        self.isGit = isGit
    }

    /// Whether the last matching rule ignores the path; `nil` if none matches.
    func verdict(on names: [ArraySlice<UInt8>], isFolder: Bool) -> Bool? {
        let name = names[names.count - 1]
        for rule in rules.reversed() where isFolder || !rule.isForFolders {
            switch rule.target {
            case .name(let glob): if glob.matches(name) { return !rule.isNegated }
            case .path(let glob): if glob.matches(names[depth...]) { return !rule.isNegated }
            }
        }
        return nil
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
