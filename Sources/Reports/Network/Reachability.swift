import Messaging
import Model

/// Chooses which peers to probe, and derives network faults from the results and peers' reports.
///
/// Each node connects to the next two nodes in ID order, and gossips its failures. A node that
/// neither of its two predecessors can reach reports its own port as closed. Source: decision 110.
package struct Reachability: Sendable {
    /// The result of dialling a peer.
    package enum Outcome: Sendable {
        /// The peer served the probe blob, and its ports for ranks are open if it has any.
        case reached
        /// Only the ports for ranks are closed.
        case rankPortsBlocked
        /// Nothing came back from the peer's port.
        case blocked
        /// The connection opened, but the probe blob's full-size packets did not arrive.
        case stalled
        /// The host is up, but its daemon did not serve the probe blob, as during a restart.
        case unanswered
    }

    private struct Peer {
        var due = Instant.zero
        var wasReached = false
        var failureCount = 0
        var complaint: MachineFault.Kind?
        /// `stallMark`, or the foreign address from which the peer's packets come.
        var evidence: String?
    }

    private struct Target: Hashable {
        let id: NodeID
        let address: PeerAddress
        let hasRanks: Bool

        init(_ node: NodeStatus) {
            (id, address, hasRanks) = (node.id, node.address, node.allowsHostNetwork)
        }
    }

    static let witnessCount = 2
    /// How often a reachable peer is dialled; other peers are dialled at every check.
    static let interval: Duration = .seconds(20)
    private static let stallMark = "stalled"

    private var node = NodeID.none
    private var peers: [Target: Peer] = [:]
    private var witnesses: [NodeStatus] = []
    /// The time between two checks; it grows with the cluster.
    ///
    /// Each check reads all members, and each new neighbour or late answer costs a TLS handshake.
    private(set) var pause = Duration.seconds(1)

    /// Returns the peers to dial now; `members` must be sorted by ID.
    mutating func due(for node: NodeID, among members: [NodeStatus], at now: Instant)
        -> [NodeStatus]
    {
        self.node = node
        pause = .seconds(min(max(members.count / 16, 1), 10))
        let ring = members.filter {
            $0.state == .alive && !$0.address.isLoopback
        }
        let others = ring.firstIndex { $0.id == node }.map { ring[($0 + 1)...] + ring[..<$0] } ?? []
        let targets = others.prefix(Self.witnessCount)
        witnesses = Array(others.suffix(Self.witnessCount))
        peers = targets.map(Target.init).reduce(into: [:]) { $0[$1] = peers[$1] ?? Peer() }
        return targets.filter { peers[Target($0)]?.due ?? now <= now }
    }

    /// Takes the result of a dial; `source` is where the peer's last ping came from.
    mutating func dialled(
        _ member: NodeStatus, _ outcome: Outcome, source: PeerAddress? = nil, at now: Instant
    ) {
        guard var peer = peers[Target(member)] else { return }
        peer.failureCount += 1
        // Report a peer only after several failed probes, so that gossip detects an outage first.
        let failuresMin =
            outcome == .unanswered ? 10 : peer.wasReached || outcome == .stalled ? 4 : 2
        if peer.failureCount >= failuresMin {
            peer.complaint = outcome == .rankPortsBlocked ? .peerRankPortsClosed : .peerClosed
            let isForeign = outcome != .rankPortsBlocked && source?.ip != member.address.ip
            peer.evidence = outcome == .stalled ? Self.stallMark : isForeign ? source?.host : nil
        }
        peers[Target(member)] =
            outcome == .reached ? Peer(due: now + Self.interval, wasReached: true) : peer
    }

    /// This node's closed port, if its witnesses agree on that, and its own complaints.
    func faults(of address: PeerAddress, on machine: some MachineNetwork) -> [MachineFault] {
        let said = witnesses.map { witness in
            witness.faults.first {
                $0.subject == MachineFault.key(of: node) && $0.kind != .peerUDPClosed
            }?.kind
        }
        let complaints = peers.sorted { $0.key.id < $1.key.id }.flatMap { target, peer in
            let key = MachineFault.key(of: target.id)
            return [
                peer.complaint.map { MachineFault($0, key) },
                peer.evidence.map { MachineFault(.peerSeen, "\(key) \($0)") },
            ].compactMap { $0 }
        }
        guard let kind = said.first ?? nil, said.allSatisfy({ $0 == kind }) else {
            return complaints
        }
        let own =
            kind == .peerClosed
            ? MachineFault(.portClosed, obstacle(at: address, on: machine).subject)
            : MachineFault(.rankPortsClosed, machine.firewall?.rawValue ?? "")
        return [own] + complaints
    }

    private func obstacle(at address: PeerAddress, on machine: some MachineNetwork) -> PortObstacle
    {
        let prefix = MachineFault.key(of: node) + " "
        let seen = witnesses.flatMap(\.faults).first {
            $0.kind == .peerSeen && $0.subject.hasPrefix(prefix)
        }
        guard let evidence = seen.map({ String($0.subject.dropFirst(prefix.count)) }) else {
            return .firewall(machine.firewall)
        }
        let own = machine.addresses
        guard evidence != Self.stallMark else {
            return .largePackets(device: own.first { $0.ip == address.ip }?.device ?? "DEVICE")
        }
        return own.contains { PeerAddress(ip: $0.ip, port: 0).host == evidence }
            ? .otherAddress(evidence) : .nat(evidence)
    }
}
