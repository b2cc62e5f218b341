import Gossip
import Lock
import Model

/// A majority of the lock's voters is unreachable from this node.
struct QuorumLoss: CustomStringConvertible {
    /// The names of the unreachable voters.
    private let unreachable: [String]
    private let total: Int

    /// `nil` while a majority is reachable, or no voter is known.
    init?(_ lock: LockNode, _ membership: Membership) {
        let voters = lock.voters
        let missing = voters.filter { $0 != membership.id && !membership.isReachable($0) }
        total = voters.count
        guard total > 0, total - missing.count <= total / 2 else { return nil }
        unreachable = missing.map(membership.displayName).sorted()
    }

    var description: String {
        "waiting for lock quorum (\(unreachable.count) of \(total) voters unreachable)"
    }

    /// What an operator can do.
    ///
    /// Forcing a quorum while the voters run elsewhere makes two clusters.
    var remedy: String {
        let (nodes, they) = unreachable.count == 1 ? ("node", "it is") : ("nodes", "they are")
        return "start or reconnect \(nodes) \(unreachable.joined(separator: ", ")); only if "
            + "\(they) permanently lost and switched off, run 'daemon recover-lock' on a "
            + "surviving node"
    }

    var wait: WaitReason { WaitReason(.noQuorum, description, remedy: remedy) }

    /// What a request that the lock has not answered is waiting for.
    static func describeWait(_ lock: LockNode, _ membership: Membership) -> String {
        QuorumLoss(lock, membership)?.description ?? "waiting for the lock's voters"
    }
}
