import APIClient
import ArgumentParser
import Console
import ControlAPI

/// Finds whose work a change would open to the owners of rootless nodes (decision 141).
///
/// Every node is trusted, so the owner of a rootless one is an admin of the whole cluster.
struct RootlessOwners {
    /// A host that has a node, or is about to get one.
    struct Host {
        let name: String
        /// The user who has logged in.
        let login: String
        let isRoot: Bool
        let report: HostReport
    }

    /// Who could read whose work, and how to prevent it.
    struct Exposure {
        let text: String
        let remedy: String
    }

    let hosts: [Host]

    /// The most people or nodes that a message names.
    private static let shownMax = 5

    /// What admitting a person would expose.
    func exposure(admitting name: String) -> Exposure? {
        exposure(of: Set([name]).subtracting(admins), to: rootless, unseen: unseenNodes)
    }

    /// What `up` would expose, by adding a rootless node or a group with further people.
    ///
    /// A mix that exists already does not count, so that it blocks no upgrade.
    var exposureByUp: Exposure? {
        let settled = hosts.filter {
            $0.report.cluster != nil && $0.report.changes["user-group"] == nil
        }
        let all = people(on: hosts)
        guard all == people(on: settled) else {
            return exposure(of: all, to: rootless, unseen: unseenNodes)
        }
        return exposure(of: all, to: rootless.filter { $0.report.cluster == nil }, unseen: [])
    }

    /// The logins that have root on a host, and so are admins in any case.
    private var admins: Set<String> { Set(hosts.filter(\.isRoot).map(\.login) + ["root"]) }

    private var members: [NodeView] { hosts.flatMap(\.report.members) }

    private var rootless: [Host] {
        let evicted = members.filter { $0.state == .evicted }.map { Optional($0.id) }
        return hosts.filter {
            !$0.isRoot && !admins.contains($0.login) && !evicted.contains($0.report.nodeID)
        }
    }

    /// The names of the nodes on none of the hosts; no node tells its peers whether it is rootless.
    private var unseenNodes: [String] {
        ClusterPlan.otherMembers(than: hosts.map(\.report), where: \.isMember)
    }

    private func people(on hosts: [Host]) -> Set<String> {
        let names = hosts.flatMap { host -> [String] in
            guard let users = host.report.users else { return [] }
            // A directory service may not list a group's members, and none lists primary ones.
            let group = (host.report.changes["user-group"] ?? host.report.options?["user-group"])?
                .last
            guard users.isEmpty, let group, group != UserArguments.ownGroup, !admins.contains(group)
            else { return users }
            return ["the group \(group)"]
        }
        return Set(names).subtracting(admins)
    }

    private func exposure(of people: Set<String>, to owned: [Host], unseen: [String]) -> Exposure? {
        guard !people.isEmpty, !owned.isEmpty || !unseen.isEmpty else { return nil }
        let owners =
            owned.map { "\($0.login) (rootless node on \($0.name))" }
            + unseen.map { "the owner of the node \($0) (if it is rootless)" }
        var remedies: [String] = []
        let (joiners, present) = (
            owned.filter { $0.report.cluster == nil }.map(\.name),
            owned.filter { $0.report.cluster != nil }.map(\.name)
        )
        if !joiners.isEmpty { remedies.append("leave out \(joiners.joined(separator: ", "))") }
        if !present.isEmpty {
            remedies.append(
                "run '\(Shell.line(["client", "cluster", "down", "--delete-data"] + present))'")
        }
        if !unseen.isEmpty { remedies.append("name the host of each node, or evict the node") }
        return Exposure(
            text: "\(Self.list(owners)) can act as an admin, and read the logs and files of "
                + "everyone, such as \(Self.list(people.sorted()))",
            remedy: remedies.joined(separator: ", and "))
    }

    private static func list(_ names: [String]) -> String {
        Array(names.prefix(shownMax)).listed(of: names.count)
    }
}

extension RootlessOwners {
    init(_ sessions: HostGroup) {
        hosts = sessions.compactMap { session in
            guard let report = session.report, let login = session.facts?.user,
                report.cluster != nil || report.obstacle == nil && session.build != nil
            else { return nil }
            return Host(
                name: "\(session.host)", login: login, isRoot: session.isRoot == true,
                report: report)
        }
    }
}

/// The consent to a cluster that has both users and other people's rootless nodes.
struct TrustArguments: ParsableArguments {
    @Flag(help: "Accept that the owners of rootless nodes can read all users' work.")
    var trustRootless = false

    /// Names the exposure, and fails without consent.
    func check(_ exposure: RootlessOwners.Exposure?) throws {
        guard let exposure else { return }
        guard !trustRootless else { return Output.notice(exposure.text) }
        throw ClientFailure(
            "refused, since \(exposure.text); \(exposure.remedy), or accept that with --trust-rootless"
        )
    }
}
