import APIClient
import ArgumentParser
import Console
import ControlAPI
import Glibc
import Model
import Submission
import Workspace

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

            For a task of 'client run --sync', your edits are sent first, and while the command \
            runs. It starts in your current folder, with your exported variables. What the task has \
            changed comes back when the command ends. Ctrl-C interrupts the command, and a second \
            one kills it.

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
        let node = try await common.connection.pinned()
        let terminal = tty ? try Terminal(isRead: stdin, command: "exec") : nil
        let (task, given) = try request()
        var request = given
        let id = try await node.onlyTask(task, isRoutine: true)
        func exec() async throws -> Int32 {
            do {
                try await node.exec(
                    request.completed(hasTerminal: tty), in: task, resolvedAs: id,
                    rank: rank.number, terminal)
            } catch let exit as ClientExit {
                return exit.code
            }
            return 0
        }
        let fullID = TaskID(id) != nil ? id : (try? await node.task(id).id) ?? id
        guard let edits = EditSync(of: fullID, node) else {
            if isatty(2) != 0, let view = try? await node.task(id), view.state == .running {
                Output.notice(EditNotices.line(onUnsynced: view))
            }
            if !stdin { Output.notice(UnreadInput()?.line()) }
            throw ClientExit(try await exec())
        }
        // As for `run` in a project, `<FILE` needs no option.
        if !tty, UnreadInput.isFile { request.stdin = true }
        if request.stdin != true { Output.notice(UnreadInput()?.line()) }
        SyncedCommand(in: try await started(id, node))?.complete(&request).forEach(Output.notice)
        try await edits.send()
        let interrupt = tty && stdin ? nil : CommandInterrupt(for: &request, in: id, node)
        let code = try await edits.follow(during: exec)
        interrupt?.end()
        if code == 128 + SIGKILL {
            Output.notice(
                "the command was killed, perhaps since the task has stopped, moved or run out of memory; "
                    + "see: \(common.command("status", ShortID.of(id)))")
        }
        do {
            try await edits.fetch()
        } catch {
            Output.notice(
                "the task's files did not all come back: \(ClientFailure(error).message); the next 'client exec' or 'client cp' brings them"
            )
            throw ClientExit(code == 0 ? 125 : code)
        }
        throw ClientExit(code)
    }

    /// Waits while a task is queued or moves, so that `exec` may follow `run -d --sync` at once.
    private func started(_ id: String, _ node: Connection) async throws -> TaskView {
        var task = try await node.task(id)
        var toldKinds: Set<String> = []
        // A task counts as running while its node is away; without a quorum, it may still be reached.
        while task.state != .running || ![nil, "no_quorum"].contains(task.waiting?.kind),
            !task.isTerminal
        {
            if let wait = task.shownWait,
                toldKinds.insert(task.state == .running ? wait.kind : "").inserted
            {
                Output.notice("waiting for the task to start (\(wait.reason))")
            }
            try await Task.sleep(for: .milliseconds(200))
            task = try await node.task(id)
        }
        if task.isTerminal {
            let cause = task.reasonParts.cause
            let end = "\(task.state)\(cause.isEmpty ? "" : ": \(cause)")"
            throw ClientFailure(
                "task \(id) is not running (\(end)); to start it again, run: client retry \(id)",
                code: 125)
        }
        return task
    }

    private func request() throws -> (task: String, ExecRequest) {
        if let first = words.first, first.hasPrefix("-"), first != "--" {
            throw ClientFailure("exec: \(UnknownOption(words, of: Self.self).message)", code: 125)
        }
        let words = words.withoutSeparator
        guard let task = words.first, words.count > 1 else {
            throw ClientFailure(
                "exec: specify a task and a command, such as: client exec ID ls -l", code: 125)
        }
        var request = ExecRequest(command: Array(words.dropFirst()))
        (request.workdir, request.user, request.environment) = (workdir, user, env)
        if stdin { request.stdin = true }
        return (task, request)
    }
}
