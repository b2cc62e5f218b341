import Console
import JobRuntime
import Submission

/// `srun`: runs a command as a step of the current job, or else as a new attached job.
struct Srun: SlurmProgram {
    static let takesCommand = true
    static let options = JobOptions.of(.srun)

    private let arguments: SlurmArguments

    private static let mpiKinds = ["none", "pmi2"]

    init(_ arguments: SlurmArguments) throws {
        if arguments["mpi"] == "list" {
            Output.line("MPI plugin types are...")
            for kind in Self.mpiKinds { Output.line("    \(kind)") }
            throw ClientExit(0)
        }
        guard !arguments.operands.isEmpty else {
            throw ClientFailure("No command given to execute.")
        }
        if let kind = arguments["mpi"], !Self.mpiKinds.contains(kind) {
            throw ClientFailure(
                "--mpi=\(kind) is not supported: MPICH needs no option, or pmi2; start a program "
                    + "of Open MPI with mpirun")
        }
        if arguments.has("pty"),
            let other = arguments.last(of: "output", "error", "input", "label", "signal")
        {
            throw ClientFailure("--\(other.name) cannot be combined with --pty; omit one of them")
        }
        self.arguments = arguments.overriding(try JobOptions.fromVariables(of: .srun, .own))
    }

    func run() async throws {
        // If `srun` is called outside a job, submit a new job. A job is detected by Slurm's job ID
        // variables or, in an exec session, by the job's umask variable.
        let marks = ["SLURM_JOB_ID", "SLURM_JOBID", JobSetting.umask.name]
        guard arguments.has("jobid") || marks.contains(where: { Variables.own[$0] != nil }) else {
            return try await runAsJob()
        }
        let job = arguments["jobid"] ?? Variables.own[.allocation]
        if let site = JobSite.current, job.map(site.isNamed) ?? true {
            arguments.warn(as: .srun)
            if let names = arguments.names(with: .honouredForJobs) {
                Output.error("srun: warning: ignored, since a step has what its job has: \(names)")
            }
            if Variables.own["SLURM_HOSTFILE"] != nil {
                Output.error("srun: warning: ignored SLURM_HOSTFILE; use --nodelist")
            }
            if arguments.operands.contains(":") {
                Output.error(
                    "srun: warning: ':' and what follows go to \(arguments.operands[0]), since Magpie "
                        + "has no heterogeneous steps; start one step for each program")
            }
            throw ClientExit(try Step(arguments, in: site).run())
        }
        guard let job else { return try await runAsJob() }
        try await OutsideStep.run(arguments, inJob: job)
    }

    private func runAsJob() async throws {
        let (command, hasTerminal) = (arguments.operands, arguments.has("pty"))
        let job = try await JobSubmission(
            arguments, hasTerminal ? .terminal(command) : .step(command),
            name: LocalPath(command[0]).names.last ?? "srun", for: .srun)
        try await job.request.run(on: job.connection)
    }
}
