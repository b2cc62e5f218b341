import Model

/// Opens and expires sessions, and forgets nodes at an operator's request.
extension LockTable {
    /// Opens a session in place of the node's last one.
    ///
    /// The request must name that session, so that a delayed request cannot displace a later one.
    ///
    /// Claims not in `kept` are released, with a backoff until the old lease ends, since a node on
    /// a copy of the disk may hold that lease. Claims made on another machine are not transferred,
    /// since their tasks may still run there. Such claims keep waiting for that machine, or stay
    /// with their old session until it expires.
    mutating func open(
        _ opening: Session, _ session: SessionID, keeping kept: [ContainerID],
        after last: SessionID?, leaseRemaining: UInt64, notice: (Notice) -> Void
    ) -> LockResult {
        let node = opening.node
        guard leaseLength > .zero, sessions[session] == nil, session != lastSessions[node] else {
            return .noSession
        }
        guard lastSessions[node] == last || mutation.isOn(.opensUnnamed) else {
            return .succeeds(lastSessions[node])
        }
        lastSessions[node] = session
        var opened = opening
        var keeps: [ContainerID] = []
        for claim in kept {
            guard case .held(var held) = entries[claim.task], held.token == claim.token,
                held.formerHolder == node || sessions[held.session]?.node == node,
                isHome(held, to: opening.machine)
            else { continue }
            sessions[held.session]?.claims.remove(claim.task)
            endWait(of: claim.task, for: node)
            held.session = session
            held.formerHolder = nil
            held.machine = opening.machine
            put(.held(held), for: claim.task)
            if opened.claims.insert(claim.task).inserted { keeps.append(claim) }
        }
        for (old, state) in sessions.sorted(by: { $0.key < $1.key }) where state.node == node {
            var replaced = state
            replaced.claims = []
            for task in state.claims.sorted() {
                guard case .held(let claim) = entries[task] else { continue }
                let isHome = isHome(claim, to: opening.machine)
                if claim.waits, !isHome {
                    leaveWaiting(task, claim, for: node)
                } else if !isHome {
                    replaced.claims.insert(task)
                } else {
                    lose(task, backoff: leaseRemaining, notice: notice)
                }
            }
            sessions[old] = replaced.claims.isEmpty ? nil : replaced
        }
        freeWaiting(for: node, on: opening.machine, notice: notice)
        sessions[session] = opened
        return .opened(
            kept: keeps, leaseLength: leaseLength,
            elsewhere: UInt32(clamping: waiting[node]?.count ?? 0))
    }

    /// Whether this is the node's live, latest session, the only one it may use or renew.
    func isCurrent(_ session: SessionID, of node: NodeID) -> Bool {
        sessions[session]?.node == node && lastSessions[node] == session
    }

    /// Frees the waiting claims that a returning node made on this machine and did not keep.
    private mutating func freeWaiting(
        for node: NodeID, on machine: MachineID, notice: (Notice) -> Void
    ) {
        for task in (waiting[node] ?? []).sorted() {
            guard case .held(let claim) = entries[task], isHome(claim, to: machine) else {
                continue
            }
            endWait(of: task, for: node)
            lose(task, notice: notice)
        }
    }

    /// Removes a task from a node's waiting claims.
    ///
    /// An empty set is removed too, so that the table is unchanged by encoding and decoding.
    mutating func endWait(of task: TaskID, for node: NodeID) {
        waiting[node]?.remove(task)
        if waiting[node]?.isEmpty == true { waiting[node] = nil }
    }

    private mutating func leaveWaiting(_ task: TaskID, _ claim: Claim, for node: NodeID) {
        var claim = claim
        claim.formerHolder = node
        put(.held(claim), for: task)
        waiting[node, default: []].insert(task)
    }

    /// Whether a claim was made on this machine, as far as is known.
    private func isHome(_ claim: Claim, to machine: MachineID) -> Bool {
        claim.machine == machine || claim.machine == .unknown || mutation.isOn(.freesForCopies)
    }

    mutating func expire(
        _ session: SessionID, notice: (Notice) -> Void
    ) -> LockResult {
        guard let expired = sessions.removeValue(forKey: session) else { return .noSession }
        var void: [ContainerID] = []
        for task in expired.claims.sorted() {
            guard case .held(let claim) = entries[task] else { continue }
            if claim.waits, !mutation.isOn(.freesWaiting),
                !ringChanges.evicted.contains(expired.node)
            {
                leaveWaiting(task, claim, for: expired.node)
            } else {
                void.append(ContainerID(task: task, token: claim.token))
                lose(task, notice: notice)
            }
        }
        notice(.expired(expired.node, session, void))
        // If the node is evicted, also free the claims that its earlier sessions left waiting.
        freeIfEvicted(expired.node, notice: notice)
        return .done
    }

    mutating func forget(_ node: NodeID, notice: (Notice) -> Void) -> LockResult {
        // During recovery from a forced quorum, any node may still hold a lease from the previous
        // generation.
        guard !isRecovering else { return .alive }
        let living = sessions.filter { $0.value.node == node }.keys.sorted()
        guard living.isEmpty || mutation.isOn(.forgetsLiving) else { return .alive }
        for session in living { _ = expire(session, notice: notice) }
        for task in (waiting.removeValue(forKey: node) ?? []).sorted() {
            lose(task, notice: notice)
        }
        return .done
    }

    /// Drops a waiting claim whose lease has expired, unless its node has opened a session newer
    /// than `last`.
    mutating func dropWaiting(_ id: ContainerID, after last: SessionID, notice: (Notice) -> Void)
        -> LockResult
    {
        guard case .held(let claim) = entries[id.task], claim.token == id.token else {
            return .done
        }
        guard let node = claim.formerHolder, !isRecovering || mutation.isOn(.dropsWhileRecovering),
            lastSessions[node] ?? .none == last || mutation.isOn(.dropsAfterReturn)
        else { return .alive }
        endWait(of: id.task, for: node)
        lose(id.task, notice: notice)
        notice(.dropped(id))
        return .done
    }

    mutating func set(leaseLength length: Duration) -> LockResult {
        guard length > .zero else { return .done }
        leaseLength = length
        longestLease = max(longestLease, length)
        return .done
    }

    mutating func settleLeaseLength() -> LockResult {
        longestLease = leaseLength
        return .done
    }
}
