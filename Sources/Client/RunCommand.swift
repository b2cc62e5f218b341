import ArgumentParser
import ControlAPI
import Foundation
import Glibc
import Model
import NIOHTTP1

/// `client run`: submits a task, and unless told otherwise stays with it to its end.
struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a command as a task on any node of the cluster.",
        discussion: """
            Submits the task, streams its output and exits with its exit code. Options must come \
            before the command: 'run ls -l', 'run ls -- -l' and 'run -- ls -l' are the same task. \
            The command runs without a shell.

            Ctrl-C sends SIGINT to the task. A second Ctrl-C within one second cancels the task, \
            and a third exits the client. SIGTERM and SIGHUP are forwarded too; they cancel a \
            task that has not started yet or that --restart would run again. Losing the \
            connection to the node never stops a task.

            Examples:
              client run echo hello
              client run -d --name build --cpus 2 --memory 1G make -j2
              client run -it --image alpine sh
            """)

    @OptionGroup var common: CommonOptions
    @Flag(name: [.customShort("d"), .long], help: "Print the task ID and exit without waiting.")
    var detach = false
    @Flag(
        name: [.customShort("i"), .long],
        help: "It reads what comes in here, wherever it runs; once, so that it never runs again.")
    var stdin = false
    @Flag(name: [.customShort("t"), .long], help: "It has a terminal; with -i this one.")
    var tty = false
    @Option(help: "What people call it; others may have the same name.")
    var name: String?
    @Option(
        name: [.customShort("l"), .long], help: "KEY=VALUE by which to find it; may be repeated.")
    var label: [String] = []
    @OptionGroup var resources: ResourceArguments
    @OptionGroup var environment: EnvironmentArguments
    @Option(name: [.customShort("w"), .long], help: "Where the program starts.")
    var workdir: String?
    @Option(help: "A directory on the nodes, below their --allow-volume, as root file system.")
    var rootfs: String?
    @Option(help: "Image to run in: NAME, NAME:TAG or NAME@DIGEST; see: client image.")
    var image: String?
    @Option(
        help: ArgumentHelp(
            "When to pull --image from its registry (default: missing).", valueName: "policy"))
    var pull: PullPolicy?
    @Option(name: [.customShort("v"), .long], help: "HOST:CONTAINER[:ro].")
    var volume: [String] = []
    @Option(
        help: """
            never, on-node-loss (default), on-failure[:N] (N restarts at most) or always, until it \
            is canceled; all but 'never' run it again when its node is lost.
            """)
    var restart: String?
    @Option(help: "How many attempts it has at most, whatever ends them.")
    var maxAttempts: UInt32?
    @Option(
        help: """
            When its node is cut off: rerun (default; it is ended there and runs elsewhere) or \
            wait (it goes on there, and runs nowhere else until that node is back or forgotten).
            """)
    var onPartition: String?
    @Option(
        help: """
            How long it and its end are known once it has ended, such as 30m or 7d (default: 1h, or \
            what 'daemon start --retain' says).
            """)
    var retain: String?
    @Option(help: "How long an attempt may run, such as 30s or 1h30m; then it has failed.")
    var timeout: String?
    @Option(help: "How long it may take to end after SIGTERM (default: 10s).")
    var grace: String?
    @Option(help: "A label KEY=VALUE that the node must carry.")
    var constraint: [String] = []
    @OptionGroup(title: "Container") var container: ContainerArguments
    @Option(
        help: ArgumentHelp(
            "Number of nodes that must store the task on disk before the submission "
                + "succeeds: 1 or more, or majority (default: 2).", valueName: "count"))
    var ack: String?

    @Argument(
        parsing: .captureForPassthrough,
        help: "Program and arguments. Optional if --image has a default command.")
    var command: [String] = []

    func run() async throws {
        // What follows no known option counts as the command, a wish for help too.
        if let first = command.first, ["-h", "--help"].contains(first) {
            throw CleanExit.helpRequest(self)
        }
        try await reporting(code: 125) {
            let connection = try Connection(common.node)
            let spec = try spec()
            let terminal = try terminal()
            // Before signals are caught: Ctrl-C ends the client, and with it the pull.
            if let image {
                try await ImagePull(connection: connection).prepare(image, pull ?? .missing)
            }
            let id = newID()
            let request = SubmitRequest(id: id, spec: spec, ack: ack)
            let runsAgain = ![nil, "never", "on-node-loss"].contains(spec.restart)
            let interrupts =
                detach ? nil : Interrupts(task: id, runsAgain: runsAgain, terminal: terminal)
            let reply = try await Submission(connection: connection, request: request).submit()
            if let notice = reply.notice { Output.error("client: \(notice)") }
            guard let interrupts else { return Output.line(reply.task.id) }
            interrupts.attach(to: connection)
            let typing = try beginTyping(to: id, connection, terminal)
            defer { terminal?.restore() }
            let ending: Attachment.Ending
            do {
                ending = try await Attachment(connection: connection, task: id).follow()
            } catch {
                // Who reads the output may have been ended by the same signal.
                let isHungUp = interrupts.heedTerminal()
                await interrupts.settle()
                guard isHungUp else { throw error }
                throw ClientFailure(
                    "the terminal was closed, and the task told to end: client status \(id)",
                    code: 128 + SIGHUP)
            }
            terminal?.restore()
            interrupts.stop()
            typing?.end()
            if let loss = typing?.loss { throw ClientFailure(loss, code: 125) }
            if let gap = ending.gap { Output.error("client: \(gap)") }
            guard let task = ending.task else { return }
            throw ExitCode(ending.code(of: task))
        }
    }

    /// The terminal at which the user sits, if the task is to have it.
    private func terminal() throws -> Terminal? {
        guard !(stdin && detach) else {
            throw ClientFailure(
                "run: --stdin needs somebody who stays; take it without --detach", code: 125)
        }
        return tty && !detach ? try Terminal(isRead: stdin, command: "run") : nil
    }

    private func beginTyping(
        to id: String, _ connection: Connection, _ terminal: Terminal?
    ) throws -> InputLink? {
        guard !detach, stdin || tty else { return nil }
        let link = InputLink(connection: connection, sendsInput: stdin, terminal: terminal)
        link.begin(.task(id))
        if stdin { terminal?.makeRaw() }
        return link
    }

    private func newID() -> String {
        var generator = SystemRandomNumberGenerator()
        let now = WallTime(milliseconds: Int64(Date().timeIntervalSince1970 * 1_000))
        return TaskID(at: now, using: &generator).description
    }

    /// The command without the `--` that only told where options end.
    static func withoutSeparator(_ words: [String]) -> [String] {
        guard let position = words.prefix(2).firstIndex(of: "--") else { return words }
        return Array(words[..<position] + words[(position + 1)...])
    }

    func spec() throws -> SpecView {
        // The parser takes what it does not know for the command.
        if let first = command.first, first.hasPrefix("-"), first != "--" {
            throw ClientFailure(
                "run: there is no option \(first); for a program of that name write: client run -- "
                    + "\(first)", code: 125)
        }
        var spec = SpecView(command: RunCommand.withoutSeparator(command))
        guard !spec.command.isEmpty || image != nil else {
            throw ClientFailure("run: give a command, such as: client run ls -l", code: 125)
        }
        guard pull == nil || image != nil else {
            throw ClientFailure("run: --pull needs an image; add --image NAME", code: 125)
        }
        spec.name = name
        spec.labels = label
        try resources.read(into: &spec)
        spec.environment = try environment.variables()
        spec.workdir = workdir
        spec.rootfs = rootfs
        spec.image = image
        spec.volumes = volume
        spec.restart = restart
        spec.maxAttempts = maxAttempts
        spec.onPartition = onPartition
        spec.retainSeconds = try Self.reading("--retain", retain, Quantities.seconds)
        spec.timeoutSeconds = try Self.reading("--timeout", timeout, Quantities.seconds)
        spec.graceSeconds = try Self.reading("--grace", grace, Quantities.seconds)
        spec.constraints = constraint
        if stdin { spec.stdin = true }
        if tty { spec.terminal = Terminal.sizeHere ?? TerminalView(rows: 24, columns: 80) }
        try container.read(into: &spec)
        // Checked here as well as by the node: the error comes sooner, and without a network.
        _ = try Self.reading("--ack", ack, Quantities.ack)
        do {
            _ = try spec.spec()
        } catch {
            let subject = error.field.map(RunCommand.option) ?? "the task"
            throw ClientFailure("run: \(subject): \(error.cause)", code: 125)
        }
        return spec
    }

    /// Reads an option's value, when there is one; an error names the option.
    static func reading<Given, Value>(
        _ option: String, _ given: Given?, _ read: (Given) throws(InvalidInput) -> Value
    ) throws -> Value? {
        guard let given else { return nil }
        do {
            return try read(given)
        } catch {
            throw ClientFailure("run: \(option): \(error.cause)", code: 125)
        }
    }

    /// The option with which people set a field of a submission.
    static func option(of field: String) -> String {
        switch field {
        case "command": "the command"
        case "environment": "--env"
        case "volumes": "--volume"
        case "constraints": "--constraint"
        case "labels": "--label"
        case "ulimits": "--ulimit"
        default:
            "--" + field.replacing("_seconds", with: "").replacing("_", with: "-")
        }
    }
}

