import OperatingSystem
import ArgumentParser
import AsyncHTTPClient
import ControlAPI
import Foundation
import Glibc
import Model
import NIOHTTP1

/// Runs `srun` in a job for a shell outside it, as an exec session: after `salloc`, or with `--jobid`.
enum StepEntry {
    private static let retryInterval: Duration = .seconds(1)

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
            export: nil, own: JobEnvironment.ofProcess(warningAs: .srun), isShared: isShared)
        var options = ["--stdin"] + (arguments.has("pty") ? ["--tty"] : [])
        options += own.variables.map { "--env=\($0.key)=\($0.value)" }
        options.append(
            "--env=\(JobSetting.exported.name)=\(own.variables.keys.joined(separator: ","))")
        options.append("--workdir=\(place(of: folder, in: task))")
        let mask = umask(0)
        options.append("--env=\(JobSetting.umask.name)=\(String(mask, radix: 8))")
        options.append("--env=\(JobSetting.ulimits.name)=\(try SoftLimits(propagating: nil))")
        let target = task.id + (id.members.map { "_\($0)" } ?? "")
        let entry = "\(UInt64.random(in: 0 ... .max))"
        try forwardSignals(to: entry, in: target, connection)
        let command =
            [TaskClient.supervisor, JobProgram.Role.enter.rawValue, entry]
            + arguments.words { $0.name != "jobid" }
        try await enter(
            ExecCommand.parse(options + [target] + command + ["--"] + arguments.operands))
    }

    /// The shell's folder as the job has it.
    private static func place(of folder: JobFolder, in task: TaskView) -> String {
        let isShared = task.spec?.files == nil
        if isShared, folder.isShared { return folder.path }
        if !isShared, let sent = task[.folder], folder.path.lies(in: sent) {
            return "\(TaskFiles.directory)/\(LocalPath(folder.path).below(sent))"
        }
        // As in Slurm; a command such as `rm *` must not reach the job's folder.
        Output.error("srun: warning: the job lacks \(folder.path), so the step begins in /tmp")
        return "/tmp"
    }

    /// Runs the session once the node has room for it.
    private static func enter(_ session: ExecCommand) async throws {
        for count in 0... {
            do {
                return try await session.run()
            } catch let failure as ClientFailure where failure.refusal?.code == "overloaded" {
                if count == 0 {
                    Output.error(
                        "srun: step creation temporarily disabled, retrying (the node is busy)")
                }
                try await Task.sleep(for: retryInterval)
            }
        }
    }

    /// Passes on the signals for a step's tasks, to the `srun` that has this name.
    private static func forwardSignals(to name: String, in task: String, _ connection: Connection)
        throws
    {
        let signals = try Descriptor.catching(JobProgram.taskSignals)
        Thread.detachNewThread {
            while let number = signals.read(atMost: 1)?.first {
                Task {
                    do {
                        try await connection.run(.forward, [name, "\(number)"], inJob: task)
                    } catch {
                        Output.error("srun: error: the step did not get signal \(number)")
                    }
                }
            }
        }
    }

    /// The job's side of that.
    static func signal(_ words: [String]) throws {
        guard words.count == 2, let number = Int32(words[1]),
            let id = pid_t(
                try FileManager.default.destinationOfSymbolicLink(atPath: JobSite.entry(words[0])))
        else { return }
        kill(id, number)
    }

    /// The `srun` that an exec session becomes; it has the container's variables, and lacks the job's.
    static func process(_ words: [String]) throws -> JobProcess {
        // It fails for a repeated request, so that no step runs twice.
        guard symlink("\(getpid())", JobSite.entry(words.first ?? "")) == 0 else {
            throw ClientFailure(errno: errno, to: "register the step")
        }
        var process = JobProcess(["\(TaskClient.slurmCommands)/srun"] + words.dropFirst())
        if let mask = Variables.own[.umask].flatMap({ mode_t($0, radix: 8) }) { umask(mask) }
        process.limits = SoftLimits(Variables.own[.ulimits] ?? "")
        process.variables = try JobSite.describingOwn().variables
        process.variables["PATH"] =
            "\(TaskClient.slurmCommands):\(TaskClient.commands):\(Variables.own["PATH"] ?? "/usr/bin:/bin")"
        return process
    }
}

extension Connection {
    /// Runs a `JobProgram` in a job, up to its end.
    func run(_ role: JobProgram.Role, _ words: [String] = [], inJob task: String) async throws {
        let request = ExecRequest(command: [TaskClient.supervisor, role.rawValue] + words)
        let path = "\(APIPaths.task(task))/exec"
        for try await _ in try await stream(path, method: .POST, request, accept: APIPaths.frames) {
        }
    }
}
