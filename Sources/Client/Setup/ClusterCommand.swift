import APIClient
package import ArgumentParser
import Console
import ControlAPI
import Foundation
import Secrets

/// `client cluster`: sets nodes up through ssh (decision 99).
package struct ClusterCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Set up, share, upgrade and remove a cluster through ssh.",
        discussion: """
            These commands use your own ssh and its configuration. All state is on the hosts, so \
            you can run them again, from any machine.
            """,
        subcommands: [
            ClusterUpCommand.self, ClusterStatusCommand.self, ClusterDownCommand.self,
            ClusterAddUserCommand.self, ClusterRemoveUserCommand.self, ClusterUseCommand.self,
        ])

    /// Creates the command; ArgumentParser requires this initializer.
    package init() {}
}

/// The arguments that select hosts and how to log in to them.
struct HostArguments: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            "Host, as [USER@]HOST[:PORT] (default: those of the file, or of earlier runs of 'up').",
            valueName: "host"))
    var hosts: [String] = []

    @Option(
        name: .shortAndLong,
        help: ArgumentHelp("TOML file of hosts and options.", valueName: "file"),
        completion: .file())
    var file: String?

    @Flag(help: "Use nodes of the login user, even where sudo works.")
    var rootless = false

    @Flag(help: "Read sudo's password from standard input.")
    var sudoPasswordStdin = false

    func spec() throws -> ClusterSpec {
        var spec = ClusterSpec()
        if let file {
            do {
                spec = try ClusterSpec(TextFile(path: file), path: file)
            } catch let error as TextFile.Failure {
                throw ClientFailure("\(file): the file \(error)")
            }
        }
        try spec.add(
            hosts: hosts.isEmpty && file == nil ? SavedCluster().hosts().map(\.node) : hosts)
        guard !spec.hosts.isEmpty else {
            throw ClientFailure(
                file.map {
                    "\($0): no hosts; above any [table], write: hosts = [\"HOST\", \"HOST\"]"
                }
                    ?? "no cluster is saved on this machine; name its hosts, or a file with -f")
        }
        return spec
    }

    func access(_ spec: ClusterSpec) throws -> HostAccess {
        try HostAccess(wantsRootless: rootless || spec.isRootless, readsPassword: sudoPasswordStdin)
    }
}

extension SavedCluster {
    func hosts() throws -> [SSHHost] {
        try read().filter { $0.hasPrefix(SSHHost.scheme) }.compactMap { try? SSHHost($0) }
    }

    /// Warns if `MAGPIE_NODE` or a local daemon takes precedence over the cluster of this host.
    static func warnIfHidden(_ host: SSHHost?, node id: String?) async {
        let environment = ProcessInfo.processInfo.environment
        if let chosen = environment["MAGPIE_NODE"], !chosen.isEmpty {
            return Output.error("commands go to MAGPIE_NODE (\(chosen)) until you unset it")
        }
        guard let host, let first = try? NodeList.endpoints(nil, login: nil, environment).first,
            first.isOnThisMachine, let nodes = try? await Connection(to: first).nodes(),
            !nodes.contains(where: { $0.id == id })
        else { return }
        Output.error(
            "commands go to this machine's daemon, which is not in that cluster; stop it, or add "
                + "-N \(host.node)")
    }
}

/// `client cluster status`: shows the state of each host's node.
struct ClusterStatusCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show each host's node, and what it enforces.",
        discussion: "Exits with 0 if every host's node is up, and with 1 otherwise.")

    enum Form: String, ExpressibleByArgument, CaseIterable {
        case table, json
    }

    @OptionGroup var target: HostArguments

    @Option(name: .shortAndLong, help: ArgumentHelp("Output format.", valueName: "format"))
    var output = Form.table

    func run() throws {
        let spec = try target.spec()
        let hosts = try target.access(spec).open(spec.hosts, installs: false, onlyLooks: true)
        hosts.filter { !$0.hasAgent }.inspectInstalled(locks: false)
        let table = ClusterTable(hosts, isWhole: target.hosts.isEmpty)
        switch output {
        case .table: Output.lines(table.lines)
        case .json: try Output.json(table.rows)
        }
        guard table.isAllUp else { throw ClientExit(1) }
    }
}
