/// Where a container has the client: in `/dev`, which hides no file of an image.
package enum TaskClient {
    /// The node's `client`; the commands are links to it.
    package static let program = "/dev/.magpie-program"
    /// The folder with everything else.
    package static let folder = "/dev/.magpie-client"
    /// The folder with the command `client`.
    package static let commands = "\(folder)/bin"
    /// The folder with `slurmNames`.
    package static let slurmCommands = "\(folder)/slurm"
    /// Exists if the task may use the API, also while no daemon listens.
    package static let socketFolder = "\(folder)/api"
    /// The task's own socket.
    package static let socket = "\(socketFolder)/socket"
    /// The name of a Slurm job's main process, and of the parent of each step's tasks.
    package static let supervisorName = "slurmstepd"
    /// The command of a Slurm job; stored specs have this path.
    package static let supervisor = "\(slurmCommands)/\(supervisorName)"
    /// The names under which the client is a part of Slurm.
    package static let slurmNames = [
        "sbatch", "srun", "salloc", "squeue", "sacct", "scancel", "sinfo", "scontrol", "sacctmgr",
        "sshare", supervisorName, "slurm-rsh",
    ]
}

extension TaskSpec {
    /// Whether its program is the client, as the supervisor of a Slurm job.
    package var isSupervisedJob: Bool { command.first == TaskClient.supervisor }

    /// Whether its container has the client's program; a job needs that even without a socket.
    package var needsClientProgram: Bool { options.hasClient || isSupervisedJob }
}
