import Foundation
import Glibc
import Model

/// Runs the monitor and the runtime that make a container.
struct ContainerLauncher {
    let bundles: BundleWriter
    let runtime: ContainerRuntime
    let guards: Guards

    private var configuration: RunnerConfiguration { runtime.configuration }

    /// The runtime timed out creating a container.
    ///
    /// This always counts as the node's fault, such as a hung disk.
    private struct Overdue: Error, CustomStringConvertible {
        let limit: Duration
        var description: String { "the container runtime timed out after \(limit)" }
    }

    /// The node could not give a container its network; another node may.
    private struct NoNetwork: Error, CustomStringConvertible {
        let cause: RunnerError
        var description: String { "no outbound network: \(cause)" }
    }

    /// Has the guard create the PID namespace, and records it in a file for a restarted daemon.
    ///
    /// - Returns: The namespace, the guard whose death would kill it, and `Guard.lossCount`.
    func openSandbox(
        _ spec: TaskSpec, root: UnixAccount? = nil, _ paths: ContainerPaths
    ) throws(RunnerError) -> (sandbox: Sandbox, instance: Guard.Instance?, lossCount: Int) {
        let binding = Guards.Binding(spec.onPartition)
        let isLeaseBound = binding != .none
        let guardian = binding == .pauses ? guards.pausing : guards.killing
        let (sandbox, instance, lossCount) = try guardian.open(
            isLeaseBound: isLeaseBound, hasUsers: spec.options.hasUserNamespace, root: root,
            pids: FirstProcessID(of: paths.id.task, chunk: spec.chunk))
        do throws(RunnerError) {
            try Files.write(text: "\(sandbox) \(binding.rawValue)", to: paths.sandboxFile)
            if guardian.pauses, guardian.control("mark", sandbox, file: paths.killedMark) != "noted"
            {
                throw RunnerError("the node does not hold a valid lease")
            }
        } catch {
            sandbox.end()
            throw error
        }
        return (sandbox, isLeaseBound ? instance : nil, lossCount)
    }

    /// The present state of the node's files that `launch` runs or mounts one by one, such as
    /// `magpie-chunk`, the client and a GPU's libraries; an upgrade may replace them at any time.
    func installedFiles(of plan: ContainerPlan) -> FileStamps {
        let mounted = plan.tree.mounts.filter(\.isReadOnly).compactMap(\.source)
            .filter { !plan.volumeSources.contains($0) && Files.status($0)?.isFile == true }
        var files = FileStamps()
        for path in [configuration.launcher, configuration.conmon, configuration.runtime] + mounted
        {
            files.add(path)
        }
        return files
    }

    /// Writes the bundle, starts the monitor that creates the container, and reads its report line.
    ///
    /// - Returns: The program's process ID.
    /// - Throws: `ContainerFailure`; `Overdue` or `NoNetwork` when the node is at fault. No process
    ///   of the container is left then.
    func launch(_ plan: ContainerPlan, _ paths: ContainerPaths, _ sandbox: Sandbox) throws -> pid_t?
    {
        try bundles.write(plan, in: sandbox, to: paths)
        do {
            var monitor = Invocation(
                helper: configuration.launcher, launchArguments(plan, paths, sandbox),
                environment: ["_OCI_SYNCPIPE=3"] + runtime.environment)
            let log = Descriptor(path: "\(paths.bundle)/launch.err", O_WRONLY | O_CREAT | O_TRUNC)
            (monitor.directory, monitor.output, monitor.errors) = (paths.bundle, log, log)
            let reader = try monitor.pipe(\.extra)
            let launcher = try monitor.start()
            let line = try report(of: launcher, reader, paths)
            let code = launcher.wait().code
            let report =
                (try? JSONSerialization.jsonObject(with: Data(line))) as? [String: Any]
            guard let pid = report?["data"] as? Int, pid > 0 else {
                let message =
                    runtimeError(paths) ?? report?["message"] as? String ?? launchError(paths)
                    ?? "conmon exited with code \(code)"
                throw ContainerRuntime.failure(message, "create")
            }
            try put(under: sandbox, paths)
            try checkReadOnlyMounts(of: pid, plan)
            openStreams(of: pid)
            // The network is torn down when the container ends, which closes the monitor's pipe.
            if plan.spec.options.network == .outbound { try connect(paths, lifeline: reader) }
            return pid_t(exactly: pid)
        } catch {
            runtime.destroy(paths)
            if error is ContainerFailure || error is Overdue || error is NoNetwork { throw error }
            throw ContainerFailure("\(error)")
        }
    }

    /// Reads the monitor's report line; on timeout, kills the launcher, monitor and runtime.
    private func report(
        of launcher: Child, _ reader: Descriptor, _ paths: ContainerPaths
    ) throws(Overdue) -> [UInt8] {
        if let line = reader.readLine(within: configuration.makeTimeMax) { return line }
        launcher.stop()
        // The monitor leads its own process group, which includes the runtime.
        if let monitor = paths.monitor { kill(-monitor, SIGKILL) }
        throw Overdue(limit: configuration.makeTimeMax)
    }

