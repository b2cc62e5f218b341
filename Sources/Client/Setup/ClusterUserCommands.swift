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
        guard !Self.isName(name) else { return }
        throw ValidationError("expected one user name of letters, digits, '.', '_' and '-'")
    }

    /// Logs in to the hosts, and has their agents report; `withFellows` adds the cluster's other
    /// saved hosts.
    func open(withFellows: Bool = false) throws -> (hosts: HostGroup, fellows: HostGroup) {
        let spec = try target.spec()
        let access = try target.access(spec)
        let hosts = try access.open(spec.hosts, installs: false)
        hosts.inspectInstalled(locks: true, checksFitness: false)
        try hosts.checkReleases()
        for session in hosts where session.failure == nil && session.report?.cluster == nil {
            session.failure = "it has no node; add it with 'client cluster up'"
        }
        guard withFellows else { return (hosts, []) }
        let unnamed = try SavedCluster().hosts().filter { !spec.hosts.contains($0) }
        let others = try access.open(unnamed, installs: false, beside: hosts)
        others.inspectInstalled(locks: false, checksFitness: false)
        let clusters = hosts.compactMap { $0.report?.cluster }
        return (hosts, others.filter { $0.report?.cluster.map(clusters.contains) == true })
    }

    /// Fails if words after the name may be more people: they are no saved hosts, and have no node.
    func checkForPeople(among hosts: HostGroup, command: String, flags: [String] = []) throws {
        let saved = try SavedCluster().hosts().map(\.host)
        let people = target.hosts.filter { word in
            guard Self.isName(word), name.contains("@") || !word.contains("@"),
                let session = hosts.first(where: { "\($0.host)" == word }),
                !saved.contains(session.host.host)
            else { return false }
            if case .unknown = session.state { return session.facts == nil }
            return session.report?.cluster == nil
        }
        guard !people.isEmpty else { return }
        let rest =
            target.hosts.filter { !people.contains($0) } + (target.file.map { ["-f", $0] } ?? [])
            + (target.rootless ? ["--rootless"] : []) + flags
        let lines = ([name] + people).map { Shell.line(["client", "cluster", command, $0] + rest) }
        throw ClientFailure(
            "\(command) takes one person and then hosts, so it took "
                + "\(people.joined(separator: " and ")) for \(people.count == 1 ? "a host" : "hosts"); "
                + "for several people, run: \(lines.joined(separator: "; "))")
    }

    /// Offers a group that these commands can change, where only a directory service could.
    func offerOwnGroup(on hosts: HostGroup) {
        let bound = hosts.filter {
            $0.reply.needsDirectory == true && $0.report?.options?["user-group"] != [Self.ownGroup]
        }
        guard !bound.isEmpty else { return }
        Output.notice(
            "or admit only those whom you then name with 'add-user': \(Self.ownGroupCommand(bound))"
        )
    }

    /// The command that gives the nodes of `hosts` the group that `up` creates.
    static func ownGroupCommand(_ hosts: HostGroup) -> String {
        OptionChange("user-group", to: ownGroup, on: hosts.map { "\($0.host)" }).command
    }

    static let ownGroup = "magpie"

    private static func isName(_ word: String) -> Bool {
        !word.isEmpty && word.first != "-" && word.utf8.count <= TaskSpec.submitterSizeBytesMax
            && word.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-@".contains($0)) }
    }
}

