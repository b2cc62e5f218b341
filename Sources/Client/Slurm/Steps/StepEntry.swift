import ArgumentParser
import ControlAPI
import Glibc
import Model

/// Runs `srun` in a job for a shell outside it, as an exec session: after `salloc`, or with `--jobid`.
enum StepEntry {
    /// Runs the step with this shell's variables, and in a shared folder also with its directory.
    static func run(_ arguments: SlurmArguments, inJob name: String) async throws {
        let (connection, id) = (try Connection(nil), try JobID(name))
        guard let task = try await id.task(connection), !task.isTerminal else {
            throw ClientFailure(
                "Unable to confirm allocation for job \(name): it is unknown or has ended")
        }
        guard task.command.first == TaskClient.supervisor else {
            throw ClientFailure(
                "job \(name) takes no steps from outside; use: client exec \(task.id) COMMAND")
        }
        let shared = try await connection.access().sharedDirs ?? []
        let isShared = task.spec?.files == nil
        let folder = try JobFolder(nil, shared: connection.isOnThisMachine ? shared : [])
        let own = JobEnvironment(
            export: nil, own: JobEnvironment.ofProcess().variables, isShared: isShared)
        var options = ["--stdin"] + (arguments.has("pty") ? ["--tty"] : [])
        options += own.variables.map { "--env=\($0.key)=\($0.value)" }
        if isShared, folder.isShared {
            options.append("--workdir=\(folder.path)")
        } else if folder.path != task[.folder] {
            Output.error(
                "srun: warning: the job lacks \(folder.path), so the step runs in the job's folder")
        }
        let mask = umask(0)
        options.append("--env=\(JobSetting.umask.name)=\(String(mask, radix: 8))")
        options.append("--env=\(JobSetting.ulimits.name)=\(try SoftLimits(propagating: nil))")
        let target = task.id + (id.members.map { "_\($0)" } ?? "")
        let command =
            [TaskClient.supervisor, JobProgram.Role.enter.rawValue]
            + arguments.words { $0.name != "jobid" }
        try await ExecCommand.parse(options + [target] + command + ["--"] + arguments.operands)
            .run()
    }

    /// The `srun` that such a session becomes; it has the container's variables, and lacks the job's.
    static func process(_ words: [String]) throws -> JobProcess {
        var process = JobProcess(["\(TaskClient.slurmCommands)/srun"] + words)
        if let mask = Variables.own[.umask].flatMap({ mode_t($0, radix: 8) }) { umask(mask) }
        process.limits = SoftLimits(Variables.own[.ulimits] ?? "")
        process.variables = try JobSite.describingOwn().variables
        process.variables["PATH"] =
            "\(TaskClient.slurmCommands):\(TaskClient.commands):\(Variables.own["PATH"] ?? "/usr/bin:/bin")"
        return process
    }
}
