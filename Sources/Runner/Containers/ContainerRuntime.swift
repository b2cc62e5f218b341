import Foundation
import Glibc
import Model

/// Calls the OCI runtime.
struct ContainerRuntime {
    let configuration: RunnerConfiguration
    let processes: ContainerProcesses
    let sealed: SealedRuntime

    /// The launcher's `--nice` option, if there are no cgroups.
    ///
    /// Without a cgroup, each process of a task competes with the daemon for the CPU.
    var priorityOptions: [String] { processes.cgroups.isUsable ? [] : ["--nice"] }

    /// Options that come before the runtime's command.
    var options: [String] {
        let root = "--root=\(configuration.runDirectory)/runtime"
        // runc has no `--cgroup-manager` option, and uses cgroupfs by default.
        return configuration.isRunc
            ? [root]
            : [root, "--cgroup-manager=\(processes.cgroups.isUsable ? "cgroupfs" : "disabled")"]
    }

    var environment: [String] { PortableBuild.environment(for: configuration.runtime) }

    /// Starts a container's program; returns the runtime's error, if any.
    func start(_ paths: ContainerPaths) throws(RunnerError) -> ContainerFailure? {
        // crun hangs if the container dies now, so watch for that; runc notices by itself.
        let sandbox = configuration.isRunc ? nil : paths.recordedSandbox
        let witness = sandbox.flatMap { Descriptor(process: $0.process) }
        let result = try Programs.run(
            sealed.path, options + ["start", "\(paths.id)"], witness: witness,
            environment: environment)
        // Ignore a runtime error if the program did start: a short-lived program may exit before
        // the runtime's `start` command returns.
        return result.code == 0 || paths.wasStarted ? nil : Self.failure(result.output, "start")
    }

    /// Ends all processes of a container whose monitor can't be relied on.
    func destroy(_ paths: ContainerPaths) {
        processes.endAll(paths)
        for process in processes.all(of: paths) { kill(process, SIGKILL) }
        delete(paths)
    }

    /// Has the runtime delete its state for a container, and run the `poststop` hooks.
    func delete(_ paths: ContainerPaths) {
        _ = try? Programs.run(
            configuration.runtime, options + ["delete", "--force", "\(paths.id)"],
            environment: environment)
    }

    /// Maps the runtime's error output to code 127 or 126 (bad command), or 125 (runtime).
    static func failure(_ output: String, _ operation: String) -> ContainerFailure {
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
            "the container runtime could not \(operation) the container: \(text)")
    }
}

extension ContainerFailure {
    /// A failure with code 125, meaning that the container failed rather than its program.
    init(_ message: String) { self.init(code: 125, message: message) }
}
