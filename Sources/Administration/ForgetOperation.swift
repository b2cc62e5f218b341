package import Gossip
import Lock
package import Messaging
package import Model

/// Carries out operators' requests to declare a node gone permanently, which releases that node's
/// waiting claims.
package struct ForgetOperation: Sendable {
    /// How many requests may wait for the lock.
    private static let requestsMax = 64
    /// How long a request waits for the lock.
    private static let answerWait: Duration = .seconds(10)

    private var requests: [NodeID: [RequestID]] = [:]

    /// Asks the lock to forget a node that is not reachable.
    package mutating func start(
        _ node: NodeID, for request: RequestID, _ membership: Membership, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard let member = membership.member(node) else { throw .noSuchMember(node) }
        guard !member.state.isInReach else {
            throw Refusal(.conflict, "node \(member.name) is alive; stop its daemon first")
        }
        guard requests.values.reduce(0, { $0 + $1.count }) < ForgetOperation.requestsMax else {
            throw Refusal(.overloaded, "too many forget requests are pending; try again later")
        }
        let isFirst = requests[node] == nil
        requests[node, default: []].append(request)
        guard isFirst else { return [.lock(.forget(node))] }
        let due = now + ForgetOperation.answerWait
        return [.timer(.admin(.forgetUnanswered(node)), due: due), .lock(.forget(node))]
    }

    /// Replies to the waiting clients once the lock has forgotten the node, or refused.
    mutating func answered(
        _ node: NodeID, isRefused: Bool, _ membership: Membership, _ lock: LockNode, at now: Instant
    ) -> [Action] {
        guard isRefused else { return finish(node, .accepted) }
        let left = lock.recoveryLeft(at: now) ?? lock.leaseLeft(of: node, at: now)
        let text =
            "node \(membership.displayName(of: node)) still holds a lease, and its tasks may be "
            + "running; try again when the lease has expired"
            + (left.map { ", in \($0.secondsRoundedUp) s" } ?? "")
        return finish(node, .refused(Refusal(.conflict, text)))
    }

    /// Replies with a timeout; the lock may still forget the node.
    mutating func timedOut(_ node: NodeID, _ membership: Membership, _ lock: LockNode) -> [Action] {
        let remedy = QuorumLoss(lock, membership)?.remedy ?? "try again later"
        let text = "the lock has no quorum: a majority of its voters does not answer; \(remedy)"
        return finish(node, .refused(Refusal(.unavailable, text)))
    }

    private mutating func finish(_ node: NodeID, _ reply: NodeReply) -> [Action] {
        (requests.removeValue(forKey: node) ?? []).map { .reply($0, reply) }
    }
}
