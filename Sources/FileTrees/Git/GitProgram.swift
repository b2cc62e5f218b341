/// Runs the user's Git for read-only queries.
struct GitProgram: Sendable {
    typealias Failure = SystemError

    private let path: String
    private var environment: [String: String]

    /// The environment variables that select a repository; Git itself unsets them for a submodule.
    private static let repositoryVariables = [
        "GIT_DIR", "GIT_WORK_TREE", "GIT_IMPLICIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE",
        "GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_PREFIX", "GIT_CONFIG",
    ]

    /// Finds Git in the absolute folders of `PATH`; `nil` if it is not installed.
    init?(environment: [String: String]) {
        let folders = (environment["PATH"] ?? "/usr/bin:/bin").split(separator: ":")
        let absolute = folders.filter { $0.first == "/" }.map(String.init)
        guard let found = Programs.locate("git", in: absolute) else { return nil }
        path = found
        // A task may have written a nested repository, so its config must not start programs:
        // neither a transport (as in a partial clone) nor the file system monitor.
        self.environment = environment.merging(["GIT_ALLOW_PROTOCOL": ""]) { $1 }
    }

    /// A copy without `repositoryVariables`, which finds a repository by folder alone.
    var withoutRepositoryVariables: GitProgram {
        var copy = self
        for name in Self.repositoryVariables { copy.environment[name] = nil }
        return copy
    }

    /// Runs a command in a folder, and returns its output if its exit code is one of `codes`.
    func output(
        of command: [String], in folder: [UInt8], codes: [Int32] = [0]
    ) throws(Failure) -> [UInt8] {
        var words = ([path, "-C", "-c", "core.fsmonitor="] + command).map { Array($0.utf8) }
        words.insert(folder, at: 2)
        let git = try ProgramResult(of: Invocation(bytes: words, environment: environment))
        if codes.contains(git.code) { return git.output }
        throw Failure(
            git.errors.first { $0.hasPrefix("fatal:") } ?? git.errors.last ?? "no message")
    }
}
