import Glibc
package import Model

/// The folder mounted in each rank of a task with a launcher: host files, helper and socket.
///
/// The folder is mounted and not the socket, so that a restarted daemon can listen there again.
package struct RankFolder: Sendable {
    /// The folder's entries; `Sources/Chunk` knows the first three by name.
    enum Item: String {
        case socket
        case shell = "magpie-rsh"
        case idle = "magpie-idle"
        case openMPIHosts = "hostfile"
        case mpichHosts = "machinefile"

        /// The entry's path in the container.
        var path: String { "\(RankFolder.target)/\(rawValue)" }
    }

    /// The container in which the folder is mounted.
    package let container: ContainerID
    /// The folder's host path; the folder is private, since its socket accepts any user.
    private let directory: String

    private static let target = "/dev/.magpie"

    private var mounted: String { "\(directory)/mounted" }
    private var idleMark: String { "\(directory)/idle" }
    private var taskFile: String { "\(directory)/task" }
    private var rosterFile: String { "\(directory)/roster" }

    init(_ paths: ContainerPaths) {
        (container, directory) = (paths.id, "\(paths.bundle)/rank")
    }

    /// Writes the rank's roster and host files to this folder, and returns `plan` with mounts for
    /// the folder and for `magpie-chunk`, whose host path is `program`.
    func stage(_ rank: Rank, _ plan: ContainerPlan, program: String, stopSignal: Int32) throws
        -> ContainerPlan
    {
        try Files.makeDirectory(directory)
        try Files.makeDirectory(mounted, mode: 0o755)
        try Files.write(text: "\(plan.spec.owningTask ?? container.task)", to: taskFile)
        try Files.write(rank.hosts.roster.encoded, to: rosterFile)
        for (item, separator) in [(Item.openMPIHosts, " slots="), (.mpichHosts, ":")] {
            let lines = rank.hosts.names.map { "\($0)\(separator)\(rank.slotCount)\n" }
            try Files.write(text: lines.joined(), to: path(of: item))
            chmod(path(of: item), 0o644)
        }
        for link in [path(of: .shell), path(of: .idle)] {
            guard symlink(ContainerPlan.chunkProgramTarget, link) == 0 else {
                throw Files.failure("create", link)
            }
        }
        var plan = plan
        plan.mountOwn(program, at: ContainerPlan.chunkProgramTarget)
        plan.mountOwn(Files.realPath(mounted), at: Self.target)
        if rank.isIdle {
            try Files.write([], to: idleMark)
            plan.spec.command = [Item.idle.path, "\(stopSignal)"]
        }
        return plan
    }

    /// Whether this rank runs `magpie-idle`, waiting for work from another rank's launcher.
    var isIdle: Bool { Files.exists(idleMark) }

    /// The container's task, and the hosts of that task's ranks; `nil` if the task has no launcher.
    package var attempt: (task: TaskID, hosts: RankHosts)? {
        guard let task = Files.text(taskFile).flatMap({ TaskID($0) }),
            let roster = Files.read(rosterFile).flatMap({ try? Roster(decoding: $0) })
        else { return nil }
        return (task, RankHosts(roster))
    }

    /// Listens on the folder's socket, replacing any old one; the caller must close the result.
    package func listen() throws(RunnerError) -> Int32 {
        try Files.listenForAll(at: path(of: .socket), draft: "\(directory)/socket")
    }

    private func path(of item: Item) -> String { "\(mounted)/\(item.rawValue)" }
}

extension ExecProgram {
    /// Describes a shell command whose child processes survive the end of the exec session and a
    /// daemon restart, as MPI requires.
    package init(remoteShellCommand command: String) {
        let unmarked = #"unset \#(ExecSession.mark); exec /bin/sh -c "$1""#
        self.init(command: ["/bin/sh", "-c", unmarked, "sh", command])
        hasInput = true
    }
}
