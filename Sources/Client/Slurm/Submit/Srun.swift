import ControlAPI

/// `srun` outside a job: runs a command as a job, and stays with it.
///
/// Inside a job, `job.sh` is `srun`.
struct Srun: SlurmProgram {
    static let takesCommand = true
    static let options =
        JobOptions.all
        + SlurmOption.list("exact kill-on-bad-exit,K? label,l mpi= preserve-env,E pty unbuffered,u")
        + SlurmOption.list("jobid=", .refused("to enter a running job, use 'client exec'"))
        + SlurmOption.list("x11?", .refused("jobs have no display"))
        + SlurmOption.list("multi-prog", .refused("start one step for each program"))

    private let arguments: SlurmArguments

    init(_ arguments: SlurmArguments) throws {
        guard !arguments.operands.isEmpty else {
            throw ClientFailure("No command given to execute.")
        }
        if let kind = arguments["mpi"], kind != "none" {
            throw ClientFailure("--mpi=\(kind) is not supported: start the program with mpirun")
        }
        if arguments.has("pty"),
            let other = arguments.last(of: "output", "error", "input", "label", "signal")
        {
            throw ClientFailure("--\(other.name) cannot be combined with --pty; omit one of them")
        }
        self.arguments = arguments
    }

    func run() async throws {
        let (command, hasTerminal) = (arguments.operands, arguments.has("pty"))
        let job = try await JobSubmission(
            arguments, hasTerminal ? .terminal(command) : .step(command),
            name: LocalPath(command[0]).names.last ?? "srun", for: .srun,
            runOptions: ["--stdin"] + (hasTerminal ? ["--tty"] : []))
        try await job.run.run()
    }
}
