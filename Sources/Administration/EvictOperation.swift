package import Gossip
package import Lock
package import Messaging
package import Model

/// Carries out operators' requests to evict nodes, one request at a time.
package struct EvictOperation: Sendable {
    private struct Pending: Sendable {
        let request: RequestID
        let nodes: [NodeID]
        /// Whether the lock has committed the eviction; membership applies it a little later.
        var isCommitted = false
        /// Whether the client already got a timeout reply.
        var isAnswered = false
    }

    private let nodeName: String
    private var pending: Pending?

    init(nodeName: String) {
        self.nodeName = nodeName
    }

    /// Asks the lock to evict a member and, with `cascades`, all nodes that it admitted.
    package mutating func start(
        _ node: NodeID, cascades: Bool, for request: RequestID, _ membership: Membership,
        _ lock: LockNode, at now: Instant
    ) throws(Refusal) -> [Action] {
        let eviction = membership.plannedEviction(of: node, isCascading: cascades, at: now)
        try validate(eviction, of: node, membership, lock)
        guard pending.map({ $0.isAnswered && $0.nodes == eviction.nodes }) ?? true else {
            throw Refusal(
                .overloaded, "another eviction is in progress on this node; try again in a moment")
        }
        // A retry after a timeout sends nothing: the lock still has the first request.
        let isRetry = pending != nil
        pending = Pending(request: request, nodes: eviction.nodes)
        let timer = Action.timer(
            .admin(.evictionUnanswered(request)), due: now + ClusterAdmin.keyRingChangeWait)
        return isRetry ? [timer] : [timer, .lock(.changeRing(.eviction(eviction)))]
    }

    mutating func answered(_ answer: RingChangeAnswer, _ membership: Membership) -> [Action] {
        switch answer {
        case .agreed:
            pending?.isCommitted = true
            return finishIfApplied(membership)
        case .refused:
            let text = "this node was evicted itself, so it can't evict others"
            return finish(.refused(Refusal(.conflict, text)))
        case .full, .overtaken:
            let text = "the cluster has reached its limit of evictions; start a new cluster"
            return finish(.refused(Refusal(.overloaded, text)))
        }
    }

    /// Answers once membership has applied the eviction, so that the client's next query shows it.
    mutating func finishIfApplied(_ membership: Membership) -> [Action] {
        guard let pending, pending.isCommitted,
            pending.nodes.allSatisfy({ membership.eviction(of: $0) != nil })
        else { return [] }
        return finish(.evicted(pending.nodes))
    }

    /// Replies with a timeout; the lock may still commit the eviction.
    mutating func timedOut(
        _ request: RequestID, _ membership: Membership, _ lock: LockNode
    ) -> [Action] {
        guard let waiting = pending, waiting.request == request, !waiting.isAnswered
        else { return [] }
        pending?.isAnswered = true
        if waiting.isCommitted { pending = nil }
        let names = waiting.nodes.map(membership.displayName).joined(separator: ", ")
        let state =
            waiting.isCommitted
            ? "committed, but has not reached this node yet"
            : QuorumLoss.describeWait(lock, membership)
        let remedy = waiting.isCommitted ? nil : QuorumLoss(lock, membership)?.remedy
        let text =
            "the eviction of \(names) is \(state); it will complete by itself if this daemon keeps "
            + "running\(remedy.map { " and a quorum returns; \($0)" } ?? "; check with `client nodes`")"
        return [.refuse(request, Refusal(.unavailable, text))]
    }

    /// Logs the evictions in a change of the key ring, whichever node asked for them.
    static func announce(_ change: KeyRingChange, _ membership: Membership) -> [Action] {
        change.evicted.compactMap { node in
            guard let status = membership.evictionStatus(of: node) else { return nil }
            let name = membership.displayName(of: node)
            return .notice(.warning, "node \(name) was evicted \(status.attribution)")
        }
    }

    private mutating func finish(_ reply: NodeReply) -> [Action] {
        guard let finished = pending.take(), !finished.isAnswered else { return [] }
        return [.reply(finished.request, reply)]
    }

    private func validate(
        _ eviction: Eviction, of node: NodeID, _ membership: Membership, _ lock: LockNode
    ) throws(Refusal) {
        guard let name = membership.member(node)?.name else { throw .noSuchMember(node) }
        if let status = membership.evictionStatus(of: node) {
            throw Refusal(.conflict, "node \(name) was already evicted \(status.attribution)")
        }
        guard node != membership.id else {
            throw Refusal(
                .conflict,
                "node \(name) can't evict itself; run `daemon leave`, or evict it from another member"
            )
        }
        guard !eviction.nodes.contains(membership.id) else {
            throw Refusal(
                .conflict,
                "node \(name) admitted this node, \(nodeName), so --cascade would evict this node "
                    + "too; run the command on a member that \(name) did not admit, or omit --cascade"
            )
        }
        guard eviction.count <= Eviction.nodesMax else {
            throw Refusal(
                .overloaded,
                "node \(name) admitted \(eviction.count) nodes, but one eviction can remove at most "
                    + "\(Eviction.nodesMax); evict some of them first")
        }
        guard !leavesNoVoter(eviction, membership, lock) else {
            throw Refusal(
                .conflict,
                "node \(name) is the lock's only voter, and this node, \(nodeName), can no longer "
                    + "vote; add another node first, or stop the daemon on \(name), run `daemon "
                    + "recover-lock` here, and then evict it")
        }
    }

    /// Whether the eviction would leave no member able to vote, blocking the lock for ever.
    private func leavesNoVoter(
        _ eviction: Eviction, _ membership: Membership, _ lock: LockNode
    ) -> Bool {
        lock.isPermanentNonVoter && lock.voters.allSatisfy(eviction.nodes.contains)
            && membership.members.allSatisfy { member in
                member.id == membership.id || member.state == .left || member.state == .evicted
                    || eviction.nodes.contains(member.id)
            }
    }
}

