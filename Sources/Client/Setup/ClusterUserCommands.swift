import APIClient
import ArgumentParser
import Console
import ControlAPI
import Model

/// The arguments that name a person, and the hosts on which their access changes.
struct UserArguments: ParsableArguments {
    @Argument(help: "The person's Unix user name on the hosts.") var name: String
    @OptionGroup var target: HostArguments

    func validate() throws {
        guard !name.isEmpty, name.first != "-", name.utf8.count <= TaskSpec.submitterSizeBytesMax,
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-@".contains($0)) })
        else { throw ValidationError("expected a user name of letters, digits, '.', '_' and '-'") }
    }

    /// Logs in to the hosts, and has their agents report.
    func open() throws -> HostGroup {
        let spec = try target.spec()
        let hosts = try target.access(spec).open(spec.hosts, installs: false)
        hosts.inspectInstalled(locks: true, checksFitness: false)
        for session in hosts where session.failure == nil && session.report?.cluster == nil {
            session.failure = "it has no node; add it with 'client cluster up'"
        }
        return hosts
    }
}

/// `client cluster add-user`: lets a person use the cluster through each of its hosts.
struct ClusterAddUserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add-user", abstract: "Let a person use the cluster, on every host.",
        discussion: """
            Adds an existing account to the group of each node that runs as root, which needs sudo. \
            Hosts that 'up' adds later admit the same people.
            """)

    @OptionGroup var user: UserArguments

    func run() throws {
        let (name, hosts) = (user.name, try user.open())
        hosts.each { try $0.ask(.admit(name)) }
        let doors = hosts.filter { $0.failure == nil && $0.report?.users != nil }
        let admitted = doors.filter { $0.userID != nil }
        let usualID = admitted.first?.userID
        for session in hosts { Output.line(line(for: session, usualID: usualID)) }
        let ids = Dictionary(grouping: admitted) { $0.userID ?? 0 }
        if ids.count > 1 {
            let places = ids.sorted { $0.key < $1.key }.map { "\($0) on \($1.names)" }
            Output.notice(
                "warning: \(name) has the UID \(places.joined(separator: ", and ")); a task with a "
                    + "volume does not run where its UID is someone else's, so make them equal "
                    + "with 'sudo usermod --uid' and 'sudo groupmod --gid', through a spare number if two are swapped"
            )
        }
        guard let first = admitted.first else {
            throw ClientFailure(
                doors.isEmpty && !hosts.haveFailed
                    ? "only a node that runs as root admits users; instead, give \(name) a token from "
                        + "'daemon api-token --role user --name \(name)', for 'client login'"
                    : "no host has admitted \(name); check the spelling, or create the account")
        }
        let door = first.host.withoutUser
        Output.error("now \(name) runs, on their own machine: client cluster use \(name)@\(door)")
        guard !hosts.haveFailed else { throw ClientExit(1) }
    }

    private func line(for session: HostSession, usualID: UInt32?) -> String {
        let (name, host) = (user.name, session.host)
        if let failure = session.failure { return "FAILED \(host): \(failure)" }
        guard session.report?.users != nil else {
            let cause = session.isRoot == true ? "has no --user-group" : "is rootless"
            return "\(host): its node \(cause), so \(name) enters through other hosts"
        }
        return session.userID.map { "\(host): admits \(name) (UID \($0))" }
            ?? "\(host): has no account \(name); run there 'sudo useradd --create-home "
            + "\(usualID.map { "--uid \($0) " } ?? "")\(name)', and then this command again"
    }
}

/// `client cluster remove-user`: takes a person's access away, and stops their work.
struct ClusterRemoveUserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove-user",
        abstract: "Take a person's access away, and stop their tasks and schedules.",
        discussion: """
            Also revokes the API tokens of that name, and lists the data sets and results that the \
            person leaves. Their accounts, files and usage stay.
            """)

    @OptionGroup var user: UserArguments

    func run() throws {
        let name = user.name
        let hosts = try user.open()
        guard name != "root", !hosts.contains(where: { $0.facts?.user == name }) else {
            throw ClientFailure("you log in as \(name) or act as them; have another admin do this")
        }
        let members = hosts.filter { $0.failure == nil && $0.report?.node != nil }
        // Close the doors first, so that no new task follows the canceled ones.
        hosts.each { try $0.ask(.dismiss(name)) }
        guard let member = members.first(where: { $0.report?.hasQuorum == true }) ?? members.first
        else {
            report(hosts)
            throw ClientFailure("no node runs, so the work of \(name) was not stopped; start one")
        }
        let work = try member.ask(.stopWork(of: name), isQuiet: true).notes
        Output.lines(work)
        report(hosts)
        guard !hosts.haveFailed else {
            throw ClientFailure("\(name) may still have access; repair that, and run this again")
        }
        guard !work.isEmpty || hosts.contains(where: { $0.userID != nil || $0.hasNotes }) else {
            throw ClientFailure("no host knows a user, token or task of the name \(name)")
        }
        let rest = ClusterPlan.otherMembers(than: hosts.compactMap(\.report))
        guard rest.isEmpty else {
            throw ClientFailure(
                "\(name) may still enter through \(rest.joined(separator: ", ")); name their hosts in this command"
            )
        }
        Output.line("\(name) has no access, tasks or schedules now")
    }

    private func report(_ hosts: HostGroup) {
        for session in hosts {
            if let failure = session.failure { Output.line("FAILED \(session.host): \(failure)") }
        }
        let listing = hosts.filter {
            $0.report?.options?["node-admin"]?.contains(user.name) == true
        }
        guard !listing.isEmpty else { return }
        Output.notice(
            "\(listing.names): --node-admin still names \(user.name); name the others with "
                + "'client cluster up --set node-admin=NAME'")
    }
}
