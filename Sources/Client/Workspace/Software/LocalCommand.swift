import Console
import ControlAPI
import Glibc

/// The programs that a command would start on this machine.
package struct LocalCommand {
    /// The absolute path of the command's program, followed by the paths of programs that it starts
    /// through `env` or a `#!` line.
    private(set) var programs: [String] = []
    /// The absolute path of `uv`, if the command starts `uv run`.
    private(set) var uv: String?
    /// The programs named in a launcher's or shell's arguments, or in scripts and the Makefile.
    private(set) var mentioned: [String] = []
    /// The Python interpreters of the environments that a script activates.
    private(set) var activated: [String] = []
    /// An activation command in a script, such as `conda activate`, that would fail on a node.
    private(set) var deadActivation: String?

    /// The words of each activation command, and the paths of sourced `conda.sh` files.
    private(set) var activationWords: [String] = []
    /// The words of the command and its scripts that were already looked up as programs.
    private(set) var seen: Set<String> = []

    /// The longest `#!` line that Linux reads.
    private static let lineSizeBytesMax = 256
    /// The longest chain of `env` and `#!` programs to follow.
    private static let programCountMax = 5
    /// The maximum number of distinct words in a command and its scripts to look up as programs.
    private static let wordCountMax = 2_000
    private static let scriptSizeBytesMax = 256 << 10
    private static let shells: Set = ["sh", "bash", "dash", "zsh", "ksh"]
    /// Programs that start one of their arguments.
    private static let wrappers: Set = [
        "mpirun", "mpiexec", "time", "timeout", "nice", "nohup", "stdbuf", "taskset", "numactl",
        "xargs", "parallel", "xvfb-run",
    ]

    /// Programs, such as shells, that may start programs not named on the command line.
    private static let interpreters = shells.union([
        "make", "find", "perl", "Rscript", "ruby", "node", "julia",
    ])

    /// Finds the programs that `command` would start when run in the absolute `folder`.
    init(_ command: [String], in folder: String, searchPath: [String], home: String? = nil) {
        follow(command, in: folder, searchPath: searchPath)
        var pending = Self.wordsToRun(by: programs, command, in: folder)[...]
        while seen.count < Self.wordCountMax, var word = pending.popFirst() {
            if let home, word.hasPrefix("~/") { word = home + word.dropFirst() }
            if word == "activate",
                let own = searchPath.map({ "\($0)/activate" }).first(where: {
                    LocalPath($0).type == S_IFREG
                })
            {
                word = own
            }
            if let dead = Self.deadActivation(word, before: pending.first, in: folder) {
                deadActivation = deadActivation ?? dead
                activationWords += [word] + pending.prefix(pending.first == "run" ? 4 : 2)
                continue
            }
            if word.hasSuffix("/etc/profile.d/conda.sh") { activationWords.append(word) }
            // If a script activates an environment or adds it to PATH, assume that it runs the
            // environment's Python.
            let bin = word.hasSuffix("/bin/activate") ? String(word.dropLast(9)) : word
            let name = bin.hasSuffix("/bin") ? "\(bin)/python" : word
            let words = name == "uv" && pending.first == "run" ? [name, "run"] : [name]
            guard seen.insert(words.joined(separator: " ")).inserted else { continue }
            let inner = LocalCommand(only: words, in: folder, searchPath: searchPath)
            uv = uv ?? inner.uv
            mentioned += inner.programs
            if name != word { activated += inner.programs.prefix(1) }
            pending += Self.wordsToRun(by: inner.programs, [], in: folder)
            // A sourced script need not be executable.
            if inner.programs.isEmpty, word.hasSuffix(".sh"), !word.isAbsolutePath,
                !command.contains(word)
            {
                pending += Self.wordsToRun(by: ["/bin/sh"], ["sh", word], in: folder)
            }
        }
    }

    /// Whether the command may start programs that its arguments do not name.
    var isOpenEnded: Bool {
        (programs + mentioned).contains { Self.interpreters.contains(LocalPath($0).name ?? "") }
    }

    /// If `command` starts with a wrapper such as `mpirun`, returns the first argument that is a
    /// relative path to a program.
    static func wrappedProgram(of command: [String], in folder: String) -> String? {
        guard wrappers.contains(command.first.flatMap { LocalPath($0).name } ?? "")
        else { return nil }
        return command.dropFirst().first {
            !$0.isAbsolutePath && find($0, in: folder, searchPath: ["."]) != nil
        }
    }

    private static func deadActivation(_ word: String, before next: String?, in folder: String)
        -> String?
    {
        if word.hasSuffix("/bin/activate") {
            let top = LocalPath(word, in: folder).parent.parent.path
            return PythonEnvironment(at: top)?.isCondaRoot == true ? "conda's activate" : nil
        }
        guard let name = LocalPath(word).name, ProjectRunner.tools.contains(name), let next,
            ["run", "activate"].contains(next)
        else { return nil }
        return "\(name) \(next)"
    }

    private init(only command: [String], in folder: String, searchPath: [String]) {
        follow(command, in: folder, searchPath: searchPath)
    }

    private mutating func follow(_ command: [String], in folder: String, searchPath: [String]) {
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

    /// The words that `programs` may run as commands, taken from the arguments, scripts and
    /// Makefile.
    private static func wordsToRun(by programs: [String], _ command: [String], in folder: String)
        -> [String]
    {
        let names = Set(programs.compactMap { LocalPath($0).name })
        let (isShell, isMake) = (!names.isDisjoint(with: shells), names.contains("make"))
        // Skip a version manager's shim: that script only forwards its arguments.
        guard isShell || isMake || !names.isDisjoint(with: wrappers),
            !programs.contains(where: { LocalPath($0).parent.name == "shims" })
        else { return [] }
        var files = isMake ? ["GNUmakefile", "makefile", "Makefile"] : []
        if isShell {
            files += programs.filter { $0.lies(in: folder) }
            files += command.dropFirst().filter { $0.hasSuffix(".sh") || $0 == command.last }
        }
        let scripts = files.compactMap {
            LocalPath($0, in: folder).content(sizeBytesMax: scriptSizeBytesMax)
        }.filter { !$0.contains(0) }
        let lines = (command.dropFirst().map { Array($0.utf8) } + scripts)
            .flatMap { $0.split(separator: UInt8(ascii: "\n")) }
        return lines.filter { $0.first { $0 > UInt8(ascii: " ") } != UInt8(ascii: "#") }
            .map {
                $0.replacing("${HOME}".utf8, with: "~".utf8).replacing("$HOME".utf8, with: "~".utf8)
            }
            .flatMap { $0.split(whereSeparator: " \t\r\"'`;|&<>(){}=:@$,".utf8.contains) }
            .map { String(decoding: $0.drop { $0 == UInt8(ascii: "-") }, as: UTF8.self) }
    }

    /// The absolute path of the program that a shell would start for a word.
    package static func find(_ word: String, in folder: String, searchPath: [String]) -> String? {
        let candidates =
            word.utf8.contains(UInt8(ascii: "/")) ? [word] : searchPath.map { "\($0)/\(word)" }
        return candidates.lazy.map { LocalPath($0, in: folder) }.first {
            $0.type == S_IFREG && access($0.path, X_OK) == 0
        }?.path
    }

    /// Whether a program's name is that of a Python, such as `python3.12`.
    static func isPython(_ program: String) -> Bool {
        let name = LocalPath(program).name ?? ""
        let version = name.drop(while: \.isLetter)
        return ["python", "pypy"].contains(name.dropLast(version.count))
            && version.allSatisfy { $0.isNumber || $0 == "." }
    }
}
