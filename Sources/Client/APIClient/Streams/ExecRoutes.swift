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
        _ request: ExecRequest, in task: String, rank: Int? = nil, _ terminal: Terminal?
    ) async throws {
        terminal?.restoreAtSignals()
        defer { terminal?.restore() }
        let id = try await onlyTask(task)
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

    /// Runs a program in a task, waits for it to exit, and discards its output.
    package func exec(quietly command: [String], in id: String) async throws {
        let (path, request) = ("\(APIPaths.task(id))/exec", ExecRequest(command: command))
        for try await _ in try await stream(path, method: .POST, request, accept: APIPaths.frames) {
        }
    }
}
