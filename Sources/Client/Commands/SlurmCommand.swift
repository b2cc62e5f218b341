import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation
import Glibc
import JobRuntime
import Model
import OperatingSystem
import Workspace

/// `client slurm`: provides help and the `env` subcommand.
///
/// `SlurmTool` handles `sbatch` and the other tools before ArgumentParser runs.
struct SlurmCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "slurm", abstract: "Use Slurm's commands and job scripts.",
        discussion: """
            The client provides sbatch, srun, salloc, squeue, sacct, scancel, sinfo and scontrol. \
            Run one as 'client slurm sbatch job.sh', or put them all on PATH with 'client slurm env'. They \
            find their node as other commands do; put --node before the tool's name.
            """,
        subcommands: [SlurmEnvCommand.self])

    /// Re-executes `client -N NODE slurm TOOL …` with `MAGPIE_NODE=NODE`, so that `salloc`'s shell
    /// inherits the node.
    ///
    /// After the tool's name, `-N` is Slurm's own option.
    static func restartIfNodeIsGiven(_ words: [String]) throws {
        guard let place = words.prefix(4).firstIndex(where: { SlurmTool(rawValue: $0) != nil }),
            words[..<place].contains("slurm"), let client = LocalPath("/proc/self/exe").resolved,
            let node = try? CommonOptions.parse(words[..<place].filter { $0 != "slurm" }).node
        else { return }
        // Validate the `-N` value: an empty `MAGPIE_NODE` would mean the local daemon.
        _ = try Connection(node)
        var process = JobProcess([client, "slurm"] + words[place...])
        process.variables["MAGPIE_NODE"] = node
        try process.replaceOwn()
    }
}

/// `client slurm env`: links Slurm's command names to the client, and prints the PATH setting.
struct SlurmEnvCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "env", abstract: "Print shell commands that put Slurm's commands on PATH.",
        discussion: """
            The commands are links to the client in ~/.local/share/magpie-slurm. If a real Slurm \
            is on PATH, nothing is printed unless you add --shadow.

            Example:
              eval "$(client slurm env)"
            """)

    @OptionGroup var common: CommonOptions
    @Flag(help: "Put the commands first on PATH even if that hides a real Slurm.")
    var shadow = false

    func run() throws {
        let variables = ProcessInfo.processInfo.environment
        guard let client = LocalPath("/proc/self/exe").resolved else {
            throw ClientFailure("slurm env: cannot find the client's own file; mount /proc")
        }
        // In a task, use the container's Slurm symlinks; don't modify those in a shared home.
        let isInTask = LocalPath(TaskClient.slurmCommands).type != nil
        let folder = isInTask ? TaskClient.slurmCommands : try Self.folder(variables)
        let path = variables["PATH"]?.fields(separatedBy: ":") ?? []
        let isActive = path.first == folder
        if !shadow, !isActive, !isInTask,
            let other = Self.otherSlurm(on: path, own: folder, client: client)
        {
            throw ClientFailure(
                "slurm env: this would hide \(other); add --shadow to do that, or run the "
                    + "commands as: client slurm sbatch")
        }
        if !isInTask { try Self.link(in: folder, to: client) }
        if let node = common.node, !isInTask {
            Output.line("export MAGPIE_NODE=\(Shell.quoted(node));")
        }
        if !isActive { Output.line("export PATH=\(Shell.quoted(folder)):\"$PATH\";") }
    }

    private static func folder(_ variables: [String: String]) throws -> String {
        guard let data = LocalPath.base("XDG_DATA_HOME", or: ".local/share", variables),
            !data.contains(":")
        else {
            throw ClientFailure(
                "slurm env: set HOME or XDG_DATA_HOME to an absolute path without a colon")
        }
        return LocalPath("\(data)/magpie-slurm").normalized
    }

    /// The path of another Slurm installation's command on PATH, if any.
    private static func otherSlurm(on path: [String], own folder: String, client: String) -> String?
    {
        SlurmTool.allCases.lazy
            .compactMap { LocalCommand.find($0.rawValue, in: ".", searchPath: path) }
            .first { !$0.lies(in: folder) && LocalPath($0).resolved != client }
    }

    private static func link(in folder: String, to client: String) throws {
        try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        for tool in SlurmTool.allCases {
            let (link, fresh) = ("\(folder)/\(tool.rawValue)", "\(folder)/.\(UUID().uuidString)")
            // Replace links atomically, and only if wrong: other shells may be using them.
            guard LocalPath(link).linkTarget != client else { continue }
            guard symlink(client, fresh) == 0, rename(fresh, link) == 0 else {
                let cause = errorText()
                unlink(fresh)
                throw ClientFailure(
                    "slurm env: cannot create \(link): \(cause); set XDG_DATA_HOME to a folder "
                        + "that you can write")
            }
        }
    }
}
