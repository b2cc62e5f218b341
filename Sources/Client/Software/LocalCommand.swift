import ControlAPI
import Glibc

/// The programs that a command would start on this machine.
struct LocalCommand {
    /// The absolute path of its program, and then of those that `env` or a `#!` line starts.
    private(set) var programs: [String] = []
    /// The absolute path of `uv`, if one of them is `uv run`.
    private(set) var uv: String?

    /// As much of a `#!` line as Linux reads.
    private static let lineSizeBytesMax = 256
    /// How many programs may start each other.
    private static let programCountMax = 5

    /// Follows a command from the absolute `folder`.
    init(_ command: [String], in folder: String, searchPath: [String]) {
        var words = command[...]
        while programs.count < Self.programCountMax, let word = words.popFirst(),
            let program = Self.find(word, in: folder, searchPath: searchPath)
        {
            programs.append(program)
            switch LocalPath(program).name {
            case "env":
                while let first = words.first, first.hasPrefix("-") || first.isAssignment {
                    words = words.dropFirst(["-u", "--unset"].contains(first) ? 2 : 1)
                }
            case "uv":
                if words.contains("run") { uv = program }
                return
            default:
                let head = LocalPath(program).content(sizeBytesMax: Self.lineSizeBytesMax) ?? []
                guard head.starts(with: "#!".utf8) else { return }
                let line = head.dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
                words =
                    String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace)
                    .map(String.init)[...]
            }
        }
    }

    /// The absolute path of the program that a shell would start for a word.
    static func find(_ word: String, in folder: String, searchPath: [String]) -> String? {
        let candidates =
            word.utf8.contains(UInt8(ascii: "/")) ? [word] : searchPath.map { "\($0)/\(word)" }
        return candidates.lazy.map { LocalPath($0, in: folder) }.first {
            $0.type == S_IFREG && access($0.path, X_OK) == 0
        }?.path
    }
}
