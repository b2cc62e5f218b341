import Glibc

/// The user's Git, for questions that only read.
struct GitProgram: Sendable {
    /// Why Git gave no answer, in its own words if it had any.
    struct Failure: Error {
        let cause: String
    }

    private let path: String
    private var environment: [String: String]

    /// The longest answer: some 130 bytes for each entry of the largest tree.
    private static let outputSizeBytesMax = 256 << 20

    /// The variables that describe one repository, and that Git itself drops for a submodule.
    private static let repositoryVariables = [
        "GIT_DIR", "GIT_WORK_TREE", "GIT_IMPLICIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE",
        "GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES", "GIT_PREFIX", "GIT_CONFIG",
    ]

    /// Finds Git in the absolute folders of `PATH`; `nil` if it is not installed.
    init?(environment: [String: String]) {
        let folders = (environment["PATH"] ?? "/usr/bin:/bin").split(separator: ":")
        let found = folders.filter { $0.first == "/" }.map { "\($0)/git" }.first {
            OpenFile.workingDirectory.status(of: FileName($0), follows: true)?.kind == .file
                && access($0, X_OK) == 0
        }
        guard let found else { return nil }
        path = found
        // A task may have written a nested repository, so its settings must start no program: neither
        // a transport, as a partial clone does, nor the file system monitor.
        self.environment = environment.merging(["GIT_ALLOW_PROTOCOL": ""]) { $1 }
    }

    /// The same Git, which finds a repository by its folder alone.
    var withoutRepositoryVariables: GitProgram {
        var copy = self
        for name in Self.repositoryVariables { copy.environment[name] = nil }
        return copy
    }

    /// Runs a command in a folder, and returns its output if its exit code is one of `codes`.
    func output(
        of command: [String], in folder: [UInt8], codes: [Int32] = [0]
    ) throws(Failure) -> [UInt8] {
        let words =
            [FileName(path), FileName("-C"), FileName(folder)]
            + (["-c", "core.fsmonitor="] + command).map { FileName($0) }
        var (output, errors): ([Int32], [Int32]) = ([-1, -1], [-1, -1])
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        let isOpen =
            socketpair(AF_UNIX, type, 0, &output) == 0 && socketpair(AF_UNIX, type, 0, &errors) == 0
        var process: pid_t = 0
        let problem = isOpen ? spawn(words, output: output[1], errors: errors[1], &process) : errno
        for end in [output[1], errors[1]] { close(end) }
        let texts = problem == 0 ? Self.read([output[0], errors[0]]) : nil
        for end in [output[0], errors[0]] { close(end) }
        guard problem == 0 else { throw Failure(cause: String(cString: strerror(problem))) }
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        guard let texts else {
            throw Failure(cause: "its answer exceeds \(Self.outputSizeBytesMax >> 20) MiB")
        }
        if status & 0x7F == 0, codes.contains(status >> 8) { return texts[0] }
        let lines = texts[1].split(separator: .newline)
        let line = lines.first { $0.starts(with: "fatal:".utf8) } ?? lines.last
        throw Failure(
            cause: line.map { String(decoding: $0.prefix(1_000), as: UTF8.self) } ?? "no message")
    }

    private func spawn(
        _ words: [FileName], output: Int32, errors: Int32, _ process: inout pid_t
    ) -> Int32 {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        let arguments = words.map { strdup($0.text) }
        let variables = environment.map { strdup("\($0.key)=\($0.value)") }
        defer {
            posix_spawn_file_actions_destroy(&actions)
            for text in arguments + variables { free(text) }
        }
        posix_spawn_file_actions_adddup2(&actions, output, 1)
        posix_spawn_file_actions_adddup2(&actions, errors, 2)
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        return posix_spawn(&process, path, &actions, nil, arguments + [nil], variables + [nil])
    }

    /// Reads all descriptors to their ends; `nil` if one gives too much.
    private static func read(_ descriptors: [Int32]) -> [[UInt8]]? {
        var waits = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        var texts = descriptors.map { _ in [UInt8]() }
        var block = [UInt8](repeating: 0, count: 64 << 10)
        while waits.contains(where: { $0.fd >= 0 }) {
            guard poll(&waits, nfds_t(descriptors.count), -1) > 0 else { continue }
            for index in waits.indices where waits[index].revents != 0 {
                let count = block.withUnsafeMutableBytes {
                    Glibc.read(descriptors[index], $0.baseAddress, $0.count)
                }
                if count == 0 || (count < 0 && errno != EINTR) { waits[index].fd = -1 }
                texts[index] += block[..<max(count, 0)]
                guard texts[index].count <= outputSizeBytesMax else { return nil }
            }
        }
        return texts
    }
}
