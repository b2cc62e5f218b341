import Model

/// Grants, releases, closes and collects claims.
extension LockTable {
    mutating func acquire(
        _ request: AcquireRequest, for session: SessionID, of client: NodeID, token: FencingToken
    ) -> LockResult {
        guard isCurrent(session, of: client) else { return .noSession }
        guard !isCollected(request.task, request.birth) || mutation.isOn(.grantsCollected) else {
            return .collected
        }
        if isRecovering, !isOwnClaim(request.task, of: session) {
            return .backingOff(LockTable.recoveryBackoff)
        }
        var granted = token
        var count = AttemptCount.first
        switch entries[request.task] {
        case .held(let claim):
            if claim.session == session, claim.formerHolder == nil {
                return .granted(claim.token, claim.count)
            }
            if !mutation.isOn(.grantsHeldTasks) { return held(claim) }
        case .open(let lastToken, _, let next, let notBefore):
            guard clock >= notBefore else {
                return .backingOff(.nanoseconds(Int64(clamping: notBefore - clock)))
            }
            if mutation.isOn(.repeatsToken) {
                granted = lastToken
            } else if granted <= lastToken {
                // This log entry has already granted and released the task, so a second grant would
                // reuse the fencing token. Make the node retry in a later entry.
                return .backingOff(.zero)
            }
            count = next
        case .closed(let outcome, let token, _):
            return .closed(outcome, token)
        case nil:
            guard !isFull else { return .backingOff(LockTable.fullTableBackoff) }
        }
        if wouldOverlap(request), !mutation.isOn(.grantsOverlappingRuns) {
            return .backingOff(LockTable.overlapBackoff)
        }
        put(
            .held(
                Claim(
                    token: granted, session: session, birth: request.birth, count: count,
                    isLastAttempt: request.isLast(count), waits: request.onPartition == .wait,
                    machine: sessions[session]?.machine ?? .unknown)), for: request.task)
        sessions[session]?.claims.insert(request.task)
        return .granted(granted, count)
    }

    private func isOwnClaim(_ task: TaskID, of session: SessionID) -> Bool {
        guard case .held(let claim)? = entries[task] else { return false }
        return claim.session == session && claim.formerHolder == nil
    }

    /// Whether a run that must not overlap is requested while another run of its schedule is held.
    ///
    /// Runs that are known to be closed do not count: a forced quorum can bring back their claims.
    private func wouldOverlap(_ request: AcquireRequest) -> Bool {
        guard let count = request.closedRunCount else { return false }
        let own = request.birth
        let closed = (own.sequence - min(count, own.sequence))..<own.sequence
        return (sessions.values.map(\.claims) + waiting.values).joined().contains { task in
            guard case .held(let claim)? = entries[task] else { return false }
            return claim.birth.origin == own.origin && !closed.contains(claim.birth.sequence)
        }
    }

    /// The backoff for a run while another run of its schedule is held.
    static let overlapBackoff: Duration = .seconds(2)

    /// The backoff for a task requested while the lock recovers.
    static let recoveryBackoff: Duration = .seconds(1)

    /// The longest backoff that a release may ask for.
    static let backoffMax: Duration = .seconds(3_600)

    mutating func release(
        _ claim: ContainerID, by client: NodeID, after end: AttemptEnd?, notBefore: Duration
    ) -> LockResult {
        guard let held = claimOf(client, claim.task, claim.token) else {
            if case .closed(let outcome, let token, _) = entries[claim.task] {
                return .closed(outcome, token)
            }
            return .done
        }
        drop(held, of: claim.task)
        let backoff = UInt64(clamping: min(max(notBefore, .zero), LockTable.backoffMax).nanoseconds)
        put(
            .open(
                lastToken: held.token, birth: held.birth, next: held.count.next(after: end),
                notBefore: clock.saturatingAdding(backoff)),
            for: claim.task)
        return .done
    }

    /// Closes a task without a claim; refused if a session holds it.
    mutating func closeUnclaimed(
        _ task: TaskID, _ outcome: TaskOutcome, birth: BirthDot?
    ) -> LockResult {
        switch entries[task] {
        case .closed(let first, let firstToken, let birth):
            guard mutation.isOn(.reopensClosed) else { return .closed(first, firstToken) }
            put(.closed(outcome, nil, birth: birth), for: task)
        case .held(let claim):
            return held(claim)
        case .open where isRecovering, nil where isRecovering:
            return .backingOff(LockTable.recoveryBackoff)
        case .open(_, let birth, _, _):
            put(.closed(outcome, nil, birth: birth), for: task)
        case nil:
            // A task without an entry may already have been collected.
            if isCollected(task, birth) { return .collected }
            guard !isFull else { return .backingOff(LockTable.fullTableBackoff) }
            put(.closed(outcome, nil, birth: birth), for: task)
        }
        return .closed(outcome, nil)
    }

    mutating func close(
        _ task: TaskID, _ token: FencingToken, _ outcome: TaskOutcome, by client: NodeID
    ) -> LockResult {
        if case .closed(let first, let firstToken, _) = entries[task] {
            return .closed(first, firstToken)
        }
        guard let held = claimOf(client, task, token) else { return .noSession }
        drop(held, of: task)
        put(.closed(outcome, token, birth: held.birth), for: task)
        return .closed(outcome, token)
    }

    /// Drops the entries of collected tasks, and keeps their birth dots as intervals.
    ///
    /// A claimed task keeps its entry until its holder releases it.
    mutating func collect(_ dots: [BirthDot]) -> LockResult {
        let dots = Set(dots)
        for dot in dots.sorted() { collected.insert(dot) }
        // `put` drops each entry and records its task as collected.
        for task in ended(dots) { put(entries[task], for: task) }
        return .done
    }

    private func held(_ claim: Claim) -> LockResult {
        let holder = claim.formerHolder ?? sessions[claim.session]?.node ?? .none
        return .held(holder, claim.token, claim.session)
    }

    /// The claim under this token, if `client` still holds it.
    private func claimOf(_ client: NodeID, _ task: TaskID, _ token: FencingToken) -> Claim? {
        guard case .held(let claim) = entries[task], claim.token == token,
            claim.formerHolder == nil, isCurrent(claim.session, of: client)
        else { return nil }
        return claim
    }

    private mutating func drop(_ claim: Claim, of task: TaskID) {
        sessions[claim.session]?.claims.remove(task)
    }
}
