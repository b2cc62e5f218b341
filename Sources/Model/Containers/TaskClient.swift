/// The client's paths in a container; they are in `/dev` to avoid hiding an image's files.
package enum TaskClient {
    /// The path of the node's `client` binary in the container; each command is a link to it.
    package static let program = "/dev/.magpie-program"
    /// The folder with the client's commands and socket.
    package static let folder = "/dev/.magpie-client"
    /// The folder with the command `client`.
    package static let commands = "\(folder)/bin"
    /// The folder with the Slurm commands that the client implements.
    package static let slurmCommands = "\(folder)/slurm"
    /// A folder that exists if the task may use the API, even while the daemon is down.
    package static let socketFolder = "\(folder)/api"
    /// The task's own socket.
    package static let socket = "\(socketFolder)/socket"
    /// The file in which Magpie's own processes in a container leave notes for the node.
    package static let notes = "/dev/.magpie-notes"
    /// The name of a Slurm job's main process, and of the parent of each step's tasks.
    package static let supervisorName = "slurmstepd"
    /// The path of a Slurm job's supervisor program; stored task specs contain it.
    package static let supervisor = "\(slurmCommands)/\(supervisorName)"
    /// The Slurm command names that the client implements.
    package static let slurmNames = [
        "sbatch", "srun", "salloc", "squeue", "sacct", "scancel", "sinfo", "scontrol", "sacctmgr",
        "sshare", supervisorName, "slurm-rsh",
    ]
}

extension TaskSpec {
    /// Whether the task's program is the client, as a Slurm job's supervisor.
    package var isSupervisedJob: Bool { command.first == TaskClient.supervisor }

    /// Whether the container gets the client binary; a job needs it even without a socket, as do edits.
    package var needsClientProgram: Bool { options.hasClient || isSupervisedJob || syncsEdits }
}
