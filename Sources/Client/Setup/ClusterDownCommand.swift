import APIClient
import ArgumentParser
import Console
import ControlAPI
import Glibc

/// `client cluster down`: stops the nodes on the cluster's hosts.
struct ClusterDownCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "down", abstract: "Stop nodes and their tasks, and optionally delete them.",
        discussion: """
            The nodes stay down after a reboot, and 'up' brings them back. If other nodes go on, \
            these first hand over their files and votes. Interrupted tasks start over, or resume \
            from their checkpoints; to let them finish, run 'client nodes drain' first. It \
            lists whose work is affected, and on a terminal asks before it goes on.
            """)

    @OptionGroup var target: HostArguments

    @Flag(
        help: "Also delete the nodes' data, options and programs. Volumes and shared folders stay.")
    var deleteData = false

    @Flag(
        help: """
            Remove a node even if that loses tasks, as with --restart never, and ask nothing. With \
            --delete-data, remove hosts that do not answer from the saved list.
            """)
    var force = false

    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.")
    var yes = false

    func run() throws {
        let spec = try target.spec()
        let hosts = try target.access(spec).open(spec.hosts, installs: false)
        hosts.inspectInstalled(locks: true, checksFitness: false)
        try hosts.checkReleases()
        let silentCount = hosts.count { $0.failure != nil }
        let going = hosts.compactMap(\.report)
        let leavers = hosts.filter {
            $0.report.map { ClusterPlan.leaves($0, among: going, silentCount: silentCount) }
                ?? false
        }
        let notice = DownNotice(leavers: leavers, deletesData: deleteData).lines(for: hosts)
        notice.forEach(Output.error)
        try confirm(hosts, affectsWork: !notice.isEmpty)
        leavers.each(width: 1) { try stop($0, leaves: true) }
        hosts.filter { host in !leavers.contains { $0 === host } }.each {
            try stop($0, leaves: false)
        }
        if deleteData { try delete(hosts) }
        for session in hosts {
            let directory = session.report.flatMap { $0.cluster == nil ? nil : $0.dataDirectory }
            let result = directory.map {
                deleteData
                    ? "deleted" : "stopped; its data stays in \($0), and 'up' starts it again"
            }
            Output.line(
                session.failure.map { "FAILED \(session.host): \($0)" }
                    ?? "\(session.host): \(result ?? "has no node")")
        }
        guard !hosts.haveFailed else { throw ClientExit(1) }
        let rest = ClusterPlan.otherMembers(than: going)
        if !rest.isEmpty { Output.line("the cluster goes on with \(rest.joined(separator: ", "))") }
    }

    /// Asks on a terminal if work is affected, and always before deleting the whole cluster, in case
    /// the user forgot to name a host.
    private func confirm(_ hosts: HostGroup, affectsWork: Bool) throws {
        guard !yes, !force, isatty(STDIN_FILENO) != 0 else { return }
        if deleteData, target.hosts.isEmpty {
            Output.error("Delete all tasks, logs and results on \(hosts.names)? [y/N]")
        } else {
            // A script that hides standard error would wait at a question that nobody sees.
            guard affectsWork, isatty(STDERR_FILENO) != 0 else { return }
            let names = hosts.filter { $0.failure == nil }.names
            Output.error("\(deleteData ? "Stop and delete" : "Stop") the nodes on \(names)? [y/N]")
        }
        guard ["y", "yes"].contains(readLine()?.lowercased()) else {
            throw ClientFailure("nothing was changed")
        }
    }

    private func stop(_ session: HostSession, leaves: Bool) throws {
        guard let report = session.report else { return }
        if let node = report.node {
            let tasks = node.running > 0 ? ", which interrupts its tasks (\(node.running))" : ""
            session.say((leaves ? "leaving the cluster" : "stopping") + tasks)
        }
        try session.ask(.stop(leaves: leaves, losesTasks: force || !leaves))
    }

    private func delete(_ hosts: HostGroup) throws {
        hosts.filter { $0.report != nil }.each { try $0.ask(.delete) }
        hosts.filter { $0.isRoot == true }.each { try $0.uninstall() }
        // Run serially: where hosts share a home folder, the last one removes the programs.
        hosts.filter { $0.isRoot == false }.each(width: 1) { try $0.uninstall() }
        for session in hosts where session.facts == nil {
            session.say(
                force
                    ? "no longer in the saved list; nothing was deleted on it"
                    : "if it is permanently lost, run 'client nodes evict NAME', and repeat this with --force"
            )
        }
        let saved = SavedCluster()
        let gone = hosts.filter { $0.failure == nil || force && $0.facts == nil }
        let rest = try saved.read().filter { node in
            let host = try? SSHHost(node)
            // If a removed host ran a node of this cluster, also forget saved logins to that host
            // under other user names. Otherwise keep those logins: their users may run their own
            // nodes there.
            return !gone.contains {
                $0.host == host
                    || $0.report?.cluster != nil && $0.host.host == host?.host
                        && $0.host.port == host?.port
            }
        }
        if rest.isEmpty { try saved.remove() } else { try saved.write(rest) }
    }
}
