import AsyncHTTPClient
package import Console
package import ControlAPI
import Foundation
import NIOHTTP1

extension Connection {
    /// Runs a program inside the task that the user specified, attached to this process's standard
    /// input and output.
    ///
    /// The connection must be `pinned`.
    ///
    /// - Throws: `ClientExit` with the program's exit code.
    package func exec(
        _ request: ExecRequest, in task: String, resolvedAs known: String? = nil, rank: Int? = nil,
        _ terminal: Terminal?
    ) async throws {
        terminal?.restoreAtSignals()
        defer { terminal?.restore() }
        let id = if let known { known } else { try await onlyTask(task) }
        if rank != nil { try await self.task(id).check(rank: rank) }
        let link = InputForwarder(
            connection: self, sendsInput: request.stdin == true, terminal: terminal)
        defer { link.end() }
        let path = APIPaths.path("\(APIPaths.task(id))/exec", rank: rank)
        let end = try await readFrames(path, method: .POST, request) {
            (frames: [ExecSessionFrame]) in
            for frame in frames {
                if let execSession = frame.call {
                    link.begin(.execSession(execSession, inputAt: frame.inputAt ?? 0))
                    terminal?.makeRaw()
                }
                do {
                    try Output.deliver(frame.data ?? Data(), to: frame.stream == "stderr" ? 2 : 1)
                } catch let failure as WriteFailure {
                    throw failure.ending(errorCode: 125)
                }
            }
            return frames.first { $0.exitCode != nil }
        }
        guard let end, let code = end.exitCode else {
            throw ClientFailure(
                "lost the connection to the node at \(name), which stops the command", code: 125)
        }
        terminal?.restore()
        Output.notice(end.failure)
        if code == 127, end.failure != nil {
            let invocation = "client exec \(Shell.quoted(task))"
            Output.notice(ShellHint.text(for: request.command, invocation: invocation))
        }
        throw ClientExit(code)
    }

    /// Runs a program in a task on the bytes that `input` returns until it returns none; returns its output.
    ///
    /// The connection must be `pinned`.
    package func exec(_ command: [String], in id: String, input: @escaping @Sendable () -> [UInt8])
        async throws -> [UInt8]
    {
        var request = ExecRequest(command: command)
        (request.stdin, request.workdir) = (true, "/")
        let link = InputForwarder(connection: self, sendsInput: true, terminal: nil, from: input)
        var (output, errors) = ([UInt8](), [UInt8]())
        let result: Result<ExecSessionFrame?, any Error>
        do {
            result = .success(
                try await readFrames("\(APIPaths.task(id))/exec", method: .POST, request) {
                    (frames: [ExecSessionFrame]) in
                    for frame in frames {
                        if let session = frame.call {
                            link.begin(.execSession(session, inputAt: frame.inputAt ?? 0))
                        }
                        if frame.stream == "stderr" {
                            errors += frame.data ?? Data()
                        } else {
                            output += frame.data ?? Data()
                        }
                    }
                    return frames.first { $0.exitCode != nil }
                })
        } catch {
            result = .failure(error)
        }
        await link.finish()
        guard let end = try result.get() else { throw earlyEnd }
        guard end.exitCode == 0 else {
            let said = String(decoding: errors.suffix(200), as: UTF8.self).nonEmpty
            throw ClientFailure(
                end.failure ?? said
                    ?? "Magpie's program in the task exited with \(end.exitCode ?? 0)")
        }
        return output
    }

    /// Runs a program in a task, waits for it to exit, and discards its output.
    package func exec(quietly command: [String], in id: String) async throws {
        let (path, request) = ("\(APIPaths.task(id))/exec", ExecRequest(command: command))
        for try await _ in try await stream(path, method: .POST, request, accept: APIPaths.frames) {
        }
    }
}
