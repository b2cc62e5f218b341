import APIClient
import Console
import ControlAPI
import Synchronization

/// Checks that the hosts can connect to each other's nodes, so that results can come back.
struct NetworkCheck {
    /// The hosts to check; each runs the `daemon host agent` of the build being installed.
    let hosts: HostGroup

    private static let codes: Set = ["port_closed", "rank_ports_closed"]

    /// Probes each node from another host, and returns the closed ports by node ID (`nil` if all
    /// are open).
    func closedPorts() -> [String: String?] {
        let running = hosts.filter { $0.failure == nil && $0.report?.node != nil }
        let targets = running.compactMap(\.report)
        let found = Mutex<[String: String?]>([:])
        running.all { session in
            guard running.count > 1, let index = running.firstIndex(where: { $0 === session }),
                case let target = targets[(index + 1) % targets.count], let node = target.node
            else { return }
            let (host, port) = Self.parts(of: node.address)
            let addresses =
                [node.address] + (target.allowsRanks ? ["\(host):\(HostReport.rankPort)"] : [])
            guard let blocked = try? session.ask(.dial(addresses)).blocked else { return }
            found.withLock {
                $0[node.id] = .some(
                    blocked.first.map {
                        $0 == node.address ? "\(port)/tcp" : "the ports of tasks with --nodes"
                    })
            }
        }
        return found.withLock { $0 }
    }

    /// Whether the nodes themselves have detected the ports in `closed`, so that task placement
    /// takes them into account.
    static func agree(_ reports: [HostReport], with closed: [String: String?]) -> Bool {
        reports.allSatisfy { report in
            report.members.allSatisfy { member in
                closed[member.id].map { ($0 != nil) == isClosed(member) } ?? true
            }
                && report.health?.findings.contains { $0.code == "link_closed" } != true
        }
    }

    /// Marks hosts as failed if they have closed ports that `client health` does not report yet.
    func report(_ closed: [String: String?]) {
        for session in hosts {
            guard let node = session.report?.node, case let ports?? = closed[node.id],
                !Self.isClosed(node)
            else { continue }
            session.failure = session.failure ?? Self.text(session, ports)
        }
    }

    /// Marks joining hosts as failed if they cannot connect to any of their sponsor's addresses.
    static func connect(_ joiners: HostGroup, to sponsor: HostSession, options: HostOptions?) {
        guard let report = sponsor.report, var address = report.node?.address else { return }
        let port = parts(of: address).port
        // The first node advertises its default route's address, which may be a VPN's. If joiners
        // can't reach that, try its other addresses.
        if var options, options["advertise"] == nil, report.options?["bind"] == nil,
            report.members.count(where: \.state.isMember) == 1,
            let joiner = joiners.first(where: { $0.failure == nil }),
            !reaches(address, from: joiner),
            let better = (report.addresses ?? []).first(where: {
                reaches("\($0):\(port)", from: joiner)
                    && joiner.report?.addresses?.contains($0) != true
            })
        {
            sponsor.say("\(joiner.host) cannot reach \(address); advertising \(better) instead")
            (options["advertise"], address) = (["\(better):0"], "\(better):\(port)")
            [sponsor].each { [options] in
                try $0.inspect(options)
                try $0.ask(.start(.resume(needsQuorum: true)))
            }
        }
        let cause = "it cannot join: " + text(sponsor, "\(port)/tcp")
        joiners.each { [address] in if !reaches(address, from: $0) { throw ClientFailure(cause) } }
    }

    private static func reaches(_ address: String, from host: HostSession) -> Bool {
        (try? host.ask(.dial([address])).blocked) == []
    }

    static func isClosed(_ node: NodeView) -> Bool { !codes.isDisjoint(with: node.problems ?? []) }

    private static func text(_ host: HostSession, _ ports: String) -> String {
        "\(host.host.host) cannot be reached on \(ports); \(host.report?.firewallRemedy ?? "check its firewall")"
    }

    private static func parts(of address: String) -> (host: String, port: String) {
        let port = address.fields(separatedBy: ":").last ?? ""
        return (String(address.dropLast(port.count + 1)), port)
    }
}
