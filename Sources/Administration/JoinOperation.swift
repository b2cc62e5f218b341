package import Gossip
package import Messaging
package import Model

/// This node's request to join a cluster.
package struct JoinOperation: Sendable {
    private var request: RequestID?

    /// Asks the seeds to admit this node.
    package mutating func start(
        seeds: [PeerAddress], token text: String, for request: RequestID, _ membership: Membership
    ) throws(Refusal) -> [Action] {
        if membership.isMember { throw Refusal(.conflict, "this node is already a member") }
        if self.request != nil { throw Refusal(.conflict, "this node is already joining") }
        guard let token = JoinToken(text) else {
            throw Refusal(
                .badToken,
                "the join token is malformed; copy all of it, starting at `mgp1-`, or "
                    + Refusal.newTokenAdvice)
        }
        self.request = request
        return [.gossip(.join(seeds: seeds, token: token))]
    }

    /// Handles this node's admission.
    ///
    /// An empty write is queued behind the membership rows, so that the reply waits until they are
    /// on disk. Peers may know the node before that.
    mutating func succeeded() -> [Action] {
        request.take().map { [.persist([], for: .membership($0))] } ?? []
    }

    mutating func failed(_ refusal: Refusal) -> [Action] {
        request.take().map { [.refuse($0, refusal)] } ?? []
    }
}

extension Refusal {
    fileprivate static let newTokenAdvice = "create a new one with `daemon token` on a member"

    static let seedsUnreachable = Refusal(
        .unreachable,
        "no seed answered; check that a daemon runs there, that its port is open for UDP and TCP, "
            + "and that it can reach this node's --advertise address")

    /// Makes the error that explains why a seed did not admit this node.
    init(_ refusal: JoinRefusal) {
        let advice = Refusal.newTokenAdvice
        let rejoin = "join as a new node, with a new --data-dir"
        switch refusal {
        case .wrongCluster:
            self.init(
                .badToken,
                "the seed and the token belong to different clusters; use a seed and a token from "
                    + "the same cluster")
        case .expiredToken:
            self.init(.badToken, "the join token has expired; \(advice)")
        case .badToken:
            self.init(
                .badToken,
                "the join token is not accepted: the member that it names did not issue it, or no "
                    + "longer has a record of it; \(advice)")
        case .unknownInviter:
            self.init(
                .badToken,
                "no seed knows the member that issued the join token; make sure that member can "
                    + "reach the seeds, or create a new token with `daemon token` on a seed")
        case .inviterAsked:
            self.init(
                .unreachable,
                "the member that issued the join token does not answer, and only it can accept the "
                    + "token; make sure it can reach the seeds and this node, or create a new token "
                    + "with `daemon token` on another member")
        case .revokedToken:
            self.init(.badToken, "the join token was revoked; \(advice)")
        case .usedToken:
            self.init(.badToken, "the join token has no uses left; \(advice)")
        case .evicted:
            self.init(
                .badToken,
                "this node's key was evicted from the cluster, and no token can readmit it; \(rejoin)"
            )
        case .retiredKey:
            self.init(
                .badToken,
                "this node is a member, but its key has been rotated and the key in this data "
                    + "directory is no longer valid; \(rejoin)")
        case .evictedInviter:
            self.init(
                .badToken,
                "the join token is invalid because the member that issued it was evicted; \(advice)"
            )
        case .full:
            self.init(
                .overloaded,
                "the cluster has admitted its limit of \(Membership.admittedMax) nodes, former "
                    + "members included; start a new cluster (Docs/Internals/Membership.md)")
        case .olderVersion:
            self.init(
                .conflict, "this node is more than one release behind the cluster; upgrade it")
        case .olderSponsor:
            self.init(
                .conflict,
                "the cluster is more than one release behind this node, which it lists as dead "
                    + "for now; \(Membership.upgradeRemedy), and join again")
        case .loopbackMember:
            self.init(
                .conflict,
                "the member that issued the join token advertises a loopback address, which this "
                    + "machine cannot reach; restart it without --advertise, or with one of the "
                    + "addresses that its log now names")
        case .malformed:
            self.init(.invalid, "the seed could not decode this node's join request")
        }
    }
}
