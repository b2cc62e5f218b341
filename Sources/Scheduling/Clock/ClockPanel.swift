package import Model

/// The members whose clocks a node compares with its own.
package struct ClockPanel: Equatable, Sendable {
    /// How many peers a node asks, however large the cluster is.
    static let peersMax = 6

    /// The peers whose clocks this node polls: its reachable successors in ID order, so that all
    /// nodes are polled equally often.
    let peers: [NodeID]
    /// How many voters of the lock are unreachable; they count as not agreeing.
    ///
    /// Other dead members do not count, so they never stop a cluster whose lock works. Counting
    /// voters keeps the minority side of a partition from agreeing on a time by itself.
    let absentVoterCount: Int
    /// Whether most voters are reachable.
    let hasQuorum: Bool
    /// Whether the cluster has other members, dead ones included.
    let hasOtherMembers: Bool
    /// Whether this node has just started, in a cluster with enough peers to outvote its clock.
    ///
    /// Its clock is then least reliable, and unreachable peers are probably just not connected yet.
    package var awaitsPeers = false
}

extension ClockPanel {
    /// Chooses the panel from `reachable`, the peers that answer clock queries, sorted by ID.
    package init(of node: NodeID, reachable: [NodeID], voters: [NodeID], hasOtherMembers: Bool) {
        let first = reachable.firstIndex { $0 > node } ?? 0
        peers = (0..<min(reachable.count, ClockPanel.peersMax)).map {
            reachable[(first + $0) % reachable.count]
        }
        absentVoterCount = voters.count { $0 != node && !reachable.contains($0) }
        hasQuorum = 2 * absentVoterCount < voters.count
        self.hasOtherMembers = hasOtherMembers
    }
}
