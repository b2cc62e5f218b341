import Glibc
import Model

/// Validates a spec before anything is created.
///
/// A failure has exit code 127 for a missing program, 126 for one that cannot be executed, and 125
/// for something that this node does not provide.
extension BundleWriter {
    /// Checks the plan except for its program, whose file may not be unpacked yet.
    func checkSettings(_ plan: ContainerPlan) throws(ContainerFailure) {
        do {
            try checkAll(plan)
        } catch {
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    private func checkAll(_ plan: ContainerPlan) throws(RunnerError) {
        let (spec, user) = (plan.spec, plan.account.user)
        guard let program = spec.command.first, !program.isEmpty else {
            throw RunnerError("the task has no command")
        }
        if let field = spec.fieldsNotUnderstood.first {
            throw RunnerError(
                "the task uses an option that this node's version does not support (field "
                    + "\(field)); upgrade the node")
        }
        try checkOptions(spec.options)
        try BundleWriter.checkUser(user, configuration.rootlessUser)
        let ids = [user.user, user.group] + user.otherGroups
        if spec.options.hasUserNamespace, let highest = ids.max(), highest >= Self.usersCount {
            throw RunnerError(
                "UID or GID \(highest) is outside the task's user namespace (--userns, or a user's "
                    + "task on the host network); use an ID below \(Self.usersCount)")
        }
    }

    /// Notes for the user about the task's files and devices.
    ///
    /// - Throws: `ContainerFailure` if a device is unavailable.
    func notes(on plan: ContainerPlan) throws(ContainerFailure) -> [String] {
        let hidden = plan.work.map { Files.names(in: plan.lower + Files.path($0.target)) } ?? []
        let work = "the task's files hide those that its image has in \(TaskFiles.directory)"
        let maps = zip(plan.spec.volumes, plan.volumeSources).filter(\.0.isReadOnly).compactMap {
            HostPaths(account: plan.spec.account).automount(below: $0.1)
        }
        let later = maps.prefix(1).map {
            "a read-only volume does not show what autofs mounts in \($0) later; name such a folder as the volume"
        }
        return try checkDevices(plan) + later + plan.home.notes + (hidden.isEmpty ? [] : [work])
    }

    /// Checks that the container has the system files that the task's software needs.
    func checkSystemFiles(_ plan: ContainerPlan) throws(ContainerFailure) {
        let needed = plan.spec.software?.systemFiles ?? []
        guard let missing = needed.first(where: { plan.tree.entry($0) == nil }) else { return }
        throw ContainerFailure(
            code: 125,
            message: "the task's environment needs \(missing), which the container lacks; use an "
                + "image that has it, or an environment with a Python of its own (uv, conda)")
    }

    /// Checks that the task's user can execute its program.
    func checkProgram(_ plan: ContainerPlan) throws(ContainerFailure) {
        guard !plan.hasEntryAsProgram, Rank(plan.spec)?.isIdle != true else { return }
        let spec = plan.spec
        // The program may be `client`, so skip the check until the client is mounted.
        guard
            !spec.needsClientProgram
                || plan.ownFiles.contains(where: { $0.target == TaskClient.program })
        else { return }
        let program = spec.command.first ?? ""
        do {
            try BundleWriter.find(
                program, in: plan.tree, by: plan.account.user, at: spec.startFolder,
                path: BundleWriter.searchPath(spec.environment))
        } catch {
            guard error.code == 127, usesHost(spec),
                let advice = configuration.software.advice(
                    on: program, path: BundleWriter.searchPath(spec.environment))
            else { throw error }
            throw ContainerFailure(code: 127, message: "\(error.message); \(advice)")
        }
    }

    /// The paths at which a program is looked for, in order.
    static func candidates(for program: String, at directory: String, path: [String]) -> [String] {
        program.utf8.contains(UInt8(ascii: "/"))
            ? [program.hasPrefix("/") ? program : "\(directory)/\(program)"]
            : path.map { "\($0.hasPrefix("/") ? "" : directory + "/")\($0)/\(program)" }
    }

    /// Makes sure that a program is there, and can be executed.
    static func find(
        _ program: String, in tree: RootTree, by user: ProcessUser, at directory: String,
        path: [String]
    ) throws(ContainerFailure) {
        let present = candidates(for: program, at: directory, path: path).filter {
            !program.isEmpty && tree.entry($0) != nil
        }
        guard let found = present.first else {
            let advice = program == "client" ? "; submit the task with --with-client" : ""
            throw ContainerFailure(
                code: 127, message: "\(program): command not found in the container\(advice)")
        }
        let executable = present.first { tree.entry($0)?.isExecutable(by: user) == true }
        guard let executable else {
            throw ContainerFailure(
                code: 126,
                message:
                    "\(found): cannot be executed (no execute permission, a directory, or a "
                    + "noexec mount)")
        }
        if let problem = ProgramFile(tree: tree).problem(of: executable) {
            throw ContainerFailure(code: 126, message: problem)
        }
    }

    /// Checks that a user and its groups are mapped on a rootless node.
    static func checkUser(
        _ user: ProcessUser, _ node: RootlessUser?
    ) throws(RunnerError) {
        guard let node, !node.has(user) else { return }
        throw RunnerError(
            "user \(user.user):\(user.group) or one of its groups is not mapped on this rootless "
                + "node, which has \(node.users.count) UIDs and \(node.groups.count) GIDs for "
                + "tasks; run `daemon doctor` to see how to add subordinate IDs")
    }

    /// Checks the options against this node's policy, since the spec may come from a laxer peer.
    private func checkOptions(_ options: ContainerOptions) throws(RunnerError) {
        let forbidden = Capabilities.forbidden(
            options, allowed: configuration.capabilitiesAllowed)
        guard forbidden.isEmpty else {
            throw RunnerError(
                "capability \(forbidden[0]) is not allowed on this node; start the daemon with "
                    + "\(OptionChange("allow-cap", adding: forbidden[0]))")
        }
        guard options.network != .host || configuration.allowsHostNetwork else {
            throw RunnerError(
                "host networking is not allowed on this node; start the daemon with "
                    + "\(OptionChange("allow-host-network"))")
        }
        guard options.network != .outbound || configuration.allowsOutboundNetwork else {
            throw RunnerError(
                "outbound networking is not allowed on this node; start the daemon with "
                    + "\(OptionChange("allow-outbound-network"))")
        }
        guard !options.hasUserNamespace || configuration.rootlessUser == nil else {
            throw RunnerError(
                "--userns is not available on a rootless node, where root in a task already maps "
                    + "to the daemon's user; remove the option, or use a node that runs as root")
        }
        for mount in options.tmpfs where !ContainerOptions.isMountTarget(mount.target) {
            throw RunnerError(
                "cannot mount a tmpfs at \(mount.target); use an absolute path other than /, "
                    + "outside /proc and /sys, with no . or .. in it")
        }
        for limit in options.ulimits { try ProcessLimits.check(limit) }
    }

    /// The number of UIDs and GIDs in a task's user namespace; the guard maps the same number.
    static let usersCount: UInt32 = 65_536

    /// A volume's source with links resolved; it must be in an allowed directory.
    func source(of volume: VolumeMount, as account: UnixAccount? = nil) throws(RunnerError)
        -> String
    {
        guard volume.source.hasPrefix("/"), volume.target.hasPrefix("/"), volume.target != "/"
        else {
            throw RunnerError(
                "volume \(volume.source):\(volume.target): both paths must be absolute")
        }
        guard let real = HostPaths(account: account).realPath(volume.source) else {
            throw RunnerError("volume \(volume.source): does not exist on this node", code: ENOENT)
        }
        guard allows(real, as: account) else {
            throw RunnerError(
                "volume \(volume.source): not allowed on this node; start the daemon with "
                    + "\(OptionChange("allow-volume", adding: real))")
        }
        return real
    }

    /// Resolves a task's root directory to its real path, and checks that the operator allows it.
    ///
    /// The check is needed because the task's root user can read the whole directory. Call this
    /// before the spec's image is resolved, since an unpacked image's directory would be rejected.
    func settleRoot(of wanted: TaskSpec) throws(ContainerFailure) -> TaskSpec {
        guard case .directory(let path) = wanted.rootfs else { return wanted }
        let real = Files.realPath(path)
        guard allows(real, as: nil) else {
            throw ContainerFailure(
                code: 125,
                message:
                    "the root file system \(path) is not allowed on this node; start the daemon "
                    + "with \(OptionChange("allow-volume", adding: real))")
        }
        guard Files.exists(real) else {
            var missing = ContainerFailure(
                code: 125, message: "the root file system \(path) is not a directory on this node")
            missing.isVolumeMissing = true
            throw missing
        }
        var settled = wanted
        settled.rootfs = .directory(real)
        return settled
    }

    /// Whether `real`, a path with symlinks resolved, is inside a directory allowed for volumes.
    private func allows(_ real: String, as account: UnixAccount?) -> Bool {
        func holds(_ root: String) -> Bool {
            Files.components(real).starts(with: Files.components(root))
        }
        // First compare without resolving symlinks, since resolving may hang on a file server.
        return configuration.volumesAllowed.contains(where: holds)
            && !Files.components(real).contains("..")
            || configuration.volumesAllowed.contains {
                holds(HostPaths(account: account).realPath($0) ?? Files.realPath($0))
            }
    }
}
