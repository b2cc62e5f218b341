import OperatingSystem
import Foundation
import Glibc

/// Runs containers without Magpie, as a baseline for the cost of the machine and its tools.
///
/// Every function here blocks, so call it on a thread that may block.
struct HandMade: Sendable {
    /// The folder for OCI bundles and the tools' state.
    let folder: String
    /// The `magpie-launch` prefix for commands, which may hide a cgroup hierarchy from the runtime.
    let entrance: [String]
    let runtime: String
    let conmon: String
    /// The OCI configuration of a Magpie container, with its compiled seccomp filter.
    let configuration: Data
    /// The read-only root file system of all the containers.
    let root: String

    private static let groupName = "magpie-bench"

    // MARK: Ways

    /// Starts `/bin/true` and waits for its end.
    func spawn() throws { try HandMade.run("/bin/true", []) }

    /// Runs a container with `crun run`, which compiles the seccomp filter itself.
    func run(_ id: String) throws {
        let bundle = try bundle(id, isCompiled: false)
        defer { try? FileManager.default.removeItem(atPath: bundle) }
        try enter(runtime, options + ["run", "-b", bundle, id])
    }

    /// Runs a container in Magpie's steps: conmon, create, start, wait, delete.
    func monitored(_ id: String) throws {
        let bundle = try bundle(id, isCompiled: true)
        defer { try? FileManager.default.removeItem(atPath: bundle) }
        var monitor = Invocation(
            helper: entrance[0],
            Array(entrance.dropFirst()) + [conmon] + monitorOptions(id, bundle),
            environment: ["_OCI_SYNCPIPE=3"])
        let report = try monitor.pipe(\.extra)
        let launcher = try monitor.start()
        let text = String(decoding: report.read() ?? [], as: UTF8.self)
        guard launcher.wait().code == 0, text.contains("\"data\":"), !text.contains("-1") else {
            throw BenchFailure("conmon: \(text)")
        }
        try HandMade.run(runtime, options + ["start", id])
        // conmon keeps the pipe open until it has written its exit file and exits.
        while report.read() != nil {}
        try HandMade.run(runtime, options + ["delete", "--force", id])
    }

    /// `podman run --rm`, with its own defaults.
    func podman(_ program: String) throws {
        let run = "/run/magpie-bench-\(getpid())"
        try enter(
            program,
            [
                "--root", "\(folder)/podman", "--runroot", "\(run)/run", "--tmpdir", "\(run)/tmp",
                "--storage-driver", "vfs", "--runtime", runtime, "--cgroup-manager", "cgroupfs",
                "run", "--rm", "--network", "none", "--ulimit", "nofile=256:256", "--ulimit",
                "nproc=1024:1024", "--read-only", "-v", "/usr:/usr:ro", "--rootfs", root,
                "/usr/bin/true",
            ])
    }

    /// Removes the cgroups and podman's run directory, which the runs leave behind.
    func cleanUp() {
        try? FileManager.default.removeItem(atPath: "/run/magpie-bench-\(getpid())")
        let hierarchies = (try? FileManager.default.contentsOfDirectory(atPath: "/sys/fs/cgroup"))
        for hierarchy in (hierarchies ?? []) + ["."] {
            rmdir("/sys/fs/cgroup/\(hierarchy)/\(HandMade.groupName)")
        }
    }

    // MARK: Parts

    private var options: [String] { ["--root=\(folder)/runtime", "--cgroup-manager=cgroupfs"] }

    private func monitorOptions(_ id: String, _ bundle: String) -> [String] {
        [
            "--api-version", "1", "-c", id, "-u", id, "-n", id, "-r", runtime, "-b", bundle, "-p",
            "\(bundle)/pid", "--conmon-pidfile", "\(bundle)/conmon.pid", "--exit-dir", bundle,
            "--persist-dir", bundle, "--full-attach", "-l", "k8s-file:\(bundle)/log",
            "--log-level", "warning", "--no-sync-log",
        ] + options.flatMap { ["--runtime-arg", $0] }
    }

    private func bundle(_ id: String, isCompiled: Bool) throws -> String {
        let bundle = "\(folder)/\(id)"
        try FileManager.default.createDirectory(
            atPath: bundle, withIntermediateDirectories: true)
        guard
            var object = try JSONSerialization.jsonObject(with: configuration) as? [String: Any],
            var linux = object["linux"] as? [String: Any],
            let namespaces = linux["namespaces"] as? [[String: String]]
        else { throw BenchFailure("the container's configuration can't be read") }
        linux["namespaces"] = namespaces.map { ["type": $0["type"] ?? ""] }
        linux["cgroupsPath"] = "/\(HandMade.groupName)/\(id)"
        object["linux"] = linux
        object["root"] = ["path": root, "readonly": true] as [String: Any]
        if !isCompiled { object["annotations"] = nil }
        let data = try JSONSerialization.data(withJSONObject: object)
        try data.write(to: URL(fileURLWithPath: "\(bundle)/config.json"))
        return bundle
    }

    private func enter(_ program: String, _ arguments: [String]) throws {
        try HandMade.run(entrance[0], Array(entrance.dropFirst()) + [program] + arguments)
    }

    private static func run(_ path: String, _ arguments: [String]) throws {
        let code = try Invocation(helper: path, arguments).start().wait().code
        guard code == 0 else {
            throw BenchFailure("\(path) \(arguments.prefix(12)): ended with \(code)")
        }
    }

}
