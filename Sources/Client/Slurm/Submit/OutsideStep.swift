import APIClient
import Console
import ControlAPI
import Foundation
import Glibc
import JobRuntime
import Model
import OperatingSystem
import Submission
import Workspace

/// Handles an `srun` that is called outside a job (after `salloc`, or with `--jobid`), by running
/// it inside the job through an exec session.
enum OutsideStep {
    private static let retryInterval: Duration = .seconds(1)

    /// Runs the step with this shell's variables, and in its directory if that is a shared folder.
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
        let shared = try await connection.access().sharedDirs
        let isShared = task.spec?.files == nil
        let folder = try JobFolder(nil, shared: connection.isOnThisMachine ? shared : [])
        let own = JobEnvironment(
            export: "ALL,\(arguments["export"] ?? "")",
            own: JobEnvironment.ofProcess(warningAs: .srun), isShared: isShared,
            hasHostNetwork: task.spec?.container.network == "host",
            named: task.spec?.environment ?? [])
        let secrets = own.warn(of: arguments.operands, in: folder, as: .srun)
        let settings: [JobSetting: String] = [
            .exported: own.variables.keys.joined(separator: ","),
            .umask: String(umask(0), radix: 8),
            .ulimits: try SoftLimits(propagating: nil).description,
        ]
        let target = task.id + (id.members.map { "_\($0)" } ?? "")
        let entry = "\(UInt64.random(in: 0 ... .max))"
        try forwardSignals(to: entry, in: target, connection)
        let command =
            [TaskClient.supervisor, JobProgram.Role.enter.rawValue, entry]
            + arguments.words { $0.name != "jobid" }
        var request = ExecRequest(command: command + ["--"] + arguments.operands)
        (request.stdin, request.workdir) = (true, place(of: folder, in: task))
        request.environment =
            own.variables.map { "\($0)=\($1)" } + settings.map { "\($0.name)=\($1)" }
        let terminal = arguments.has("pty") ? try Terminal(isRead: true, command: "exec") : nil
        request = try request.completed(hasTerminal: terminal != nil)
        do {
            try await enter { try await connection.pinned().exec(request, in: target, terminal) }
        } catch let end as ClientExit where end.code != 0 {
            if let secrets { Output.error("srun: \(secrets)") }
            throw end
        }
    }

    /// Maps the shell's current folder to its path in the job.
    private static func place(of folder: JobFolder, in task: TaskView) -> String {
        let isShared = task.spec?.files == nil
        if isShared, folder.isShared { return folder.path }
        if task.spec?.atHome == true, let project = try? Project.find(),
            project.top == task.spec?.resultFolder
        {
            return project.pathInTask(of: folder.path)
        }
        if !isShared, let sent = task.spec?.resultFolder ?? task[.folder],
            folder.path.lies(in: sent)
        {
            return "\(TaskFiles.directory)/\(LocalPath(folder.path).below(sent))"
        }
        // Fall back to /tmp, as Slurm does, rather than to the job's folder, where an `rm *` meant
        // for another folder would do harm.
        Output.error("srun: warning: the job lacks \(folder.path), so the step begins in /tmp")
        return "/tmp"
    }

    /// Runs the exec session, retrying while the node is overloaded.
    private static func enter(_ session: () async throws -> Void) async throws {
        for count in 0... {
            do {
                return try await session()
            } catch let error as ServerError where error.code == .overloaded {
                if count == 0 {
                    Output.error(
                        "srun: step creation temporarily disabled, retrying (the node is busy)")
                }
                try await Task.sleep(for: retryInterval)
            }
        }
    }

    /// Forwards this process's signals to the `srun` that is registered in the job as `name`.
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
}

extension Connection {
    /// Runs a `JobProgram` in a job, and waits for it to exit.
    func run(_ role: JobProgram.Role, _ words: [String] = [], inJob task: String) async throws {
        try await exec(quietly: [TaskClient.supervisor, role.rawValue] + words, in: task)
    }
}
