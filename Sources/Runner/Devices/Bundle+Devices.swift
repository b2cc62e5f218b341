import Glibc
import Model

/// How a container's devices get into its `config.json`.
extension BundleWriter {
    /// The CDI specs' mounts, plus bind mounts of device nodes if the task is in a user namespace.
    func deviceMounts(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [OCIConfiguration.Mount] {
        var mounts = plan.devices.mounts
        for (index, mount) in mounts.enumerated()
        where mount.options.contains("ro") && mount.isBind && Files.isDirectory(mount.source) {
            // Make submounts read-only too.
            mounts[index].options += ["rro", "rprivate"]
        }
        guard hasUserNamespace(plan.spec) else { return mounts }
        // Bind device nodes explicitly: the runtime would assume equal host and container paths.
        return mounts
            + plan.devices.nodes.enumerated().map { index, node in
                let isOwn = plan.spec.options.hasUserNamespace
                return .init(
                    destination: node.description.path, type: "bind",
                    source: isOwn ? paths.deviceNode(index) : node.hostPath,
                    options: ["bind", "nosuid", "noexec"])
            }
    }

    /// The launcher's options that create the device nodes of a task with its own user namespace.
    ///
    /// The runtime cannot create them there, and bind-mounted host devices would belong to
    /// `nobody`.
    func nodeArguments(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [String] {
        guard plan.spec.options.hasUserNamespace, !plan.devices.nodes.isEmpty else { return [] }
        var arguments = ["--nodes", paths.deviceNodes]
        let user = plan.account.user
        for (index, node) in plan.devices.nodes.enumerated() {
            let device = node.description(for: user)
            let kind = ["b": S_IFBLK, "p": S_IFIFO][device.type] ?? S_IFCHR
            let owner = device.uid.flatMap { $0 < Self.usersCount ? $0 : nil } ?? user.user
            let group = device.gid.flatMap { $0 < Self.usersCount ? $0 : nil } ?? user.group
            let numbers = [kind | device.fileMode, device.major, device.minor, owner, group]
            arguments += [
                "--node", paths.deviceNode(index), numbers.map(String.init).joined(separator: " "),
            ]
        }
        return arguments
    }

    /// Makes a readable copy of `config.json` for device hooks that run as root of the task's user
    /// namespace.
    ///
    /// The file holds the task's environment, and other processes on the node may have the same
    /// host IDs as the hooks. So the copy is in a private folder, exposed only in the monitor's
    /// mount namespace.
    func writeCopyForHooks(
        _ document: [UInt8], of plan: ContainerPlan, _ paths: ContainerPaths
    ) throws(RunnerError) {
        guard plan.hasUnprivilegedHooks else { return }
        try Files.makeDirectory(paths.hookFolder)
        try Files.write(document, to: paths.copyForHooks)
        guard chmod(paths.copyForHooks, 0o644) == 0 else {
            throw Files.failure("let the devices' hooks read", paths.copyForHooks)
        }
    }

    /// The launcher's options that mount the copy from `writeCopyForHooks` over `config.json`.
    func hookArguments(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [String] {
        guard plan.hasUnprivilegedHooks else { return [] }
        return ["--cover", Files.realPath(paths.copyForHooks), paths.configurationFile]
    }

    /// Adds device nodes, their cgroup rules, groups and hooks.
    func addDevices(
        of plan: ContainerPlan, _ paths: ContainerPaths, to document: inout OCIConfiguration
    ) {
        let devices = plan.devices
        guard !devices.nodes.isEmpty else { return }
        if !hasUserNamespace(plan.spec) {
            document.linux.devices = devices.nodes.map { $0.description(for: plan.account.user) }
        }
        for node in devices.nodes where node.description.type != "p" && !node.permissions.isEmpty {
            let device = node.description
            document.linux.resources?.devices.append(
                .init(
                    allow: true, access: node.permissions, type: device.type, major: device.major,
                    minor: device.minor))
        }
        let own = document.process.user.additionalGids
        document.process.user.additionalGids += mapped(devices.groups, plan).filter {
            !own.contains($0)
        }
        addHooks(devices.hooks, paths, to: &document)
    }

    private func addHooks(
        _ list: [CDISpec.Hook], _ paths: ContainerPaths, to document: inout OCIConfiguration
    ) {
        var hooks = Dictionary(grouping: list, by: \.stage).mapValues { $0.map(\.call) }
        // Make the root file system read-only after the `createContainer` hooks, which write to it.
        if document.root.readonly, hooks["createContainer"] != nil, !configuration.isRunc,
            let mount = Programs.locate("mount", in: ["/usr/bin", "/bin"])
        {
            document.root.readonly = false
            // Read stdin first: crun before 1.17 fails a hook that exits before its input is sent.
            let script = #"read -r _; exec "$0" -n -o remount,bind,ro "$1""#
            let arguments = ["sh", "-c", script, mount, document.root.path]
            hooks["createContainer"]?.append(.init(path: "/bin/sh", args: arguments, env: []))
        }
        guard !hooks.isEmpty else { return }
        // Always set PATH: if a hook has no environment, runc passes it the task's environment,
        // including LD_PRELOAD (CVE-2025-23266).
        document.hooks = hooks.mapValues { calls in
            calls.map { call in
                var call = call
                call.env = BundleWriter.merge(["PATH=\(Programs.usualPath)"], call.env)
                return call
            }
        }
        document.annotations["run.oci.hooks.stderr"] = paths.hookLog
    }

    /// The group IDs needed to open the devices, for exec sessions that run as another user.
    func deviceGroups(_ plan: ContainerPlan) -> [UInt32] {
        mapped(plan.devices.groups + plan.devices.nodes.compactMap(\.openingGroup), plan)
    }

    /// Filters `groups` to those mapped in the container's user namespace.
    private func mapped(_ groups: [UInt32], _ plan: ContainerPlan) -> [UInt32] {
        groups.filter { group in
            configuration.rootlessUser?.groups.contains(group)
                ?? (!plan.spec.options.hasUserNamespace || group < Self.usersCount)
        }
    }

    /// Returns notes for the user about the task's devices.
    ///
    /// - Throws: `ContainerFailure` when a device node must be mounted, and the host has no file
    ///   for it.
    func checkDevices(_ plan: ContainerPlan) throws(ContainerFailure) -> [String] {
        let devices = plan.devices
        var notes: [String] = []
        let gpu = ResourceCounts.gpu
        if plan.spec.resources.counts[gpu] > 0, !devices.resources.contains(gpu) {
            notes.append("no GPU device was added: this node only counts GPUs, and has no CDI spec")
        }
        if let first = devices.skippedFiles.first, !devices.hasHostDriver {
            let others = devices.skippedFiles.count - 1
            notes.append(
                "a task without an image cannot have the device's \(first)"
                    + (others > 0 ? " and \(others) more files" : ""))
        }
        let groups = mapped(devices.groups, plan)
        if configuration.rootlessUser == nil,
            let group = devices.groups.first(where: { !groups.contains($0) })
        {
            notes.append("the device's group \(group) does not exist in the task's user namespace")
        }
        return try notes + (configuration.rootlessUser == nil ? [] : checkHostNodes(devices.nodes))
    }

    /// Checks the host's device nodes, which a rootless node can only bind-mount unchanged.
    private func checkHostNodes(_ nodes: [DeviceNode]) throws(ContainerFailure) -> [String] {
        var restricted: [String] = []
        for node in nodes {
            guard Files.exists(node.hostPath) else {
                throw ContainerFailure(
                    code: 125,
                    message:
                        "\(node.hostPath) does not exist on this node, and a rootless node cannot "
                        + "create device nodes; create it on the host")
            }
            if access(node.hostPath, R_OK | W_OK) != 0 { restricted.append(node.description.path) }
        }
        return restricted.prefix(1).map {
            "\($0) keeps its owner and mode on a rootless node, and is closed to its user"
        }
    }

    func hasUserNamespace(_ spec: TaskSpec) -> Bool {
        spec.options.hasUserNamespace || configuration.rootlessUser != nil
    }
}

extension ContainerPlan {
    fileprivate var hasUnprivilegedHooks: Bool {
        spec.options.hasUserNamespace && !devices.hooks.isEmpty
    }
}

extension ContainerPaths {
    fileprivate var hookFolder: String { "\(bundle)/hooks" }
    fileprivate var copyForHooks: String { "\(hookFolder)/config.json" }

    /// Where the launcher creates device nodes, in a mount that the host does not see.
    fileprivate var deviceNodes: String { "\(bundle)/nodes" }

    fileprivate func deviceNode(_ index: Int) -> String { "\(deviceNodes)/\(index)" }
}
