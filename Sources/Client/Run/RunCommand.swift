import ArgumentParser
import ControlAPI
import Foundation
import Glibc
import Model

/// `client run`: submits a task, and unless told otherwise stays with it to its end.
struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a command as a task on any node of the cluster.",
        discussion: """
            Submits the task, streams its output and exits with its exit code. Options must come \
            before the command: 'run ls -l', 'run ls -- -l' and 'run -- ls -l' are the same task. \
            The command runs without a shell.

            With --here, --upload or --download the task starts in /work, which holds the files \
            that were sent. A local program that is named by a relative path, such as ./job.sh, \
            is sent along without any option. Files come back when the task ends, also if it \
            failed; a local file that you changed meanwhile is kept. After --detach, get them \
            with 'client cp'. With --here and --publish or --tty, files that are saved also come \
            back while the task runs, and its next attempt starts with them.

            With --here, the Python or R environment that the command resolves into goes along, \
            and so do your locale and time zone. --with and --with-env send other installed \
            folders. They are sent once, and nothing is installed on the nodes.

            With --array or --each-line the command runs many times, as the members of one array. \
            Each member's output is printed whole when its chunk has ended. The exit code is 1 if \
            any member failed, and the first Ctrl-C cancels the array.

            With --nodes the command runs on several nodes at once, as the ranks of one task. Their \
            output comes in whole lines, and the exit code is that of the first rank that failed.

            Ctrl-C sends SIGINT to the task, or cancels it if it has not started. A second Ctrl-C \
            within one second cancels the task, and a third exits the client. \
            SIGTERM and SIGHUP are forwarded too; they cancel a \
            task that has not started yet or that --restart would run again. Losing the \
            connection to the node never stops a task.

            Examples:
              client run echo hello
              client run ./job.sh --fast
              client run --here make test
              client run --here --dry-run python train.py
              client run -d --here --checkpoint ckpt python train.py
              client run --upload data/ --download 'out/*.csv' ./train.py
              client run -d --name build --here --cpus 2 --memory 1G make -j2
              client run -d --at 22:00 ./backup.sh
              client run -it --image alpine sh
              client run --here -p 8888 jupyter lab
              client run --nodes 4 --gpus 2 --here torchrun train.py
              client run --nodes 3 --cpus 8 --launcher --here mpirun ./solver
              client run --array 1-1000 ./sim.sh
              find . -name '*.wav' | client run --here --each-line - ./encode {}
              client run --upload-from "$id" --download report.pdf ./report.py
            """)

    @OptionGroup var common: CommonOptions
    @Flag(name: [.customShort("d"), .long], help: "Print the task ID and exit without waiting.")
    var detach = false
    @Option(
        name: [.customShort("p"), .long],
        help: ArgumentHelp(
            "Forward a port on this machine's loopback address to the task, as 'client forward' "
                + "does. Repeatable.", valueName: "[local:]port"))
    var publish: [String] = []
    @Option(
        help: ArgumentHelp(
            "Write the task ID to this file as soon as the task is accepted.", valueName: "file"))
    var idFile: String?
    @Flag(help: "Print what would be sent, its size and the variables, and submit nothing.")
    var dryRun = false
    @Option(help: .pull)
    var pull: PullPolicy?
    @Option(help: .ack)
    var ack: String?
    @OptionGroup(title: "File options") var files: FileArguments
    @OptionGroup(title: "Array options") var array: ArrayArguments
    @OptionGroup(title: "Dependency options") var dependencies: DependencyArguments
    @OptionGroup(title: "Task options") var task: TaskArguments
    @OptionGroup(title: "Resource and scheduling options") var placement: PlacementArguments
    @OptionGroup(title: "Restart and timeout options") var lifetime: LifetimeArguments
    @OptionGroup(title: "Container options") var container: ContainerArguments

    @Argument(
        parsing: .captureForPassthrough,
        help: "Program and arguments. Optional if --image has a default command.")
    var command: [String] = []

    /// The ID for the task, if the caller has drawn one; it is no option.
    var chosenID: String?
    /// Whether it is a Slurm job, which has its own rules for variables; it is no option.
    var isJob = false

    func run() async throws {
        // What follows no known option counts as the command, a wish for help too.
        if command.first == "-h" { throw CleanExit.message(ShortHelp.run) }
        if command.first == "--help" { throw CleanExit.helpRequest(self) }
        try await reporting(code: 125) {
            guard !dryRun else { return try await describe() }
            let connection = try Connection(common.node)
            var spec = try spec()
            let terminal = try terminal()
            let idFile = try idFile.map(IDFile.init)
            let ports = try await PublishedPorts(
                publish, isDetached: detach, isArray: array.isGiven, connection)
            if ports != nil, JupyterServer.needsFlag(spec) {
                spec.command.append(JupyterServer.flag)
                Output.error(
                    "client: adding \(JupyterServer.flag), since the task runs as its container's root"
                )
            }
            // Before signals are caught: Ctrl-C ends the client, and with it the pull or the upload.
            var (id, submission) = try await prepare(spec, connection, linksFolder: true)
            if let notice = unreadInputNotice { Output.error("client: \(notice)") }
            let runsAgain = ![nil, "never", "on-node-loss"].contains(spec.restart)
            let interrupts =
                detach
                ? nil
                : SignalForwarder(
                    task: id, runsAgain: runsAgain, isArray: array.isGiven, terminal: terminal)
            let isDesk = Desk.isWanted(by: self, spec)
            let reply = try await isDesk ? submission.submitDesk() : submission.submit()
            idFile?.write(reply.task.id)
            if let notice = reply.notice { Output.error("client: \(notice)") }
            if let start = StartTime.notice(for: spec, now: .now) {
                Output.error("client: \(start)")
            }
            guard let interrupts else { return Output.line(reply.task.id) }
            interrupts.attach(to: connection)
            guard !array.isGiven else {
                return try await AttachedArray(reply.task, submission, interrupts, connection)
                    .run(isTagged: array.tag, keepsOrder: array.keepOrder)
            }
            let run = AttachedRun(
                connection: connection, task: reply.task, submission: submission,
                interrupts: interrupts, terminal: terminal,
                typing: try beginTyping(to: id, connection, terminal), isTagged: array.tag)
            guard let ports else { return try await run.run() }
            try await ports.forward(to: reply.task, during: run.run)
        }
    }

    /// Finds the parents, reads the entries, pulls the image and uploads the files.
    func prepare(_ given: SpecView, _ connection: Connection, linksFolder: Bool = false)
        async throws
        -> (id: String, submission: FileSubmission)
    {
        var spec = given
        if let named = spec.dependencies {
            spec.dependencies = try await DependencyArguments.resolve(
                named, isJob: isJob, connection)
        }
        // First: the program that writes the entries may also write the files.
        let entries = try array.readEntries(into: &spec)
        try Self.check(spec)
        if let hint = array.hint(for: spec, isJob: isJob) { Output.error("client: \(hint)") }
        if let hint = JobScript.hint(for: spec.command) { Output.error("client: \(hint)") }
        try await connection.open()
        let api = BlobAPI(connection: connection)
        let plan = try await RunPlan(
            spec, files, choosesVariables: !isJob, refusal: api.softwareRefusal)
        for notice in plan.notices { Output.error("client: \(notice)") }
        if let image = task.image {
            try await ImagePull(connection: connection).prepare(image, pull ?? .missing)
        }
        // Before any file is read: files that change after the ID's time are not overwritten.
        let id = chosenID ?? Self.newID()
        var submission = FileSubmission(
            SubmitRequest(id: id, spec: plan.spec, ack: ack), plan.uploads, files, entries: entries,
            to: api)
        submission.leftBehind = plan.leftBehind
        if linksFolder {
            submission.linkFolder(logicalPath: ProcessInfo.processInfo.environment["PWD"])
        }
        try await submission.upload(caches: UploadCacheFolder())
        return (id, submission)
    }

    /// Prints what the run would take from this machine; asks no node.
    private func describe() async throws {
        let spec = try spec()
        let plan = try await RunPlan(spec, files)
        for notice in plan.notices { Output.error("client: \(notice)") }
        for line in try plan.lines(own: spec.environment ?? []) { Output.line(line) }
    }

    /// Says that a file on standard input does not reach the task; a loop that reads it is past its start.
    private var unreadInputNotice: String? {
        var status = stat()
        guard !task.stdin, fstat(STDIN_FILENO, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            status.st_size > 0, lseek(STDIN_FILENO, 0, SEEK_CUR) == 0
        else { return nil }
        var list = stat()
        if let path = array.eachLine, stat(path, &list) == 0,
            (list.st_dev, list.st_ino) == (status.st_dev, status.st_ino)
        {
            return nil
        }
        return "the file on standard input does not reach the task; "
            + (detach || array.isGiven
                ? "-i is only for one attached task, so send it with --upload"
                : "to send it, add -i")
    }

    /// The terminal at which the user sits, if the task is to have it.
    private func terminal() throws -> Terminal? {
        guard !(task.stdin && detach) else {
            throw ClientFailure(run: "--stdin cannot be combined with --detach; omit one of them")
        }
        return task.tty && !detach ? try Terminal(isRead: task.stdin, command: "run") : nil
    }

    private func beginTyping(
        to id: String, _ connection: Connection, _ terminal: Terminal?
    ) throws -> InputForwarder? {
        guard !detach, task.stdin || task.tty else { return nil }
        let link = InputForwarder(
            connection: connection, sendsInput: task.stdin, terminal: terminal)
        if task.stdin { terminal?.makeRaw(keepsInterrupt: true) }
        link.begin(.task(id))
        return link
    }

    /// An ID for a task that is submitted now.
    static func newID() -> String {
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
            let option = UnknownOption(command, of: Self.self)
            let usual =
                "; see: client run --help; to run a program with that name, use: client run -- "
                + RunLine.quoted(first)
            throw ClientFailure(run: "\(option.message)\(option.advice == nil ? usual : "")")
        }
        var spec = SpecView(command: RunCommand.withoutSeparator(command))
        guard !spec.command.isEmpty || task.image != nil else {
            throw ClientFailure(run: "specify a command, such as: client run ls -l")
        }
        guard pull == nil || task.image != nil else {
            throw ClientFailure(run: "--pull needs an image; add --image NAME")
        }
        try task.read(into: &spec)
        try placement.read(into: &spec)
        try lifetime.read(into: &spec)
        try container.read(into: &spec)
        try files.read(into: &spec)
        try array.read(into: &spec, isDetached: detach)
        if !isJob, array.passesIndex(to: spec.command) { spec.indexArgument = true }
        // Checked here as well as by the node: the error comes sooner, and without a network.
        _ = try Self.reading("--ack", ack, Quantities.ack)
        try Self.check(spec)
        try dependencies.read(into: &spec, uploads: files.uploadFrom)
        return spec
    }

    private static func check(_ spec: SpecView) throws {
        do {
            _ = try spec.spec()
        } catch {
            let subject = error.field.map(RunCommand.option) ?? "the task"
            throw ClientFailure(run: "\(subject): \(error.cause)")
        }
    }

    /// Reads an option's value, when there is one; an error names the option.
    static func reading<Given, Value>(
        _ option: String, _ given: Given?, _ read: (Given) throws(InvalidInput) -> Value
    ) throws -> Value? {
        guard let given else { return nil }
        do {
            return try read(given)
        } catch {
            throw ClientFailure(run: "\(option): \(error.cause)")
        }
    }

    /// The option with which people set a field of a submission.
    static func option(of field: String) -> String {
        let flags = [
            "array": "--array", "array.chunk": "--chunk", "array.max_parallel": "--max-parallel",
            "array.max_failures": "--max-failures", "more_checkpoints": "--checkpoint",
        ]
        return flags[field]
            ?? TaskOption.all.first { $0.key == field }?.flag.map { "--\($0.name)" }
            ?? "the \(field)"
    }
}

extension ArgumentHelp {
    static var pull: ArgumentHelp {
        ArgumentHelp(
            "When to pull --image from its registry (default: missing).", valueName: "policy")
    }
}