extension Membership {
    /// When and by whom a node was evicted; `nil` when it was not.
    package func evictionStatus(of node: NodeID) -> EvictionStatus? {
        guard case .eviction(let eviction)? = eviction(of: node)?.kind else { return nil }
        return EvictionStatus(
            time: eviction.time, author: eviction.author, authorName: member(eviction.author)?.name)
    }

    /// The error that this node returns after its eviction; `nil` if it is not evicted.
    package var evictionRefusal: Refusal? {
        guard let change = ownEviction?.kind else { return nil }
        let cleanUp = "run 'daemon purge' to remove what it left running"
        guard case .eviction(let eviction) = change, eviction.nodes.contains(id) else {
            return Refusal(
                .conflict,
                "this node is no longer a member: a node through which it joined was evicted, or "
                    + "rotated its key, before the cluster knew all nodes that it had admitted; this "
                    + "node's tasks run elsewhere; \(cleanUp), and 'daemon join' with a new "
                    + "--data-dir and a new token to rejoin")
        }
        return Refusal(
            .conflict,
            "this node was evicted from its cluster by \(displayName(of: eviction.author)) at "
                + "\(eviction.time); its tasks run elsewhere, and its key can never rejoin; "
                + "\(cleanUp), and 'daemon join' with a new --data-dir to join as a new node")
    }

    /// Why the node can't serve clients; `nil` when it can.
    package var nonMemberRefusal: Refusal? { evictionRefusal ?? (isMember ? nil : .notMember) }
}

/// When and by whom a node was evicted.
package struct EvictionStatus: Hashable, Sendable {
    /// The time of the eviction, by the clock of the node that requested it.
    package var time: WallTime
    /// The member at which the eviction was requested.
    package var author: NodeID
    /// The name of the node that requested the eviction, if known.
    package var authorName: String?

    fileprivate var attribution: String { "by \(authorName ?? "\(author)") at \(time)" }
}
