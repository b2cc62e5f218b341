import Foundation
import Model

/// Writes a spec's OCI bundle, with hardened podman defaults (see `Docs`).
struct BundleWriter {
    let configuration: RunnerConfiguration
    let cgroups: Cgroups
    let seccomp: SeccompProfile

    /// The OOM score of tasks without a reservation, so that the kernel kills them first.
    private static let unreservedOOMScore = 1_000
    /// How much higher an array member's OOM score is than that of `magpie-chunk`, so that the
    /// kernel kills array members first.
    private static let memberOOMScoreLead = 100

    init(configuration: RunnerConfiguration, cgroups: Cgroups) throws(RunnerError) {
        self.configuration = configuration
        self.cgroups = cgroups
        seccomp = try SeccompProfile(path: configuration.seccompProfile)
    }

    /// Resolves a spec's root file system, volumes and user on this node.
    ///
    /// - Parameters:
    ///   - spec: A spec whose image is already unpacked.
    ///   - skeleton: The host's skeleton, for a task that runs on it.
    ///   - devices: What the task's devices add.
    /// - Returns: The plan from which the container is checked and made.
    /// - Throws: `ContainerFailure` 125 for a root file system, volume or user that is not there.
    func plan(
        _ spec: TaskSpec, skeleton: String?, devices: DeviceEdits = DeviceEdits()
    ) throws(ContainerFailure) -> ContainerPlan {
        let sources = try spec.volumes.map { (volume) throws(ContainerFailure) in
            do throws(RunnerError) {
                return try source(of: volume, as: spec.account)
            } catch {
                var failure = ContainerFailure(code: 125, message: "\(error)")
                failure.isVolumeMissing = error.code == ENOENT
                throw failure
            }
        }
        do throws(RunnerError) {
            let lower = if let skeleton { skeleton } else { try lower(of: spec) }
            return try ContainerPlan(
                spec, lower: lower,
                hostBinds: skeleton == nil ? [] : configuration.software.binds,
                volumeSources: sources,
                devices: devices)
        } catch {
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    /// The directory that the task or operator chose as the root file system, with symlinks
    /// resolved.
    private func lower(of spec: TaskSpec) throws(RunnerError) -> String {
        let wanted: String
        switch spec.rootfs {
        case .host: wanted = configuration.rootfs ?? ""
        case .directory(let path): wanted = path
        case .image(let name, _):
            throw RunnerError("the image \(name) has not been unpacked")
        }
        guard Files.isDirectory(wanted) else {
            throw RunnerError("the root file system \(wanted) is not a directory on this node")
        }
        guard !wanted.contains(","), !wanted.contains(":") else {
            throw RunnerError(
                "the path of the root file system \(wanted) must not contain ',' or ':'")
        }
        // Do not resolve a user-supplied root path again: a symlink added since the path was
        // checked could lead anywhere.
        return spec.rootfs == .host ? Files.realPath(wanted) : wanted
    }

    func usesHost(_ spec: TaskSpec) -> Bool {
        spec.rootfs == .host && configuration.rootfs == nil
    }

    /// The directories in which a program is looked for, given the task's environment.
    static func searchPath(_ environment: [String]) -> [String] {
        let own = environment.last { $0.utf8.starts(with: "PATH=".utf8) }
        return (own ?? "PATH=\(Programs.usualPath)").utf8.dropFirst("PATH=".utf8.count)
            .split(separator: UInt8(ascii: ":")).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Writes `config.json`; the container's processes will live in `sandbox`.
    func write(
        _ plan: ContainerPlan, in sandbox: Sandbox, to paths: ContainerPaths
    ) throws(ContainerFailure) {
        do {
            let encoder = JSONEncoder()
            encoder.outputFormatting = .withoutEscapingSlashes
            let data = try encoder.encode(document(plan, paths, sandbox))
            try Files.write(Array(data), to: paths.configurationFile)
            try writeCopyForHooks(Array(data), of: plan, paths)
        } catch {
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    // MARK: config.json

    private func document(
        _ plan: ContainerPlan, _ paths: ContainerPaths, _ sandbox: Sandbox
    ) -> OCIConfiguration {
        let spec = plan.spec
        let rights = seccomp.rights(for: Capabilities.effective(spec.options))
        var linux = OCIConfiguration.Linux(
            namespaces: namespaces(spec, sandbox),
            // Propagate later host mounts into writable volumes; read-only ones stay private.
            rootfsPropagation: "rslave",
            maskedPaths: [
                "/proc/acpi", "/proc/kcore", "/proc/keys", "/proc/latency_stats",
                "/proc/timer_list", "/proc/timer_stats", "/proc/sched_debug", "/proc/scsi",
                "/sys/firmware", "/sys/fs/selinux", "/sys/dev/block",
                "/sys/devices/virtual/powercap",
            ],
            readonlyPaths: [
                "/proc/asound", "/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys",
                "/proc/sysrq-trigger",
            ],
            seccomp: rights.rules)
        // Limits need a cgroup; without one, runtimes silently ignore them.
        if cgroups.isUsable {
            linux.cgroupsPath =
                spec.unnamedLimits.contains(.memory) ? paths.sharedGroup : paths.ownGroup
            linux.resources = resources(spec)
        }
        // runc 1.1 needs the ID mappings to join a user namespace.
        if spec.options.hasUserNamespace, configuration.isRunc {
            linux.uidMappings = sandbox.mappings("uid_map")
            linux.gidMappings = sandbox.mappings("gid_map")
        }
        var document = OCIConfiguration(
            hostname: plan.hostname,
            root: .init(path: paths.rootfs, readonly: spec.options.isRootReadOnly),
            process: process(plan, paths.id), mounts: mounts(plan, paths), linux: linux,
            annotations: rights.compiled.map { [SeccompFilter.annotation: $0] } ?? [:])
        document.annotations[BundleWriter.accountAnnotation] = spec.account.map { "\($0.user)" }
        let threads = ThreadCounts.names(for: spec).joined(separator: ",")
        document.annotations[ThreadCounts.annotation] = threads.isEmpty ? nil : threads
        addDevices(of: plan, paths, to: &document)
        if configuration.rootlessUser != nil {
            // Only root may attach a device filter.
            document.linux.resources?.devices = []
            // The user namespace does not map the daemon user's groups, so crun can only keep all
            // of them or none. Keep them if the task runs as root, or a device needs a group.
            if plan.account.user.user == 0
                || plan.devices.nodes.contains(where: { $0.openingGroup != nil })
            {
                document.annotations["run.oci.keep_original_groups"] = "1"
            }
        }
        return document
    }

    private func process(_ plan: ContainerPlan, _ id: ContainerID) -> OCIConfiguration.Process {
        let (spec, user) = (plan.spec, plan.account.user)
        let bounding = Capabilities.effective(spec.options)
        // As in podman, a non-root user gets only the capabilities added explicitly.
        let added = spec.options.capabilitiesAdded
        let own =
            user.user == 0
            ? bounding : added.contains(Capabilities.all) ? bounding : bounding.intersection(added)
        var capabilities = [
            "bounding": bounding.sorted(), "effective": own.sorted(), "permitted": own.sorted(),
        ]
        if user.user != 0 {
            capabilities["inheritable"] = own.sorted()
            capabilities["ambient"] = own.sorted()
        }
        var description = OCIConfiguration.Process(
            terminal: spec.options.terminal != nil,
            user: .init(uid: user.user, gid: user.group, additionalGids: user.otherGroups),
            cwd: spec.startFolder, args: spec.command,
            env: environment(spec, id, home: user.home), capabilities: capabilities,
            rlimits: rlimits(spec))
        if spec.unnamedLimits.contains(.memory) {
            let lead = spec.chunk?.hasSeveralMembers == true ? BundleWriter.memberOOMScoreLead : 0
            description.oomScoreAdj = BundleWriter.unreservedOOMScore - lead
        }
        if let size = spec.options.terminal {
            description.consoleSize = ["height": Int(size.rows), "width": Int(size.columns)]
        }
        return description
    }

    private func rlimits(_ spec: TaskSpec) -> [OCIConfiguration.Rlimit] {
        // Give tasks the open-file limit that the daemon had at startup, before it raised that
        // limit.
        var limits = [
            Ulimit(kind: .core, soft: 0, hard: 0),
            Ulimit(kind: .nofile, soft: OpenFiles.atStart.soft, hard: OpenFiles.atStart.hard),
        ]
        // Raise the locked-memory limit for ranks, since RDMA pins its buffers.
        if spec.ranks != nil, case let most = Ulimit.Kind.memlock.own.hard {
            limits.append(Ulimit(kind: .memlock, soft: most, hard: most))
        }
        for limit in spec.options.ulimits {
            limits.removeAll { $0.kind == limit.kind }
            limits.append(limit)
        }
        return limits.map {
            .init(type: "RLIMIT_\($0.kind.name.uppercased())", hard: $0.hard, soft: $0.soft)
        }
    }

    private func environment(_ spec: TaskSpec, _ id: ContainerID, home: String) -> [String] {
        var settings = [
            "PATH=\(Programs.usualPath)", "HOME=\(home)", "MAGPIE_TASK_ID=\(id.task)",
            "MAGPIE_FENCING_TOKEN=\(id.token)", "MAGPIE_NODE_NAME=\(configuration.nodeName)",
        ]
        if let name = spec.name { settings.append("MAGPIE_TASK_NAME=\(name)") }
        if let hostname = spec.options.hostname { settings.append("HOSTNAME=\(hostname)") }
        if spec.options.terminal != nil { settings.append("TERM=xterm") }
        if usesHost(spec) { settings += configuration.software.settings }
        settings += ThreadCounts.settings(for: spec) + LauncherDefaults.settings(for: spec)
        return BundleWriter.merge(settings, spec.environment)
    }

    /// Merges `NAME=value` settings; `others` override those with the same name.
    static func merge(_ settings: [String], _ others: [String]) -> [String] {
        var settings = settings
        for setting in others {
            let name = Array(setting.utf8.prefix { $0 != UInt8(ascii: "=") }) + "=".utf8
            settings.removeAll { $0.utf8.starts(with: name) }
            settings.append(setting)
        }
        return settings
    }

    private func namespaces(_ spec: TaskSpec, _ sandbox: Sandbox) -> [OCIConfiguration.Namespace] {
        let kinds =
            ["ipc", "uts", "mount"] + (spec.options.network == .host ? [] : ["network"])
            + (cgroups.isUnified ? ["cgroup"] : [])
        var namespaces = kinds.map { OCIConfiguration.Namespace(type: $0) }
        namespaces.append(.init(type: "pid", path: sandbox.path))
        if spec.options.hasUserNamespace {
            namespaces.append(.init(type: "user", path: sandbox.usersPath))
        }
        return namespaces
    }

    private func resources(_ spec: TaskSpec) -> OCIConfiguration.Resources {
        var cpu = ["shares": max(2, Int(spec.resources.cpuMillis) * 1_024 / 1_000)]
        if !spec.unnamedLimits.contains(.cpu) {
            let period = Int(Cgroups.period)
            cpu["quota"] = BundleWriter.quota(of: spec.resources, period: period)
            cpu["period"] = period
        }
        var resources = OCIConfiguration.Resources(
            devices: [.init(allow: false, access: "rwm")], cpu: cpu,
            pids: ["limit": Int(spec.pidsLimit)])
        if let limit = spec.unnamedLimits.contains(.memory)
            ? spec.memoryCapBytes : spec.resources.memoryBytes
        {
            var memory = ["limit": limit]
            if cgroups.countsSwap { memory["swap"] = limit }
            resources.memory = memory
        }
        return resources
    }

    /// A task's CPU quota per period; the kernel's minimum is one millisecond.
    static func quota(of resources: Resources, period: Int) -> Int {
        max(1_000, Int(resources.cpuMillis) * period / 1_000)
    }
}
