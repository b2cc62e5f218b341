import Foundation
import Glibc
import Model

/// Runs the monitor and the runtime that make a container.
extension ContainerRunner {
    /// Starts the monitor, which makes the container, and reads its one line of report.
    ///
    /// - Throws: `ContainerFailure`; `Overdue` when the runtime hangs. Nothing of the container runs then.
    func launch(_ plan: ContainerPlan, _ paths: ContainerPaths, _ sandbox: Sandbox) throws {
        do {
            let (reader, writer) = try Spawner.pipe()
            defer { close(reader) }
            let errors = open(
                "\(paths.bundle)/launch.err", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
            let launcher: pid_t
            do {
                defer {
                    close(writer)
                    close(errors)
                }
                launcher = try Spawner.spawn(
                    configuration.launcher, launchArguments(plan, paths, sandbox),
                    directory: paths.bundle, output: errors, inherited: writer,
                    environment: ["_OCI_SYNCPIPE=3"])
            }
            let line = try report(of: launcher, reader, paths)
            let code = Spawner.wait(for: launcher)
            let report =
                (try? JSONSerialization.jsonObject(with: Data(line))) as? [String: Any]
            guard let pid = report?["data"] as? Int, pid > 0 else {
                let message =
                    runtimeError(paths) ?? report?["message"] as? String ?? launchError(paths)
                    ?? "conmon exited with code \(code)"
                throw ContainerRunner.runtimeFailure(message, "create")
            }
            update(paths.id) { $0.program = pid_t(exactly: pid) }
            try put(under: sandbox, paths)
            try checkReadOnlyMounts(of: pid, plan)
            openStreams(of: pid)
        } catch {
            destroy(paths)
            if error is ContainerFailure || error is Overdue { throw error }
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    /// Reads the monitor's line; one that does not come in time takes its writers with it.
    private func report(
        of launcher: pid_t, _ reader: Int32, _ paths: ContainerPaths
    ) throws(Overdue) -> [UInt8] {
        var input = BoundedReader(reader, within: configuration.makeTimeMax)
        switch input.line() {
        case .ended(let line):
            return line
        case .cut:
            Glibc.kill(launcher, SIGKILL)
            _ = Spawner.wait(for: launcher)
            // The monitor leads a group of its own, in which the runtime is, too.
            if let monitor = monitor(of: paths) { Glibc.kill(-monitor, SIGKILL) }
            throw Overdue(limit: configuration.makeTimeMax)
        }
    }

    /// Makes sure that the container is in its namespace, and that the guard knows its monitor.
    private func put(under sandbox: Sandbox, _ paths: ContainerPaths) throws(RunnerError) {
        guard let process = program(of: paths), sandbox.contains(process),
            let monitor = monitor(of: paths)
        else { throw RunnerError("the container exited while it was being created") }
        try guardian.watch(sandbox, monitor: monitor)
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

    /// Lets every user of the container open `/dev/stdout` and the like.
    ///
    /// They are the monitor's pipes, which only the host's root may open again. A pipe has no name,
    /// so nobody outside the container gains a way to it.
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
        var arguments = priorityOptions
        if let hidden = cgroups.hidden { arguments += ["--hide", hidden] }
        if spec.options.hasUserNamespace { arguments += ["--users", "/proc/\(sandbox.process)"] }
        if configuration.rootlessUser != nil { arguments += ["--user-attributes"] }
        arguments += mountArguments(plan, paths) + bundles.nodeArguments(plan, paths) + ["--"]
        arguments += [
            configuration.conmon, "--api-version", "1", "-c", id, "-u", id, "-n", id, "-r",
            runtime.path, "-b", paths.bundle, "-p", paths.pidFile, "--conmon-pidfile",
            paths.monitorPidFile, "--exit-dir", paths.exits, "--persist-dir", paths.bundle,
            "--full-attach", "-l", "k8s-file:\(paths.log)/log", "--log-level", "warning",
            "--no-sync-log",
        ]
        if spec.options.terminal != nil {
            // Whoever types may come back.
            arguments += ["-t", "-i", "--leave-stdin-open"]
        } else if spec.options.hasInput {
            arguments += ["-i"]
        }
        let options = runtimeOptions + ["--log=\(paths.runtimeLog)", "--log-format=json"]
        return arguments + options.flatMap { ["--runtime-arg", $0] }
    }

    /// What the launcher mounts: what was checked, whoever puts a link in its place meanwhile.
    private func mountArguments(_ plan: ContainerPlan, _ paths: ContainerPaths) -> [String] {
        var arguments: [String] = []
        for (index, source) in plan.volumeSources.enumerated() {
            arguments += ["--pin", source, paths.volume(index)]
        }
        var lower = plan.lower
        if plan.spec.rootfs != .host {
            arguments += ["--pin", lower, paths.lower]
            lower = paths.lower
        }
        arguments += [
            "--overlay", lower, "\(paths.layer)/upper", "\(paths.layer)/work", paths.rootfs,
        ]
        // After the overlay, which gives the layer the ID mapping of a task's own user namespace.
        if let source = plan.work?.source { arguments += ["--pin", source, paths.workPin] }
        for (index, file) in plan.ownFiles.enumerated() {
            arguments += ["--pin", file.source, paths.ownFile(index)]
        }
        return arguments
    }

    /// The launcher's first options.
    ///
    /// Without a cgroup around them, each process of a task competes with the daemon for the CPU.
    var priorityOptions: [String] { cgroups.isUsable ? [] : ["--nice"] }

    /// Options that come before the runtime's command.
    var runtimeOptions: [String] {
        let root = "--root=\(configuration.runDirectory)/runtime"
        // runc knows no such option; its default is the same.
        return configuration.isRunc
            ? [root] : [root, "--cgroup-manager=\(cgroups.isUsable ? "cgroupfs" : "disabled")"]
    }

    /// Tells a command that can't be run from a runtime that can't run it.
    static func runtimeFailure(_ output: String, _ operation: String) -> ContainerFailure {
        let line = output.split(separator: "\n").last.map(String.init) ?? "no reason given"
        // Inside the container's namespaces crun writes its log entries to standard error.
        let entry = (try? JSONSerialization.jsonObject(with: Data(line.utf8))) as? [String: Any]
        let text = entry?["msg"] as? String ?? line
        if text.contains("executable file") && text.contains("not found") {
            return ContainerFailure(code: 127, message: text)
        }
        if text.contains("ermission denied") || text.contains("xec format error") {
            return ContainerFailure(code: 126, message: text)
        }
        return ContainerFailure(
            code: 125,
            message: "the container runtime could not \(operation) the container: \(text)")
    }
}
