import Foundation
import Glibc

/// A program that is talked to in lines; it keeps the terminal, at which `ssh` asks its questions.
final class ChildProcess {
    private let name: String
    private var id: pid_t = 0
    private let input: Descriptor
    private let output: Descriptor
    private var errors: Descriptor?
    private var unread: [UInt8] = []
    private var errorBytes: [UInt8] = []

    /// Longer than any step of an agent that has a bound of its own.
    static let silenceMax: Duration = .seconds(600)
    private static let lineSizeBytesMax = 16 << 20
    private static let errorSizeBytesMax = 8 << 10
    private static let errorLinesShown = 2

    init(_ words: [String]) throws {
        let pipes = try (0..<3).map { _ in try Descriptor.pipe() }
        (name, input, output, errors) = (
            words[0], pipes[0].writer, pipes[1].reader, pipes[2].reader
        )
        var (actions, attributes) = (posix_spawn_file_actions_t(), posix_spawnattr_t())
        posix_spawn_file_actions_init(&actions)
        posix_spawnattr_init(&attributes)
        let arguments = words.map { strdup($0) }
        let variables = ProcessInfo.processInfo.environment.map { strdup("\($0.key)=\($0.value)") }
        defer {
            posix_spawn_file_actions_destroy(&actions)
            posix_spawnattr_destroy(&attributes)
            for text in arguments + variables { free(text) }
            withExtendedLifetime(pipes) {}
        }
        for (number, end) in [pipes[0].reader, pipes[1].writer, pipes[2].writer].enumerated() {
            posix_spawn_file_actions_adddup2(&actions, end.number, Int32(number))
        }
        // Worker threads block signals; the mask of new attributes is empty.
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
        let code = posix_spawnp(
            &id, name, &actions, &attributes, arguments + [nil], variables + [nil])
        guard code == 0 else { throw ClientFailure(errno: code, to: "run \(name)") }
        _ = fcntl(input.number, F_SETFL, O_NONBLOCK)
    }

    deinit {
        guard id > 0 else { return }
        kill(id, SIGTERM)
        waitpid(id, nil, 0)
    }

    func send(_ line: String) throws { try send(bytes: Array("\(line)\n".utf8)) }

    func send(bytes: [UInt8]) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            try wait(for: input, within: Self.silenceMax)
            let count = rest.withUnsafeBytes { write(input.number, $0.baseAddress, $0.count) }
            guard count >= 0 || errno == EAGAIN || errno == EINTR else { throw failure() }
            rest = rest.dropFirst(max(count, 0))
        }
    }

    func line(within time: Duration = silenceMax) throws -> String {
        while true {
            if let end = unread.firstIndex(of: UInt8(ascii: "\n")) {
                defer { unread.removeFirst(end + 1) }
                return String(decoding: unread[..<end], as: UTF8.self)
            }
            try wait(for: output, within: time)
            guard unread.count < Self.lineSizeBytesMax, let part = output.read() else {
                throw failure()
            }
            unread += part
        }
    }

    /// Explains its end by its last words.
    private func failure() -> ClientFailure {
        let deadline = ContinuousClock.now + .seconds(1)
        while let errors, ContinuousClock.now < deadline,
            !Descriptor.ready(reading: [errors], until: deadline).isEmpty
        {
            readErrors()
        }
        let lines = String(decoding: errorBytes, as: UTF8.self).split(whereSeparator: \.isNewline)
        let words = lines.suffix(Self.errorLinesShown).joined(separator: " ")
        return ClientFailure(words.isEmpty ? "\(name) has ended without an answer" : words)
    }

    private func wait(for end: Descriptor, within time: Duration) throws {
        let deadline = ContinuousClock.now + time
        while ContinuousClock.now < deadline {
            let ready = Descriptor.ready(
                reading: [errors, end === output ? end : nil].compactMap { $0 },
                writing: end === input ? [end] : [], until: deadline)
            if let errors, ready.contains(errors.number) { readErrors() }
            if ready.contains(end.number) { return }
        }
        kill(id, SIGTERM)
        throw ClientFailure("no answer for \(time.components.seconds) s")
    }

    private func readErrors() {
        guard let part = errors?.read() else { return errors = nil }
        errorBytes = (errorBytes + part).suffix(Self.errorSizeBytesMax)
    }
}
