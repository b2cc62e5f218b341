import Model
import Raft

/// What the leader does with a client's request, decided from the replicated log alone.
enum RequestAdmission: Sendable {
    /// The request is invalid, or older than one that was applied.
    case drop
    /// Resend the results of an applied request whose answer was lost. They are committed, so this
    /// node need not still be the leader.
    case repeatAnswer([LockResult])
    /// Defer a request that replaces a session until this leader has committed an entry in its
    /// term. Before that, its table may lack the old session, whose remaining lease would be
    /// unknown.
    case hold
    /// The request evicts these voters. They must give up their votes first, as leaving nodes do, or
    /// the lock could lose its majority. The client is told to ask again later.
    case removeVoters([NodeID])
    case propose

    init(of request: LockRequest, from sender: NodeID, log: ReplicatedLog, mutation: LockMutation?)
    {
        guard request.client == sender, request.operations.allSatisfy(\.isForClients) else {
            self = .drop
            return
        }
        switch log.table.age(of: request) {
        case .repeated(let results): self = .repeatAnswer(results)
        case .stale: self = .drop
        case .fresh where request.replacesSession && !log.engine.hasCommittedInTerm: self = .hold
        case .fresh:
            let voters = request.evictedNodes.filter(log.engine.members.isVoter).sorted()
            self = voters.isEmpty || mutation.isOn(.evictsSeated) ? .propose : .removeVoters(voters)
        }
    }
}

extension LockResult {
    /// How long the client should wait before it asks again for a task that another session holds.
    func retryDelay(in table: LockTable, leases: LeaseService?, at now: Instant) -> Duration {
        guard case .held(_, _, let session) = self else { return .zero }
        // A waiting claim has no session and so no expiry time; retry after one lease length.
        guard table.sessions[session] != nil else { return table.leaseLength }
        return max((leases?.expiry(of: session, in: table) ?? .distantFuture) - now, .zero)
    }
}

extension LockRequest {
    fileprivate var replacesSession: Bool {
        operations.contains { operation in
            if case .openSession(_, _, after: .some, _) = operation { true } else { false }
        }
    }

    fileprivate var evictedNodes: Set<NodeID> {
        var nodes: Set<NodeID> = []
        for case .changeRing(.eviction(let eviction)) in operations {
            nodes.formUnion(eviction.nodes)
        }
        return nodes
    }
}

extension LockOperation {
    /// Whether a client may request this operation; the others are the leader's own.
    fileprivate var isForClients: Bool {
        switch self {
        case .openSession, .acquire, .release, .close, .forget, .changeRing: true
        case .expireSession, .drop, .collect, .setLeaseLength, .settleLeaseLength, .endRecovery:
            false
        }
    }
}