    private func connect(_ paths: ContainerPaths, lifeline: Descriptor) throws {
        guard let program = paths.program else {
            throw RunnerError("the container exited while it was being created")
        }
        do {
            try OutboundNetwork.attach(
                to: program, lifeline: lifeline, paths, launcher: configuration.launcher)
        } catch {
            throw NoNetwork(cause: error)
        }
    }

    /// Checks that the container runs in `sandbox`, and registers its monitor with the guard.
    private func put(under sandbox: Sandbox, _ paths: ContainerPaths) throws(RunnerError) {
        guard let process = paths.program, sandbox.contains(process),
            let monitor = paths.monitor
        else { throw RunnerError("the container exited while it was being created") }
        try guards[paths].watch(sandbox, monitor: monitor)
    }

    private func checkReadOnlyMounts(of process: Int, _ plan: ContainerPlan) throws(RunnerError) {
        guard let mountinfo = Files.read("/proc/\(process)/mountinfo") else {
            throw RunnerError("the container exited while it was being created")
        }
        let path = ReadOnlyCheck(mountinfo: mountinfo).violation(
            of: plan.tree.mounts, isRootReadOnly: plan.spec.options.isRootReadOnly)
        guard let path else { return }
        throw RunnerError(
            "the container runtime \(RuntimeVersion.describe(configuration.runtime)) did not make "
                + "\(path) read-only; \(RuntimeVersion.remedy)")
    }

    /// Lets every user in the container open `/dev/stdout` and the other standard streams.
    ///
    /// The streams are the monitor's pipes, which by default only the host's root may reopen. Pipes
    /// have no path, so this gives no access to anyone outside the container.
    private func openStreams(of process: Int) {
        for path in (0...2).map({ "/proc/\(process)/fd/\($0)" })
        where Files.linkTarget(path)?.hasPrefix("pipe:") == true {
            chmod(path, 0o666)
        }
    }

    /// The last error in the runtime's log, which has a JSON object on each line.
    private func runtimeError(_ paths: ContainerPaths) -> String? {
        let lines = Files.read(paths.runtimeLog)?.split(separator: UInt8(ascii: "\n")) ?? []
        return lines.compactMap { try? JSONSerialization.jsonObject(with: Data($0)) }
            .compactMap { $0 as? [String: Any] }
            .last { $0["level"] as? String != "warning" }?["msg"] as? String
    }

    private func launchError(_ paths: ContainerPaths) -> String? {
        Files.text("\(paths.bundle)/launch.err").flatMap { $0.isEmpty ? nil : $0 }
    }

    private func launchArguments(
        _ plan: ContainerPlan, _ paths: ContainerPaths, _ sandbox: Sandbox
    ) -> [String] {
        let (id, spec) = ("\(paths.id)", plan.spec)
        var arguments = runtime.priorityOptions + HomeLookups(of: paths).arguments
        if let hidden = bundles.cgroups.hidden { arguments += ["--hide", hidden] }
        if spec.options.hasUserNamespace { arguments += ["--users", "/proc/\(sandbox.process)"] }
        if configuration.rootlessUser != nil { arguments += ["--user-attributes"] }
        arguments += mountArguments(plan, paths) + bundles.nodeArguments(plan, paths)
        arguments += bundles.hookArguments(plan, paths) + ["--"]
        arguments += [
            configuration.conmon, "--api-version", "1", "-c", id, "-u", id, "-n", id, "-r",
            runtime.sealed.path, "-b", paths.bundle, "-p", paths.pidFile, "--conmon-pidfile",
            paths.monitorPidFile, "--exit-dir", paths.exits, "--persist-dir", paths.bundle,
            "--full-attach", "-l", "k8s-file:\(paths.log)/log", "--log-level", "warning",
            "--no-sync-log",
        ]
        if spec.options.terminal != nil {
            // Keep stdin open: the user may reattach.
            arguments += ["-t", "-i", "--leave-stdin-open"]
        } else if spec.options.hasInput || spec.isOfferedInput {
            arguments += ["-i"]
        }
        let options = runtime.options + ["--log=\(paths.runtimeLog)", "--log-format=json"]
        return arguments + options.flatMap { ["--runtime-arg", $0] }
    }

    /// The mount arguments for `magpie-launch`.
    ///
    /// The launcher bind-mounts each host path that was checked, so that the path cannot be swapped
    /// for a symlink later.
    private func mountArguments(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [String] {
        var arguments: [String] = []
        if let account = plan.spec.account {
            arguments += [
                "--as",
                ([account.user, account.group] + account.otherGroups).map(String.init).joined(
                    separator: " "),
            ]
        }
        for (index, source) in plan.volumeSources.enumerated() {
            let option = plan.spec.volumes[index].isReadOnly ? "--read-only-volume" : "--volume"
            arguments += [option, source, paths.volume(index)]
        }
        var lower = plan.lower
        if plan.spec.rootfs != .host {
            arguments += ["--pin", lower, paths.lower]
            lower = paths.lower
        }
        if !plan.home.isInWork { arguments += HomeLookups(of: paths).layerArguments }
        arguments += [
            "--overlay", lower, "\(paths.layer)/upper", "\(paths.layer)/work", paths.rootfs,
        ]
        arguments += plan.fileArguments(paths)
        for (index, file) in plan.ownFiles.enumerated() {
            arguments += ["--pin", file.source, paths.ownFile(index)]
        }
        return arguments
    }
}
