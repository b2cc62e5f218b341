import CShims
import Foundation
import Glibc
import Model
import TestSupport
import Testing

@testable import Runner

extension ContainerRunner {
    func execSession(_ id: ContainerID, _ key: ExecSessionKey, _ command: ExecSessionCommand) async
        -> ExecSessionReply
    {
        await awaitCallback { done in execSession(id, key, command) { done($0) } }
            ?? .refused(.gone, "the test was canceled")
    }
}

extension RunnerBench {
    struct Output {
        var bytes: [UInt8] = []
        var output = ""
        var errors = ""
        var next: UInt64 = 0
        var end = ExecSessionEnd.exited(-1)
    }

    var execSessionsDirectory: String { "\(runner.configuration.runDirectory)/calls" }

    func newKey() -> ExecSessionKey {
        ExecSessionKey(caller: .none, number: UInt64.random(in: 0...UInt64.max))
    }

    func open(_ id: ContainerID, _ target: ExecSessionTarget) async throws -> ExecSessionKey {
        let key = newKey()
        let answer = await runner.execSession(id, key, .open(target))
        guard case .opened = answer else { throw NeverHappened(description: "\(answer)") }
        return key
    }

    func exec(_ id: ContainerID, _ program: ExecProgram) async throws -> Output {
        let key = try await open(id, .program(program))
        let result = try await output(of: id, key)
        _ = await runner.execSession(id, key, .close)
        return result
    }

    func output(
        of id: ContainerID, _ key: ExecSessionKey, from place: UInt64 = 0
    ) async throws -> Output {
        var whole = Output()
        var (output, errors): ([UInt8], [UInt8]) = ([], [])
        whole.next = place
        while true {
            let command = ExecSessionCommand.read(from: whole.next, waitAtMost: .seconds(10))
            let answer = await runner.execSession(id, key, command)
            guard case .output(let runs, let next, let end) = answer else {
                throw NeverHappened(description: "\(answer)")
            }
            for run in runs {
                whole.bytes += run.bytes
                if run.stream == .stderr { errors += run.bytes } else { output += run.bytes }
            }
            whole.next = next
            if let end {
                whole.end = end
                whole.output = String(decoding: output, as: UTF8.self)
                whole.errors = String(decoding: errors, as: UTF8.self)
                return whole
            }
        }
    }

    /// Reads an exec session's output until `isEnough` accepts it.
    func listen(
        _ id: ContainerID, _ key: ExecSessionKey, from place: UInt64 = 0,
        until isEnough: (String) -> Bool
    ) async throws -> (text: String, next: UInt64) {
        var (text, next) = ("", place)
        for _ in 0..<1_000 where !isEnough(text) {
            let command = ExecSessionCommand.read(from: next, waitAtMost: .seconds(10))
            let answer = await runner.execSession(id, key, command)
            guard case .output(let runs, let after, nil) = answer else {
                throw NeverHappened(description: "\(answer) after \(text)")
            }
            text += runs.map { String(decoding: $0.bytes, as: UTF8.self) }.joined()
            next = after
        }
        guard isEnough(text) else { throw NeverHappened(description: "heard \(text)") }
        return (text, next)
    }

    /// Sends all bytes to the session's input, then end-of-file.
    func send(_ bytes: [UInt8], to id: ContainerID, _ key: ExecSessionKey) async throws {
        var place = 0
        repeat {
            let part = Array(bytes[place...].prefix(ExecSessionCommand.chunkSizeBytesMax))
            let isEnd = place + part.count == bytes.count
            let answer = await runner.execSession(
                id, key, .write(part, at: UInt64(place), isEnd: isEnd))
            guard case .taken(let taken) = answer else {
                throw NeverHappened(description: "\(answer)")
            }
            place = Int(taken)
        } while place < bytes.count
        // Send end-of-file again, in case it was not accepted with the last bytes.
        _ = await runner.execSession(id, key, .write([], at: UInt64(place), isEnd: true))
    }

    /// The size of the terminal that is a process's standard input.
    func terminalSize(of process: pid_t) -> TerminalSize? {
        let descriptor = Glibc.open("/proc/\(process)/fd/0", O_RDONLY | O_NOCTTY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var size = winsize()
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0 else { return nil }
        return TerminalSize(rows: size.ws_row, columns: size.ws_col)
    }
}
