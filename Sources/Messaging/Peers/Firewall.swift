package import Model

/// The program that manages a host's firewall; Magpie only prints its commands.
package enum Firewall: String, Sendable {
    case ufw, firewalld, nftables, iptables

    /// The ports that ranks may use; MPI, NCCL and Gloo choose their own.
    package static let rankPorts: ClosedRange<UInt16> = 1_024...65_535
    /// The most networks listed in one printed firewall command.
    private static let networksMax = 16

    /// Instructions for opening closed ports, on a host whose firewall may be unknown.
    ///
    /// `port` is opened to everyone, since the node authenticates its peers. Ranks authenticate
    /// nobody, so their ports are opened only to the networks of `rankPeers`.
    package static func remedy(
        _ firewall: Firewall?, on host: String, port: UInt16?, rankPeers: [PeerAddress]
    ) -> String {
        let networks = Set(rankPeers.map(network)).sorted().prefix(networksMax)
        guard let firewall else {
            return
                "\(host) has no firewall that Magpie knows; check its address, and have the network's "
                + "admin open " + (port.map { "\($0)/tcp and \($0)/udp" } ?? "those ports")
                + " between the nodes"
        }
        let commands =
            (port.map(firewall.opening) ?? []) + networks.map(firewall.admitting)
            + (firewall == .firewalld ? ["firewall-cmd --reload"] : [])
        let lasts = firewall == .ufw || firewall == .firewalld
        return "on \(host), \(lasts ? "" : "add this to the saved rules too, and ")run: "
            + commands.map { "sudo \($0)" }.joined(separator: " && ")
    }

    private static func network(of peer: PeerAddress) -> String {
        let kept = peer.ip.count == 4 ? 3 : 8
        let ip = peer.ip.enumerated().map { $0.offset < kept ? $0.element : 0 }
        return "\(PeerAddress(ip: ip, port: 0).host)/\(8 * kept)"
    }

    private func opening(_ port: UInt16) -> [String] {
        switch self {
        case .ufw: ["ufw allow \(port)"]
        case .firewalld: ["firewall-cmd --permanent --add-port=\(port)/tcp --add-port=\(port)/udp"]
        case .nftables:
            ["tcp", "udp"].map { "nft insert rule inet filter input \($0) dport \(port) accept" }
        case .iptables:
            ["tcp", "udp"].map { "iptables -I INPUT -p \($0) --dport \(port) -j ACCEPT" }
        }
    }

    private func admitting(_ network: String) -> String {
        let (low, high, six) = (
            Self.rankPorts.lowerBound, Self.rankPorts.upperBound,
            network.contains(":" as Character) ? "6" : ""
        )
        return switch self {
        case .ufw: "ufw allow from \(network) to any port \(low):\(high) proto tcp"
        case .firewalld:
            "firewall-cmd --permanent --add-rich-rule='rule family=ipv\(six.isEmpty ? "4" : six) source "
                + "address=\(network) port port=\(low)-\(high) protocol=tcp accept'"
        case .nftables:
            "nft insert rule inet filter input ip\(six) saddr \(network) tcp dport \(low)-\(high) accept"
        case .iptables:
            "ip\(six)tables -I INPUT -s \(network) -p tcp --dport \(low):\(high) -j ACCEPT"
        }
    }
}
