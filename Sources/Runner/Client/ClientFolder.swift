import Glibc
package import Model

/// The folder mounted into a `--with-client` container: links to the client, and a socket.
///
/// The folder is mounted rather than the socket, so that a restarted daemon can listen there again.
package struct ClientFolder: Sendable {
    /// The container in which the folder is mounted.
    package let container: ContainerID
    /// The host directory; it is private to protect the world-accessible socket in it.
    private let directory: String

    /// The directory of scripts that login shells read after resetting `PATH`.
    private static let profiles = "/etc/profile.d"

    init(_ paths: ContainerPaths) {
        (container, directory) = (paths.id, "\(paths.bundle)/client")
    }

    /// Whether the task may use the API.
    package var hasSocket: Bool { Files.exists(source(of: TaskClient.socketFolder)) }

    /// Listens on the task's API socket, replacing any socket that an earlier daemon left; the
    /// caller must close the returned descriptor.
    package func listen() throws(RunnerError) -> Int32 {
        try Files.listenForAll(at: source(of: TaskClient.socket), draft: "\(directory)/socket")
    }

    /// Tells a Slurm job's supervisor how to requeue the job.
    func set(_ rule: RequeueRule) {
        let draft = "\(directory)/requeue"
        guard (try? Files.write(text: rule.rawValue, to: draft)) != nil else { return }
        chmod(draft, 0o644)
        rename(draft, source(of: RequeueRule.file))
    }

    /// The cause of an ended container's exit, if its job has asked for the queue and was allowed to.
    func requeue(of paths: ContainerPaths) -> EndCause? {
        Files.exists(source(of: RequeueRule.file)) ? LeftoverNotes(of: paths).requeue : nil
    }

    /// Populates the client folder, and returns a plan that mounts it and the client binary
    /// `program`.
    ///
    /// - Throws: `ContainerFailure` if the task's root file system cannot run the client.
    func stage(_ plan: ContainerPlan, program: String?) throws -> ContainerPlan {
        let option = plan.spec.syncsEdits ? "--sync" : "--with-client"
        guard let program, access(program, X_OK) == 0 else {
            throw EarlyEnd(
                .declined("\(option) needs the program client; install it next to the daemon"))
        }
        try fill(hasSocket: plan.spec.options.hasClient)
        var plan = plan
        plan.mountOwn(Files.realPath(program), at: TaskClient.program)
        plan.mountOwn(Files.realPath(source(of: TaskClient.folder)), at: TaskClient.folder)
        let head = ElfHead(bytes: plan.tree.read(TaskClient.program, limit: 4_096) ?? [])
        let libraries = plan.spec.rootfs == .host ? nil : ClientLibraries(of: program)
        if let problem = head.problem(of: "client", in: plan.tree)
            ?? libraries?.problem(in: plan.tree, environment: plan.spec.environment)
        {
            throw ContainerFailure(
                code: 126,
                message: "\(option): \(problem); use an image that has it, such as Debian's")
        }
        if plan.spec.options.hasClient || plan.spec.isSupervisedJob { try extendPath(of: &plan) }
        return plan
    }

    private func fill(hasSocket: Bool) throws {
        try Files.makeDirectory(directory)
        let folders = [TaskClient.folder, TaskClient.commands, TaskClient.slurmCommands]
        for folder in folders + (hasSocket ? [TaskClient.socketFolder] : []) {
            try Files.makeDirectory(source(of: folder), mode: 0o755)
        }
        let slurm = TaskClient.slurmNames.map { "\(TaskClient.slurmCommands)/\($0)" }
        for link in (["\(TaskClient.commands)/client"] + slurm).map(source) {
            guard symlink(TaskClient.program, link) == 0 else {
                throw Files.failure("create", link)
            }
        }
    }

    private func extendPath(of plan: inout ContainerPlan) throws {
        let own =
            (plan.spec.isSupervisedJob ? "\(TaskClient.slurmCommands):" : "") + TaskClient.commands
        let given = plan.spec.environment.last { $0.hasPrefix("PATH=") }?.dropFirst("PATH=".count)
        // A job submitted from another job inherits this `PATH` prefix; do not add it twice.
        let rest = (given ?? Programs.usualPath[...]).trimmingPrefix("\(own):")
        plan.spec.environment = BundleWriter.merge(plan.spec.environment, ["PATH=\(own):\(rest)"])
        guard plan.tree.entry("/etc/profile") != nil,
            plan.tree.base(of: Self.profiles) == plan.lower
        else { return }
        let profile = "\(directory)/profile"
        try Files.write(text: "PATH=\(own):$PATH\n", to: profile)
        chmod(profile, 0o644)
        plan.mountOwn(Files.realPath(profile), at: "\(Self.profiles)/magpie-client.sh")
    }

    /// Maps a path in the container's client folder to its host path.
    private func source(of target: String) -> String {
        "\(directory)/mounted\(target.dropFirst(TaskClient.folder.count))"
    }
}
