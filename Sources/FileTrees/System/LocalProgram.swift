import Glibc

/// A program of the user's machine that was run to its end, without input.
package struct LocalProgram: Sendable {
    /// Why a program gave no answer, in its own words if it had any.
    package struct Failure: Error {
        /// The text for a message.
        package let cause: String
    }

    /// Its exit code; `nil` if a signal ended it.
    package let code: Int32?
    /// Its standard output.
    package let output: [UInt8]
    /// The lines of its standard error, shortened for messages.
    package let errors: [String]

    /// The longest answer: some 130 bytes for each entry of the largest tree.
    private static let outputSizeBytesMax = 256 << 20
    private static let lineSizeBytesMax = 1_000

    /// Runs the program whose path is the first word, with only these variables.
    package init(running words: [String], environment: [String: String]) throws(Failure) {
        try self.init(running: words.map { FileName($0) }, environment: environment)
    }

    init(running words: [FileName], environment: [String: String]) throws(Failure) {
        var (output, errors): ([Int32], [Int32]) = ([-1, -1], [-1, -1])
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        let isOpen =
            socketpair(AF_UNIX, type, 0, &output) == 0 && socketpair(AF_UNIX, type, 0, &errors) == 0
        var process: pid_t = 0
        let problem =
            isOpen
            ? Self.spawn(words, environment, output: output[1], errors: errors[1], &process) : errno
        for end in [output[1], errors[1]] { close(end) }
        let texts = problem == 0 ? Self.read([output[0], errors[0]]) : nil
        for end in [output[0], errors[0]] { close(end) }
        guard problem == 0 else { throw Failure(cause: String(cString: strerror(problem))) }
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        guard let texts else {
            throw Failure(cause: "its answer exceeds \(Self.outputSizeBytesMax >> 20) MiB")
        }
        code = status & 0x7F == 0 ? status >> 8 : nil
        self.output = texts[0]
        self.errors = texts[1].split(separator: .newline).map {
            String(decoding: $0.prefix(Self.lineSizeBytesMax), as: UTF8.self)
        }
    }

    private static func spawn(
        _ words: [FileName], _ environment: [String: String], output: Int32, errors: Int32,
        _ process: inout pid_t
    ) -> Int32 {
        var actions = posix_spawn_file_actions_t()
        var attributes = posix_spawnattr_t()
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        let arguments = words.map { strdup($0.text) }
        let variables = environment.map { strdup("\($0.key)=\($0.value)") }
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for text in arguments + variables { free(text) }
        }
        posix_spawn_file_actions_adddup2(&actions, output, 1)
        posix_spawn_file_actions_adddup2(&actions, errors, 2)
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        // Worker threads block signals, and Ctrl-C must end the program with the client.
        var blocked = sigset_t()
        sigemptyset(&blocked)
        posix_spawnattr_setsigmask(&attributes, &blocked)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
        return posix_spawn(
            &process, words[0].text, &actions, &attributes, arguments + [nil], variables + [nil])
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
