package import Gossip
package import Messaging
package import Model
package import Table

/// Where the connections that are forwarded to a task go.
package struct ForwardTarget: Sendable {
    /// The running attempt.
    package let container: ContainerID
    /// The node that runs the task; `nil` for this node.
    package let peer: (id: NodeID, name: String, address: PeerAddress)?

    /// Finds the attempt to forward a connection to; after the refusal `unavailable`, a retry may
    /// succeed.
    package static func of(_ task: TaskID, _ table: TaskTable, _ membership: Membership) -> Result<
        Self, Refusal
    > {
        guard let record = table.record(task) else { return .failure(.noSuchTask(task)) }
        guard record.state == .running, let attempt = record.latestAttempt else {
            return .failure(
                Refusal(
                    record.state.isTerminal ? .conflict : .unavailable,
                    "task \(task) is not running (\(record.state.rawValue))"))
        }
        let container = ContainerID(task: task, token: attempt.token)
        guard attempt.node != membership.id else {
            return .success(ForwardTarget(container: container, peer: nil))
        }
        let place = "task \(task) is on node \(membership.displayName(of: attempt.node))"
        guard let holder = membership.member(attempt.node), membership.isReachable(holder.id) else {
            return .failure(Refusal(.unavailable, "\(place), which does not answer"))
        }
        return .success(
            ForwardTarget(container: container, peer: (holder.id, holder.name, holder.address)))
    }
}
