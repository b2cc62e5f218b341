import ArgumentParser
import Cluster
import ControlAPI
import Foundation
import Glibc
import Model
import Runner
import Secrets

/// Options that `start` and `join` share.
struct DaemonOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Directory for the node's state \(DaemonOptions.dataDirectoryDefault).",
            valueName: "dir"),
        completion: .directory)
    var dataDir: String?

    @Option(
        help: ArgumentHelp(
            "Configuration file of 'option = value' lines. Repeatable.", valueName: "file"),
        completion: .file())
    var config: [String] = []

    @Option(help: "Node name (default: the host name).")
    var name: String?

    @Option(
        help: ArgumentHelp(
            "Address to listen on for other nodes, UDP and TCP (default: 0.0.0.0:7946).",
            valueName: "host:port"))
    var bind: String?

    @Option(
        help: ArgumentHelp(
            """
            Address that other nodes use to reach this one (default: the --bind address; if that \
            is a wildcard, the local address on the route to the seed).
            """, valueName: "host:port"))
    var advertise: String?

    @Option(
        help: ArgumentHelp(
            """
            Serve the HTTP API on this address too, with TLS and API tokens (default: local \
            socket only).
            """, valueName: "host:port"))
    var api: String?

    @Option(
        help: ArgumentHelp(
            "PEM certificate for --api (default: a self-signed certificate).", valueName: "file"),
        completion: .file())
    var apiCert: String?

    @Option(
        help: ArgumentHelp("PEM private key for --api-cert.", valueName: "file"),
        completion: .file())
    var apiKey: String?

    @Flag(help: "Serve --api without TLS or tokens. The address must be on loopback.")
    var apiInsecureLoopback = false

    @Option(
        help: ArgumentHelp(
            """
            Let the members of this Unix group use the node through a local socket. They get the \
            role user: they submit tasks, see the queue, and act on their own tasks only.
            """, valueName: "group"))
    var userGroup: String?

    @Option(
        help: ArgumentHelp(
            "Socket for --user-group (default: \(APIPaths.userSocket), where the client looks).",
            valueName: "path"),
        completion: .file())
    var userSocket: String?

    @Option(
        help: ArgumentHelp(
            "Default root file system for tasks (default: the host's).", valueName: "dir"),
        completion: .directory)
    var rootfs: String?

    @Option(
        help: ArgumentHelp(
            "CPU cores for tasks, such as 4 or 0.5 (default: all).", valueName: "cores"))
    var cpus: String?

    @Option(
        help: ArgumentHelp(
            "Memory for tasks, such as 8G (default: 80% of physical memory).", valueName: "size"))
    var memory: String?

    @OptionGroup var resources: ResourceOptions

    @Option(
        help: ArgumentHelp(
            "Node label that task constraints can match. Repeatable.", valueName: "key=value"))
    var label: [String] = []

    @Option(
        help: ArgumentHelp(
            """
            Timeout preset: lan, wan or local (default: lan). Use the same on all nodes. It sets \
            the timing of failure detection and of task claims. An unreachable node keeps its \
            tasks for 20 s (lan), 40 s (wan) or 5 s (local). In a cluster of one or two nodes it \
            keeps them for 120 s (5 s with local).
            """, valueName: "name"),
        completion: .list(["lan", "wan", "local"]))
    var profile: String?

    @Option(
        help: ArgumentHelp(
            """
            Scheduling policy that decides which node claims a task first: \
            \(StealPolicy.all.map(\.name).joined(separator: ", ")) (default: proportional).
            """, valueName: "name"),
        completion: .list(StealPolicy.all.map(\.name)))
    var stealPolicy: String?

    @Option(
        help: ArgumentHelp(
            "Allow volumes and root file systems under this directory. Repeatable.",
            valueName: "dir"),
        completion: .directory)
    var allowVolume: [String] = []

    @Option(
        help: ArgumentHelp(
            "Allow tasks to add this Linux capability, such as NET_RAW, or ALL. Repeatable.",
            valueName: "cap"))
    var allowCap: [String] = []

    @Flag(help: "Allow tasks to use the host's network.")
    var allowHostNetwork = false

    @Option(help: ArgumentHelp("OCI runtime (default: crun, else runc).", valueName: "program"))
    var runtime: String?

    @Option(
        help: ArgumentHelp(
            """
            Time to keep finished tasks, however many there are (default: 7d, but at most the \
            newest 50,000).
            """, valueName: "duration"))
    var retain: String?

    @Option(
        help: ArgumentHelp(
            """
            Log size limit for each task attempt (default: 40M). The oldest lines are dropped \
            first. Each line counts 45 bytes more than its text.
            """, valueName: "size"))
    var logMax: String?

    @Option(
        help: ArgumentHelp(
            "Disk space limit for images on this node (default: 20G).", valueName: "size"))
    var imageMax: String?

    @Option(
        help: ArgumentHelp(
            """
            Disk space limit for task inputs, outputs and stored logs on this node (default: a \
            quarter of the data directory's file system).
            """, valueName: "size"))
    var filesMax: String?

    @Option(
        help: ArgumentHelp(
            "Registry for short image names (default: docker.io).", valueName: "host[:port]"))
    var defaultRegistry: String?

    @Option(
        help: ArgumentHelp(
            "Log level: trace, debug, info, warning or error (default: info).", valueName: "level"),
        completion: .list(["trace", "debug", "info", "warning", "error"]))
    var logLevel: String?

    @Option(
        help: ArgumentHelp(
            "Log format: text, or json for one object per line (default: text).",
            valueName: "format"),
        completion: .list(["text", "json"]))
    var logFormat: String?

    @Flag(help: "Run no tasks on this node. No container runtime is needed.")
    var noTasks = false

    /// How help texts state the default data directory.
    static let dataDirectoryDefault =
        "(default: $MAGPIE_DATA_DIR; else for root the one in /etc/default/magpie, or "
        + "/var/lib/magpie; else ~/.local/share/magpie)"

    /// The absolute path, with the default applied; `ofService` picks the directory for root.
    static func dataDirectory(
        _ wanted: String?, ofService: (ServiceFile) -> String = \.dataDirectory
    ) -> String {
        let environment = ProcessInfo.processInfo.environment
        let chosen = wanted ?? environment["MAGPIE_DATA_DIR"]
        if let chosen, !chosen.isEmpty { return absolute(chosen) }
        if geteuid() == 0 && RootlessUser.current == nil || ServiceStart.isUnit(environment) {
            return ofService(ServiceFile())
        }
        return "\(environment["HOME"] ?? "/")/.local/share/magpie"
    }

    private static func absolute(_ path: String) -> String {
        path.hasPrefix("/")
            ? path : "\(FileManager.default.currentDirectoryPath)/\(path)"
    }

    /// What was given, by the option's name.
    var given: [String: [String]] {
        let options: [(String, [String?])] = [
            ("config", config), ("data-dir", [dataDir]), ("name", [name]), ("bind", [bind]),
            ("advertise", [advertise]), ("api", [api]), ("api-cert", [apiCert]),
            ("api-key", [apiKey]), ("user-group", [userGroup]), ("user-socket", [userSocket]),
            ("api-insecure-loopback", [apiInsecureLoopback ? "true" : nil]), ("rootfs", [rootfs]),
            ("cpus", [cpus]),
            ("memory", [memory]), ("label", label), ("profile", [profile]),
            ("steal-policy", [stealPolicy]),
            ("resource", resources.resource), ("cdi-dir", resources.cdiDir),
            ("allow-volume", allowVolume), ("allow-cap", allowCap),
            ("allow-host-network", [allowHostNetwork ? "true" : nil]),
            ("runtime", [runtime]), ("retain", [retain]),
            ("log-max", [logMax]), ("image-max", [imageMax]), ("files-max", [filesMax]),
            ("log-level", [logLevel]), ("log-format", [logFormat]),
            ("default-registry", [defaultRegistry]), ("no-tasks", [noTasks ? "true" : nil]),
        ]
        var given: [String: [String]] = [:]
        for (option, entries) in options {
            let set = entries.compactMap { $0 }
            if !set.isEmpty { given[option] = set }
        }
        return given
    }
}