/// `client cluster add-user`: lets a person use the cluster through each of its hosts.
struct ClusterAddUserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add-user", abstract: "Let a person use the cluster, on every host.",
        discussion: """
            Adds an existing account to the group of each node that runs as root, which needs sudo. \
            Name one person at a time. Hosts that 'up' adds later admit the same people.

            The owner of a rootless node can act as an admin. So this is refused while someone \
            without sudo on the other hosts has one, unless you add --trust-rootless.
            """)

    @OptionGroup var user: UserArguments
    @OptionGroup var trust: TrustArguments

    func run() throws {
        let name = user.name
        let (hosts, fellows) = try user.open(withFellows: true)
        if hosts.contains(where: { $0.failure == nil && $0.report?.users != nil }) {
            try trust.check(RootlessOwners(hosts + fellows).exposure(admitting: name))
        }
        hosts.each { try $0.ask(.admit(name)) }
        let doors = hosts.filter { $0.failure == nil && $0.report?.users != nil }
        let admitted = doors.filter { $0.reply.userID != nil }
        let usualID = admitted.first?.reply.userID
        for session in hosts { Output.line(line(for: session, usualID: usualID)) }
        let ids = Dictionary(grouping: admitted) { $0.reply.userID ?? 0 }
        if ids.count > 1 {
            let places = ids.sorted { $0.key < $1.key }.map { "\($0) on \($1.names)" }
            Output.notice(
                "warning: \(name) has the UID \(places.joined(separator: ", and ")); a task with a "
                    + "volume does not run where its UID is someone else's, so make them equal "
                    + "with 'sudo usermod --uid' and 'sudo groupmod --gid', through a spare number if two are swapped"
            )
        }
        user.offerOwnGroup(on: hosts)
        try user.checkForPeople(
            among: hosts, command: "add-user",
            flags: trust.trustRootless ? ["--trust-rootless"] : [])
        guard let first = admitted.first else {
            guard !hosts.haveFailed else {
                throw ClientFailure("no host has admitted \(name); repair that, and run this again")
            }
            throw ClientFailure(
                doors.isEmpty
                    ? "only a node that runs as root, with --user-group, admits users; instead, give "
                        + "\(name) a token from 'daemon api-token --role user --name \(name)', for 'client login'"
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
            let rest = "so \(name) enters through other hosts"
            guard session.isRoot == true else { return "\(host): its node is rootless, \(rest)" }
            return "\(host): its node has no --user-group, \(rest); to give it one, run: "
                + UserArguments.ownGroupCommand([session])
        }
        return session.reply.userID.map { "\(host): admits \(name) (UID \($0))" }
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
        let hosts = try user.open().hosts
        guard name != "root", !hosts.contains(where: { $0.facts?.user == name }) else {
            throw ClientFailure("you log in as \(name) or act as them; have another admin do this")
        }
        let members = hosts.filter { $0.failure == nil && $0.report?.node != nil }
        // Close the doors first, so that no new task follows the canceled ones.
        hosts.each { try $0.ask(.dismiss(name)) }
        let member = members.first { $0.report?.hasQuorum == true } ?? members.first
        let stopped = Result {
            guard let member else { throw ClientFailure("no node runs; start one") }
            return try member.ask(.stopWork(of: name), isQuiet: true).notes
        }
        Output.lines((try? stopped.get()) ?? [])
        report(hosts)
        try user.checkForPeople(among: hosts, command: "remove-user")
        let work = try stopped.mapError {
            ClientFailure("the work of \(name) was not stopped: \(ClientFailure($0).message)")
        }.get()
        guard !hosts.haveFailed else {
            throw ClientFailure("\(name) may still have access; repair that, and run this again")
        }
        guard
            !work.isEmpty
                || hosts.contains(where: { $0.reply.userID != nil || !$0.reply.notes.isEmpty })
        else {
            throw ClientFailure("no host knows a user, token or task of the name \(name)")
        }
        // A node that is down admits the person again when it returns.
        let rest = ClusterPlan.otherMembers(than: hosts.compactMap(\.report), where: \.isMember)
        guard rest.isEmpty else {
            throw ClientFailure(
                "\(name) may still enter through \(rest.joined(separator: ", ")); name their hosts in "
                    + "this command, or evict nodes that are gone for good")
        }
        Output.line("\(name) has no access, tasks or schedules now")
    }

    private func report(_ hosts: HostGroup) {
        for session in hosts {
            if let failure = session.failure { Output.line("FAILED \(session.host): \(failure)") }
        }
        user.offerOwnGroup(on: hosts)
        let listing = hosts.filter {
            $0.report?.options?["node-admin"]?.contains(user.name) == true
        }
        guard !listing.isEmpty else { return }
        Output.notice(
            "\(listing.names): --node-admin still names \(user.name); name the others with "
                + "'client cluster up --set node-admin=NAME'")
    }
}
