import ArgumentParser
import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import NIOCore
import NIOHTTP1

/// `client exec`: runs another program in a running task's container.
struct ExecCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "exec", abstract: "Run a command in a running task's container.",
        usage: "client exec [<options>] <id> <command> …",
        discussion: """
            The command runs as the task's user and shares the task's files, network and limits. \
            The command and its child processes are stopped when this client exits, the task \
            finishes, or the daemon on the task's node stops. Options must come before the task \
            ID. A name that could mean several tasks is refused. In a task with --nodes, the \
            command runs in rank 0 unless --rank names another.

            Example:
              client exec -it 3f9a sh
            """)

    @OptionGroup var common: CommonOptions
    @Flag(name: [.customShort("i"), .long], help: "Attach standard input.")
    var stdin = false
    @Flag(
        name: [.customShort("t"), .long],
        help: "Allocate a terminal. Use with -i for an interactive session.")
    var tty = false
    @Option(
        name: [.customShort("u"), .long],
        help: ArgumentHelp(
            "User and group, by name or ID, from the task's root file system (default: "
                + "the task's user).", valueName: "user[:group]"))
    var user: String?
    @Option(
        name: [.customShort("e"), .long],
        help: ArgumentHelp(
            "Set an environment variable. KEY alone copies its local value. Repeatable.",
            valueName: "key[=value]"))
    var env: [String] = []
    @Option(
        name: [.customShort("w"), .long],
        help: ArgumentHelp("Working directory (default: the task's).", valueName: "path"))
    var workdir: String?
    @OptionGroup var rank: RankOption
    @Argument(
        parsing: .captureForPassthrough,
        help: ArgumentHelp(
            "Task ID or name, then the program and its arguments.", valueName: "id-and-command"))
    var words: [String] = []

    func run() async throws {
        if let first = words.first, ["-h", "--help"].contains(first) {
            throw CleanExit.helpRequest(self)
        }
        try await reporting(code: 125) {
            let connection = try await Connection(common.node).pinned()
            let terminal = tty ? try Terminal(isRead: stdin, command: "exec") : nil
            let (task, request) = try request(terminal)
            terminal?.restoreAtSignals()
            defer { terminal?.restore() }
            let path = try await connection.pathOfOnlyTask(task)
            if rank.number != nil {
                try rank.check(try await connection.ask(.GET, path, as: TaskView.self))
            }
            let body = try await connection.stream(
                APIPaths.path("\(path)/exec", rank: rank.number), method: .POST, request,
                accept: APIPaths.frames)
            let end = try await follow(body, connection, terminal)
            terminal?.restore()
            if let failure = end.failure { Output.error("client: \(failure)") }
            let hint = ShellHint.text(
                for: request.command, exitCode: end.exitCode, reason: end.failure ?? "",
                invocation: "client exec \(RunLine.quoted(task))")
            if let hint { Output.error(hint) }
            throw ExitCode(end.exitCode ?? 125)
        }
    }

    /// Passes on input and output until the program has ended.
    private func follow(
        _ body: HTTPClientResponse.Body, _ connection: Connection, _ terminal: Terminal?
    ) async throws -> ExecSessionFrame {
        var lines = FrameLines<ExecSessionFrame>()
        let link = InputForwarder(connection: connection, sendsInput: stdin, terminal: terminal)
        defer { link.end() }
        do {
            for try await chunk in body {
                for frame in try lines.take(chunk.readableBytesView) {
                    if let call = frame.call {
                        link.begin(.call(call, inputAt: frame.inputAt ?? 0))
                        if stdin { terminal?.makeRaw() }
                    }
                    if let data = frame.data { try show(data, of: frame.stream) }
                    if frame.exitCode != nil { return frame }
                }
            }
        } catch let error where Unreachable.isBreak(error) {
            throw Unreachable(node: connection.name, error)
        }
        throw ClientFailure(
            "lost the connection to the node at \(connection.name), which stops the " + "command",
            code: 125)
    }

    private func show(_ data: Data, of stream: String?) throws {
        do {
            try Output.deliver(data, to: stream == "stderr" ? 2 : 1)
        } catch {
            throw error.ending(errorCode: 125)
        }
    }

    private func request(_ terminal: Terminal?) throws -> (task: String, ExecRequest) {
        if let first = words.first, first.hasPrefix("-"), first != "--" {
            throw ClientFailure("exec: \(UnknownOption(words, of: Self.self).message)", code: 125)
        }
        let words = RunCommand.withoutSeparator(words)
        guard let task = words.first, words.count > 1 else {
            throw ClientFailure(
                "exec: specify a task and a command, such as: client exec ID ls -l", code: 125)
        }
        var request = ExecRequest(command: Array(words.dropFirst()))
        if terminal != nil {
            request.terminal = Terminal.sizeHere ?? TerminalView(rows: 24, columns: 80)
        }
        request.workdir = workdir
        request.user = user
        if stdin { request.stdin = true }
        do {
            // Of several settings of a name, the last one counts.
            let settings = try EnvironmentVariables.taken(
                from: (terminal == nil ? [] : ["TERM"]) + env)
            if !settings.isEmpty { request.environment = settings }
            _ = try request.program()
        } catch {
            let subject = error.field.map(RunCommand.option) ?? "the command"
            throw ClientFailure("exec: \(subject): \(error.cause)", code: 125)
        }
        return (task, request)
    }
}
