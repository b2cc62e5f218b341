package import Model
import Raft

/// Handles paused tasks: times their nodes' absences, drops claims, and allows resuming.
extension LockNode {
    /// When a node with waiting claims became absent, as timed by the leader; `nil` if present.
    package func absence(of node: NodeID) -> Instant? { absences.begun[node]?.start }

    /// When a member became unreachable; `nil` if it is reachable.
    package func silence(of node: NodeID) -> Instant? {
        members[node].flatMap { $0.isInReach ? nil : $0.since }
    }

    /// The claims that wait for absent nodes, sorted; empty except on the leader.
    package var absentClaims: [(claim: ContainerID, birth: BirthDot, node: NodeID, since: Instant)]
    {
        guard isLeader else { return [] }
        return absences.begun.sorted { $0.key < $1.key }.flatMap { node, absence in
            (log.table.waiting[node] ?? []).sorted().compactMap { task in
                guard case .held(let claim)? = log.table.entries[task] else { return nil }
                return (
                    ContainerID(task: task, token: claim.token), claim.birth, node, absence.start
                )
            }
        }
    }

    /// The nodes that have a session; known only to voters and learners.
    package var nodesWithSessions: Set<NodeID> { Set(log.table.sessions.values.map(\.node)) }

    /// How long leases are, as far as this node knows.
    package var leaseLength: Duration {
        voters.count >= 3 ? configuration.leaseLength : configuration.leaseLengthWithFewVoters
    }

    /// Whether a paused container may run again under this claim.
    ///
    /// A claim from before a forced quorum may be stale, with another node running the task under
    /// an old lease. So it must wait for the recovery to end; a claim of the new generation need
    /// not.
    package func mayResume(_ claim: ContainerID, at now: Instant) -> Bool {
        guard let session, now < session.leaseUntil, client.holds(claim) else { return false }
        return claim.token.generation == generation || recoveredGeneration == generation
            || configuration.mutation.isOn(.resumesWhileRecovering)
    }

    mutating func drop(_ claims: [ContainerID], at now: Instant, emit: (LockEffect) -> Void) {
        for claim in claims where isLeader {
            guard case .held(let held)? = log.table.entries[claim.task],
                let absence = held.formerHolder.flatMap({ absences.begun[$0] })
            else { continue }
            proposeOwn(.drop(claim, after: absence.session), at: now, emit: emit)
        }
    }

    /// On the leader, updates how long each node with waiting claims has been absent, and
    /// periodically announces this to the members.
    mutating func countAbsences(at now: Instant, emit: (LockEffect) -> Void) {
        guard isLeader else { return }
        let (isNew, counts) = absences.lead(log.table, at: now)
        if isNew { emit(.absenceBegan) }
        guard let counts else { return }
        for node in members.reachablePeers {
            send(.absences(counts), to: node, via: .datagram, emit: emit)
        }
    }

    /// On a lease renewal, tells a claim holder that the recovery after a forced quorum is over.
    mutating func confirmRecovery(to renewal: LeaseService.Renewal, emit: (LockEffect) -> Void) {
        guard generation > 1, !log.table.isRecovering,
            log.table.sessions[renewal.session]?.claims.isEmpty == false
        else { return }
        guard renewal.node != id else { return recoveredGeneration = generation }
        send(.recovered, to: renewal.node, via: renewal.channel, emit: emit)
    }
}
