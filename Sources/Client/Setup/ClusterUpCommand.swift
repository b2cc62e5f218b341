import OperatingSystem
import Model
import APIClient
import ArgumentParser
import Console
import ControlAPI
import Foundation

/// `client cluster up`: starts a cluster, adds hosts, applies options or upgrades.
struct ClusterUpCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "up", abstract: "Start a cluster, add hosts, apply options or upgrade.",
        discussion: """
            Copies this build to the hosts, and starts and joins their daemons: as root where you \
            are root or have sudo, and rootless elsewhere. Running nodes restart one at a time, and \
            their tasks go on. If they are more than one release behind, all of them stop first, \
            after a question. A host or an option that you leave out stays as it is.

            Examples:
              client cluster up gpu1 gpu2 lab@gpu3 --set allow-host-network
              client cluster up -f cluster.toml
            """)

    @OptionGroup var target: HostArguments

    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "Option of 'daemon start' for all hosts; 'NAME+=VALUE' adds to a list, and "
                + "'NAME=' restores the default. Repeatable.",
            valueName: "name[=value]"))
    var assignments: [String] = []

    @Flag(help: "Check the hosts and show the plan, but change nothing.")
    var dryRun = false

    @Flag(help: "Start a separate cluster, instead of adding empty hosts to the saved one.")
    var new = false

    @Option(
        help: ArgumentHelp(
            "Unpacked archive for the hosts of its architecture (default: this client's). "
                + "Repeatable.", valueName: "dir"),
        completion: .directory)
    var build: [String] = []

    @OptionGroup var trust: TrustArguments

    @Flag(name: .shortAndLong, help: "Stop all nodes without asking, if the upgrade needs that.")
    var yes = false

    func run() async throws {
        var spec = try await spec()
        let build = try BuildChoice(build)
        try build.check(spec)
        let unnamed = try SavedCluster().hosts().filter { !spec.hosts.contains($0) }
        let access = try target.access(spec)
        Output.error("checking \(spec.hosts.map(\.description).joined(separator: ", "))")
        let hosts = try access.open(spec.hosts, installs: true)
        install(build, on: hosts)
        defer { if dryRun { hosts.all { try? $0.discardCopy() } } }
        hosts.each { try $0.startAgent() }
        hosts.inspect(for: spec, locks: !dryRun)
        let others = try access.open(new ? [] : unnamed, installs: false, beside: hosts)
        others.inspectInstalled(locks: false)
        let cluster = hosts.lazy.compactMap { $0.report?.cluster }.first
        let fellows = others.filter { cluster == nil || $0.report?.cluster == cluster }
        if target.file == nil { Self.inherit(&spec, hosts, from: hosts + fellows) }

        if !spec.additions.isEmpty {
            for session in hosts { spec.extend(session.report, of: session.host) }
            hosts.inspect(for: spec, locks: false)
        }
        let plan = try ClusterPlan(
            hosts.map { ("\($0.host)", $0.state) },
            others: fellows.map { ("\($0.host)", $0.state) },
            build: build.stamp, isSeparate: new)
        show(plan, hosts)
        try trust.check(RootlessOwners(hosts + fellows).exposureByUp)
        guard !dryRun else { throw ClientExit(plan.skipsHosts ? 1 : 0) }
        if plan.steps.contains(.leap), !yes { try Self.confirmStop() }
        try await Rollout(hosts: hosts, others: fellows, plan: plan, spec: spec).run()

        let table = ClusterTable(hosts, isWhole: fellows.isEmpty)
        Output.lines([""] + table.lines)
        if plan.steps.contains(.bootstrap) || plan.steps.contains(.join), table.isAllUp {
            Output.error(
                "for what else a host lacks, run 'daemon doctor' there, as its node's user")
        }
        if plan.steps.contains(.bootstrap), table.isAllUp, spec.settings.isEmpty {
            Output.error(
                "for tasks on several nodes, or with internet access: client cluster up "
                    + "--set allow-host-network --set allow-outbound-network")
        }
        Self.warnOfPython(hosts)
        try Self.save(hosts + others)
        let member = hosts.first { $0.report?.node != nil }
        await SavedCluster.warnIfHidden(member?.host, node: member?.report?.nodeID)
        guard table.isAllUp else {
            // A daemon that refuses to start names its flags.
            let hasRefused = hosts.contains { $0.report != nil && $0.failure != nil }
            throw ClientFailure(
                "cluster up is incomplete; repair what has failed, and run it again"
                    + (hasRefused ? " (for a daemon's --OPTION, add --set OPTION=VALUE)" : ""))
        }
    }

    private func spec() async throws -> ClusterSpec {
        var target = target
        if !assignments.isEmpty, !new, !target.rootless, target.file == nil {
            for (index, word) in target.hosts.enumerated() {
                target.hosts[index] = try await Self.savedHost(ofNode: word)?.node ?? word
            }
        }
        var spec = try target.spec()
        spec.add(assignments: assignments)
        return spec
    }

    /// Finds the saved ssh host of the node `name`; its ssh address may differ from that name.
    private static func savedHost(ofNode name: String) async throws -> SSHHost? {
        let saved = try SavedCluster().hosts()
        guard (try? SSHHost(name))?.host == name, !saved.contains(where: { "\($0)" == name })
        else { return nil }
        let namesakes = saved.filter { $0.host == name }
        if namesakes.count == 1 { return namesakes[0] }
        for host in saved {
            guard let connection = try? Connection(host.node),
                let nodes = try? await connection.nodes()
            else { continue }
            guard nodes.contains(where: { $0.name == name }) else { break }
            if (try? await connection.health())?.node == name { return host }
        }
        return nil
    }

    /// Installs the build, first on one host per shared home folder so that the others reuse it.
    private func install(_ build: BuildChoice, on hosts: HostGroup) {
        guard !dryRun else { return hosts.each { try build.install(on: $0, keeps: false) } }
        var homes: Set<String?> = []
        let first = hosts.filter { $0.isRoot != false || homes.insert($0.facts?.home).inserted }
        for group in [first, hosts] { group.each { try build.install(on: $0) } }
    }

    private static func inherit(_ spec: inout ClusterSpec, _ hosts: HostGroup, from all: HostGroup)
    {
        let (joiners, reports) = (
            hosts.filter { $0.report?.cluster == nil }, all.compactMap(\.report)
        )
        for joiner in joiners {
            guard let report = joiner.report else { continue }
            spec.add(defaults: InheritedOptions.among(reports, for: report), for: joiner.host)
            guard joiner.isRoot == true else { continue }
            spec.add(defaults: InheritedOptions.nodeAdmins(among: reports), for: joiner.host)
        }
        joiners.inspect(for: spec, locks: false)
    }

    private func show(_ plan: ClusterPlan, _ hosts: HostGroup) {
        var table = Table(header: ["HOST", "RUNS AS", "PLAN FOR \(plan.build)"])
        table.rows += zip(hosts, plan.steps).map { session, step in
            [
                "\(session.host)", session.isRoot.map { $0 ? "root" : "rootless" } ?? "-",
                plan.describe(step, session.report, to: session.build),
            ]
        }
        Output.lines(table.lines)
        let leapers = zip(hosts, plan.steps).filter { $1 == .leap }.map(\.0)
        if !leapers.isEmpty { Self.announce(leapOf: leapers) }
        let busy = zip(hosts, plan.steps).filter { $1 == .restart && $0.report?.node?.running != 0 }
        guard !busy.isEmpty else { return }
        Output.error(
            "tasks on \(busy.map(\.0).names) go on, but a restart ends their 'client exec', piped "
                + "input, and MPICH or srun steps between nodes")
    }

    private static func announce(leapOf hosts: HostGroup) {
        Output.error(
            "nodes that are more than one release behind cannot upgrade one by one, so those on "
                + "\(hosts.names) stop first; their data, queue and schedules are kept")
        let count = hosts.reduce(0) { $0 + ($1.report?.node?.running ?? 0) }
        guard count > 0 else { return }
        Output.error(
            "running tasks (\(count)) are treated as in an outage: they go on once their node is "
                + "back, but one that cannot pause may start over, or is lost with --restart never; "
                + "to let them finish, run 'nodes drain' with their release's client")
    }

    private static func confirmStop() throws {
        guard isatty(STDIN_FILENO) != 0, isatty(STDERR_FILENO) != 0 else {
            throw ClientFailure("no node was changed; to stop and upgrade them, add --yes")
        }
        Output.error("Stop and upgrade these nodes? [y/N]")
        guard ["y", "yes"].contains(readLine()?.lowercased()) else {
            throw ClientFailure("no node was changed")
        }
    }

    /// Warns about hosts that lack the Python version needed by this machine's virtual
    /// environments.
    private static func warnOfPython(_ hosts: HostGroup) {
        guard let found = Programs.locate("python3"), case let path = Files.realPath(found),
            let python = SystemPython(path: path)
        else { return }
        let lacking = hosts.filter {
            $0.report?.node != nil && $0.facts?.architecture == .current
                && $0.facts?.pythons.contains(path) == false
        }
        guard !lacking.isEmpty else { return }
        Output.error(
            "\(lacking.names): no \(path), which this machine's virtual environments need; \(python.remedy)"
        )
    }

    /// Saves the list of the cluster's hosts, keeping saved hosts that may still belong to it.
    private static func save(_ hosts: HostGroup) throws {
        guard let cluster = hosts.lazy.compactMap({ $0.report?.cluster }).first else { return }
        let saved = SavedCluster()
        let former = try saved.read()
        let members = hosts.filter { $0.report?.cluster == cluster }.map(\.host.node)
        let isSame = former.contains(where: members.contains)
        let kept = former.filter { node in
            // A saved host without an ssh session is an alias of another host in this run. Drop it,
            // unless some host failed.
            let session = hosts.first { $0.host.node == node }
            let isUnknown =
                session.map { $0.report == nil && $0.failure != nil } ?? hosts.haveFailed
            return members.contains(node) || isSame && isUnknown
        }
        let nodes = kept + members.filter { !kept.contains($0) }
        guard nodes != former else { return }
        try saved.write(nodes)
        let logins = Set(
            hosts.filter { members.contains($0.host.node) }.compactMap { $0.facts?.user })
        if logins.count > 1 {
            Output.error(
                "you log in as \(logins.sorted().joined(separator: " and ")); if a node fails, a "
                    + "running command goes on only through a host with the same login")
        }
        let dropped = former.filter { !nodes.contains($0) }.joined(separator: ", ")
        Output.error(
            "saved the hosts in \(saved.file)\(dropped.isEmpty ? "" : ", without \(dropped)"); "
                + "try: client run echo hello")
    }
}