/// A submission that is repeated until a node has answered; the ID makes repetition harmless.
struct Submission {
    let connection: Connection
    let request: SubmitRequest
    /// How long an answer may stay away once one was missed: a daemon that is started anew is back
    /// by then, and knows whether it has the task.
    var absenceMax = Attachment.absenceMax

    /// Submits, over restarts of the node.
    ///
    /// - Throws: What the node, or the way to it, has against the task. Where the cluster may have it
    ///   all the same, the message says how to find out: whoever submits it anew has it run twice.
    func submit() async throws -> SubmitReply {
        // When an answer was missed for the first time: since then the task may be taken in.
        var missed: ContinuousClock.Instant?
        do {
            return try await reporting(code: 125) { try await submit(&missed) }
        } catch let failure as ClientFailure where missed != nil {
            throw ClientFailure(
                "\(failure.message). If the cluster took the task, it runs: \(look)",
                code: failure.code)
        }
    }

    /// With what people find out what has become of the task.
    private var look: String { request.id.map { "client status \($0)" } ?? "client list" }

    private func submit(_ missed: inout ContinuousClock.Instant?) async throws -> SubmitReply {
        var isTold = false
        while true {
            do {
                return try await connection.ask(
                    .POST, APIPaths.tasks, request, as: SubmitReply.self)
            } catch let error where Connection.isAway(error) {
                // Where nobody has listened so far, nobody has the task.
                if missed == nil, (error as? Unreachable)?.isRefused == true { throw error }
                let first = missed ?? .now
                missed = first
                let absence = ContinuousClock.now - first
                guard absence < absenceMax else { throw error }
                if absence > Attachment.absenceSilent, !isTold {
                    isTold = true
                    Output.error(
                        "client: the node at \(connection.name) has not said whether it took the "
                            + "task; asking again; to look by hand: \(look)")
                }
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}
