import Gossip
import Lock
import Model

/// A majority of the lock's voters is unreachable from this node.
struct QuorumLoss: CustomStringConvertible {
    private let unreachable: Int
    private let total: Int

    /// `nil` while a majority is reachable, or no voter is known.
    init?(_ lock: LockNode, _ membership: Membership) {
        let voters = lock.voters
        total = voters.count
        unreachable = voters.count { $0 != membership.id && !membership.isReachable($0) }
        guard total > 0, total - unreachable <= total / 2 else { return nil }
    }

    var description: String {
        "waiting for lock quorum (\(unreachable) of \(total) voters unreachable)"
    }

    /// What a request that the lock has not answered is waiting for.
    static func describeWait(_ lock: LockNode, _ membership: Membership) -> String {
        QuorumLoss(lock, membership)?.description ?? "waiting for the lock's voters"
    }
}
