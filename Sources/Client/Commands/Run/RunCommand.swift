import Workspace
import ControlAPI
import APIClient
import ArgumentParser
import Console
import Submission

/// `client run`: submits a task and, unless detached, follows it to its end.
struct RunCommand: SubmittingCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run a command as a task on any node of the cluster.",
        discussion: """
            Submits the task, streams its output and exits with its exit code. Options must come \
            before the command: 'run ls -l', 'run ls -- -l' and 'run -- ls -l' are the same task. \
            The command runs without a shell.

            In a project (see 'client init') the command runs as in your shell: the project, its \
            data and your exported variables go along, and new and changed files come back. \
            Outside a project, --here sends the current folder.

            In a project the task starts at the same path as your shell. With --here, --upload or \
            --download it starts in /work, which holds the files that were sent. A local program that is named by a relative path, such \
            as ./job.sh, is sent along without any option. Files come back when the task ends, also \
            if it failed; a local file that you changed meanwhile is kept. After --detach, get them \
            with 'client cp'.

            In a project or with --here, the Python or R environment that the command resolves into \
            goes along, and so do your locale and time zone. With --publish or --tty, saved files \
            also come back while the task runs, and its next attempt starts with them. With --sync, \
            your edits also reach the running task. --with and \
            --with-env send other installed folders. They are sent once, and nothing is installed \
            on the nodes.

            With --array, --grid or --each-line the command runs many times, as members of an array. \
            Each member's output is printed whole when its chunk has ended. The exit code is 1 if \
            any member failed, and the first Ctrl-C cancels the array.

            With --nodes the command runs on several nodes at once, as the ranks of one task. Their \
            output comes in whole lines, and the exit code is that of the first rank that failed.

            Ctrl-C sends SIGINT to the task, or cancels it if it has not started. A second Ctrl-C \
            within one second cancels the task. A third exits the client, if the node has \
            confirmed the cancel or five seconds have passed. \
            SIGTERM and SIGHUP are forwarded too; they cancel a \
            task that has not started yet or that --restart would run again. Losing the \
            connection to the node never stops a task.

            Examples, in a project:
              client run echo hello
              client run ./job.sh --fast
              client run make test
              client run --dry-run python train.py
              client run --follow python train.py
              client run -d --after prepare python train.py
              client run -d --checkpoint ckpt python train.py
              client run --download 'out/*.csv' ./train.py
              client run -d --name build --cpus 2 --memory 1G make -j2
              client run -d --at 22:00 ./backup.sh
              client run -it --image alpine sh
              client run --sync -p 8888 jupyter lab
              client run -d --sync --name dev --gpus 1 sleep infinity
              client run --nodes 4 --gpus 2 torchrun train.py
              client run --nodes 3 --cpus 8 --launcher mpirun ./solver
              client run --array 1-1000 ./sim.sh
              client run --grid lr=0.1,0.01 --grid seed=1-5 ./fit --lr={lr}
              find . -name '*.wav' | client run --each-line - ./encode {}
              client run --upload-from "$id" --download report.pdf ./report.py
            """)

    @OptionGroup var common: CommonOptions
    @Flag(name: [.customShort("d"), .long], help: "Print the task ID and exit without waiting.")
    var detach = false
    @Option(
        name: [.customShort("p"), .long],
        help: ArgumentHelp(
            "Forward a local port to the task, as 'client forward' does: for you alone, unless you "
                + "name an address. Repeatable.", valueName: "[[address:]local:]port"))
    var publish: [String] = []
    @Option(
        help: ArgumentHelp(
            "Write the task ID to this file as soon as the task is accepted.", valueName: "file"))
    var idFile: String?
    @Flag(help: "Print what would be sent, its size and the variables, and submit nothing.")
    var dryRun = false
    @Flag(help: "Bring new and changed files, open ones too, while the task runs.")
    var follow = false
    @Flag(for: \.sync) var sync: Bool
    @Option(
        help: ArgumentHelp(
            "Bring each member's files to its own folder in this one, named by its values.",
            valueName: "dir"))
    var apart: String?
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

    func run() async throws {
        // The parser puts unknown options, even help flags, into the command.
        if command.first == "-h" { throw CleanExit.message(ShortHelp.run) }
        if command.first == "--help" { throw CleanExit.helpRequest(self) }
        guard !dryRun else {
            Memo.makeReadOnly()
            return try await request().describe()
        }
        let request = try request()
        try refuseNodeName()
        try await request.run(on: common.connection)
    }

    /// Rejects a bare node name in `--node`, since the user probably meant `--constraint`.
    private func refuseNodeName() throws {
        guard let name = common.node?.nonEmpty, !name.contains(where: ":/".contains),
            UInt32(name) == nil,
            var typed = TypedCommand.current
        else { return }
        for flag in ["--node", "-N"] {
            typed.invocation = typed.invocation.replacing([flag, name], with: []).filter {
                $0 != "\(flag)=\(name)"
            }
        }
        let option = "--constraint \(Shell.quoted("@node=\(name)"))"
        throw ClientFailure(
            "--node \(name): expected ssh://HOST, HOST:PORT or unix:PATH to connect to; to run the task on "
                + "\(name), use \(typed.example(adding: [option]).map { "--constraint, \($0)" } ?? option)",
            code: 125)
    }

    func request() throws -> RunRequest {
        // The parser treats an unknown option as the command.
        if let first = command.first, first.hasPrefix("-"), first != "--" {
            let option = UnknownOption(command, of: Self.self)
            let usual =
                "; see: client run --help; to run a program with that name, use: client run -- "
                + Shell.quoted(first)
            throw ClientFailure(run: "\(option.message)\(option.advice == nil ? usual : "")")
        }
        let scope: TaskOption.Scopes =
            LocalUser.current.variables["MAGPIE_EXECUTOR"] == nil ? .project : .executor
        var request = try sharedRequest(for: scope) { try $0.set(\.sync, from: sync) }
        (request.isDetached, request.ports, request.idFile) = (detach, publish, idFile)
        (request.files.follows, request.files.apart) = (follow, apart)
        let returning = (follow ? ["--follow"] : []) + (apart.map { [$0] } ?? []).typed("--apart")
        guard !detach || returning.isEmpty else {
            throw ClientFailure(
                run: "\(returning[0]) cannot be combined with --detach; afterwards, run: client cp "
                    + "\(Shell.line(returning)) @last:")
        }
        request.typedOptions += returning
        try array.read(into: &request)
        request.parents = try dependencies.parents(
            uploads: files.uploadFrom, in: request.files.project)
        request.settleDefaults(for: scope)
        return request
    }
}
