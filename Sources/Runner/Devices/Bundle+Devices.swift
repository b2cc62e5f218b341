import Glibc
import Model

/// How a container's devices get into its `config.json`.
extension BundleWriter {
    /// The mounts of the CDI specs, and those of device nodes that cannot be created.
    func deviceMounts(_ plan: ContainerPlan) -> [OCIConfiguration.Mount] {
        var mounts = plan.devices.mounts
        for (index, mount) in mounts.enumerated()
        where mount.options.contains("ro") && mount.isBind && Files.isDirectory(mount.source) {
            // What is mounted below it must be read-only too.
            mounts[index].options.append("rro")
        }
        guard hasUserNamespace(plan) else { return mounts }
        // The runtime would mount them, too, but from the path that they have in the container.
        return mounts
            + plan.devices.nodes.map {
                .init(
                    destination: $0.description.path, type: "bind", source: $0.hostPath,
                    options: ["bind", "nosuid", "noexec"])
            }
    }

    /// Adds device nodes, their cgroup rules, groups and hooks.
    func addDevices(
        of plan: ContainerPlan, _ paths: ContainerPaths, to document: inout OCIConfiguration
    ) {
        let devices = plan.devices
        guard !devices.nodes.isEmpty else { return }
        if !hasUserNamespace(plan) {
            document.linux.devices = devices.nodes.map { node in
                var device = node.description
                device.uid = device.uid ?? plan.account.user.user
                device.gid = device.gid ?? plan.account.user.group
                return device
            }
        }
        for node in devices.nodes where node.description.type != "p" && !node.permissions.isEmpty {
            let device = node.description
            document.linux.resources?.devices.append(
                .init(
                    allow: true, access: node.permissions, type: device.type, major: device.major,
                    minor: device.minor))
        }
        let own = document.process.user.additionalGids
        document.process.user.additionalGids += deviceGroups(plan).filter { !own.contains($0) }
        addHooks(devices.hooks, paths, to: &document)
    }

    private func addHooks(
        _ list: [CDISpec.Hook], _ paths: ContainerPaths, to document: inout OCIConfiguration
    ) {
        var hooks = Dictionary(grouping: list, by: \.stage).mapValues { $0.map(\.call) }
        // crun makes the root read-only before these hooks, which write to it: so a last hook does that.
        if document.root.readonly, hooks["createContainer"] != nil, !configuration.isRunc,
            let mount = Programs.locate("mount", in: ["/usr/bin", "/bin"])
        {
            document.root.readonly = false
            let arguments = ["mount", "-n", "-o", "remount,bind,ro", document.root.path]
            hooks["createContainer"]?.append(.init(path: mount, args: arguments, env: []))
        }
        guard !hooks.isEmpty else { return }
        // Under runc a hook without variables inherits the task's, such as LD_PRELOAD (CVE-2025-23266).
        document.hooks = hooks.mapValues { calls in
            calls.map { call in
                var call = call
                call.env = BundleWriter.merge(["PATH=\(BundleWriter.path)"], call.env)
                return call
            }
        }
        document.annotations["run.oci.hooks.stderr"] = paths.hookLog
    }

    /// The devices' groups that exist in the container's user namespace.
    func deviceGroups(_ plan: ContainerPlan) -> [UInt32] {
        plan.devices.groups.filter { group in
            configuration.rootlessUser?.groups.contains(group)
                ?? (!plan.spec.options.hasUserNamespace || group < Self.usersCount)
        }
    }

    /// What a user should know about the task's devices.
    ///
    /// - Throws: `ContainerFailure` when a device node must be mounted, and the host has no file for it.
    func checkDevices(_ plan: ContainerPlan) throws(ContainerFailure) -> [String] {
        var notes: [String] = []
        let hasGPUs = configuration.devices.offered.contains {
            $0.spec.resource == ResourceCounts.gpu
        }
        if plan.spec.resources.counts[ResourceCounts.gpu] > 0, !hasGPUs {
            notes.append("no GPU device was added: this node only counts GPUs, and has no CDI spec")
        }
        if let first = plan.devices.skippedMounts.first {
            let others = plan.devices.skippedMounts.count - 1
            notes.append(
                "a task without an image cannot have the device's \(first)"
                    + (others > 0 ? " and \(others) more files" : ""))
        }
        guard hasUserNamespace(plan) else { return notes }
        var restricted: [String] = []
        for node in plan.devices.nodes {
            var status = stat()
            guard stat(node.hostPath, &status) == 0 else {
                throw ContainerFailure(
                    code: 125,
                    message:
                        "\(node.hostPath) does not exist on this node, and device nodes cannot "
                        + "be created with --userns or on a rootless node; create it on the host")
            }
            if status.st_mode & 0o006 != 0o006 { restricted.append(node.description.path) }
        }
        return notes
            + restricted.prefix(1).map {
                "\($0) keeps its owner and mode in a user namespace, and may not be accessible"
            }
    }

    private func hasUserNamespace(_ plan: ContainerPlan) -> Bool {
        plan.spec.options.hasUserNamespace || configuration.rootlessUser != nil
    }
}
