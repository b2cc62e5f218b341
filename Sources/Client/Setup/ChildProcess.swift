import Console
import Glibc
import OperatingSystem

/// A child process with a line-based protocol; it keeps the terminal, so that `ssh` can prompt.
final class ChildProcess {
    private let name: String
    private let child: Child
    private let input: Descriptor
    private let output: Descriptor
    private var errors: Descriptor?
    private var unread: [UInt8] = []
    private var errorBytes: [UInt8] = []

    /// The I/O timeout; longer than any timeout in the remote agent (`daemon host agent`).
    static let silenceMax: Duration = .seconds(600)
    private static let lineSizeBytesMax = 16 << 20
    private static let errorSizeBytesMax = 8 << 10
    private static let errorLinesShown = 2

    init(_ program: Invocation) throws {
        var program = program
        name = program.name
        do throws(SystemError) {
            input = try program.pipe(\.input)
            output = try program.pipe(\.output)
            errors = try program.pipe(\.errors)
            child = try program.start()
        } catch {
            throw ClientFailure(errno: error.code, to: "run \(program.name)")
        }
        input.setNonBlocking()
    }

    deinit { child.stop(with: SIGTERM) }

    func send(_ line: String) throws { try send(bytes: Array("\(line)\n".utf8)) }

    func send(bytes: [UInt8]) throws {
        var rest = bytes[...]
        while !rest.isEmpty {
            guard isReady(input, until: .now + Self.silenceMax) else {
                throw abandon(after: Self.silenceMax)
            }
            let count = rest.withUnsafeBytes { write(input.number, $0.baseAddress, $0.count) }
            guard count >= 0 || errno == EAGAIN || errno == EINTR else { throw failure() }
            rest = rest.dropFirst(max(count, 0))
        }
    }

    func line() throws -> String {
        guard let line = try line(until: .now + Self.silenceMax) else {
            throw abandon(after: Self.silenceMax)
        }
        return line
    }

    /// Reads a line; `nil` on timeout.
    func line(until deadline: ContinuousClock.Instant) throws -> String? {
        while true {
            if let end = unread.firstIndex(of: UInt8(ascii: "\n")) {
                defer { unread.removeFirst(end + 1) }
                return String(decoding: unread[..<end], as: UTF8.self)
            }
            guard isReady(output, until: deadline) else { return nil }
            guard unread.count < Self.lineSizeBytesMax, let part = output.read() else {
                throw failure()
            }
            unread += part
        }
    }

    /// Terminates the process after a timeout.
    func abandon(after time: Duration, waitingFor subject: String? = nil) -> ClientFailure {
        kill(child.id, SIGTERM)
        let detail = subject.map { ", while waiting for \($0)" } ?? ""
        return ClientFailure("no answer for \(time.components.seconds) s\(detail)")
    }

    /// The tail of the child's standard error.
    var said: String { String(decoding: errorBytes, as: UTF8.self) }

    /// An error from the last lines of standard error.
    private func failure() -> ClientFailure {
        let deadline = ContinuousClock.now + .seconds(1)
        while .now < deadline, errors?.awaitInput(until: deadline) == true { readErrors() }
        let lines = said.split(whereSeparator: \.isNewline)
        let words = lines.suffix(Self.errorLinesShown).joined(separator: " ")
        return ClientFailure(words.isEmpty ? "\(name) has ended without an answer" : words)
    }

    private func isReady(_ end: Descriptor, until deadline: ContinuousClock.Instant) -> Bool {
        while ContinuousClock.now < deadline {
            let ready = Descriptor.ready(
                reading: [errors, end === output ? end : nil],
                writing: end === input ? [end] : [], until: deadline)
            if let errors, ready.contains(errors.number) { readErrors() }
            if ready.contains(end.number) { return true }
        }
        return false
    }

    private func readErrors() {
        guard let part = errors?.read() else { return errors = nil }
        errorBytes = (errorBytes + part).suffix(Self.errorSizeBytesMax)
    }
}
