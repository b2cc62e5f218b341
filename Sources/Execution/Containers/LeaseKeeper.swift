package import Lock
package import Model
package import Table

/// Keeps the node's lock session open, and the guard's deadline in step with the lease.
///
/// Both wait until every container that no session keeps has ended. A new session releases the
/// claims that it does not name, so they must not be running. The guard ends all lease-bound
/// containers or none: another node may get an earlier session's claims as soon as that lease is
/// over, and a kill may hang until then, so the guard must not learn of a later lease before the
/// kill is done. A frozen container holds up neither: it is thawed only by name, or to die.
package struct LeaseKeeper: Sendable {
    private let node: NodeID
    /// Whether the node wants a session, and opens one as soon as it may.
    package private(set) var needsSession = false
    /// The deadline that the guard was last given.
    package private(set) var guardDeadline: Instant?
    /// A deadline that the guard has not been given yet.
    private var pendingDeadline: Instant?
    /// Whether this node's attempts may still run on another machine, from a copy of its data
    /// directory; true until a session of this process replaces the one that holds them.
    private var mayRunElsewhere: Bool

    init(node: NodeID, mayRunElsewhere: Bool) {
        self.node = node
        self.mayRunElsewhere = mayRunElsewhere
    }

    // MARK: Events

    /// The node has no usable session; `openSessionIfSafe` asks for one.
    package mutating func requireSession() { needsSession = true }

    /// Asks for the required session, unless a container without a lease may still be alive.
    ///
    /// The session keeps every claim that the node still stands for. It also keeps those whose end
    /// this node has reported, even before a restart: the lock may not have heard of the end, and
    /// would let others run the task again, or call it lost.
    package mutating func openSessionIfSafe(
        _ supervisor: ContainerSupervisor, _ table: TaskTable
    ) -> [Action] {
        guard needsSession, !supervisor.hasUnleasedContainers else { return [] }
        needsSession = false
        var kept = supervisor.claims { $0.endCause != .forfeited }
        for task in table.openTasks {
            guard let attempt = table.record(task)?.latestAttempt, attempt.node == node,
                attempt.phase > .lost
            else { continue }
            let ended = ContainerID(task: task, token: attempt.token)
            if !supervisor.holds(ended) { kept.append(ended) }
        }
        return [.lock(.openSession(keeping: kept.map { ($0.task, $0.token) }))]
    }

    /// A session is open, so no copy of this node runs its attempts any more.
    ///
    /// - Returns: Whether one could until now; `lostAttempt` may then find more.
    package mutating func sessionOpened() -> Bool {
        defer { mayRunElsewhere = false }
        return mayRunElsewhere
    }

    /// The lease lasts until `deadline`; the guard is told as soon as that is safe.
    package mutating func leaseExtended(until deadline: Instant, _ supervisor: ContainerSupervisor)
        -> [Action]
    {
        pendingDeadline = deadline
        return armGuardIfSafe(supervisor)
    }

    /// The lease ends earlier than the guard was told, which must confirm the new deadline.
    ///
    /// If the guard can't be told yet, the leader asks again.
    package mutating func leaseShortened(
        _ limit: LeaseLimit, until deadline: Instant, _ supervisor: ContainerSupervisor
    ) -> [Action] {
        let arming = leaseExtended(until: deadline, supervisor)
        return pendingDeadline == nil ? arming + [.confirmGuard(limit)] : []
    }

    /// Gives the guard its pending deadline, unless a container without a lease may still be alive.
    package mutating func armGuardIfSafe(_ supervisor: ContainerSupervisor) -> [Action] {
        guard let deadline = pendingDeadline, !supervisor.hasUnleasedContainers else { return [] }
        pendingDeadline = nil
        guardDeadline = deadline
        return [.armGuard(until: deadline)]
    }

    /// The lease expired before it was renewed.
    package mutating func leaseExpired() { pendingDeadline = nil }

    /// Thaws a frozen container, if the session holds its claim and the guard knows that lease.
    package func resume(
        _ id: ContainerID, _ lock: LockNode, mutation: NodeMutation?, at now: Instant
    ) -> [Action] {
        let isHeld = lock.mayResume(id, at: now) || mutation.isOn(.resumesUnclaimed)
        return isHeld && pendingDeadline == nil ? [.supervisor(.thaw(id))] : []
    }

    // MARK: Queries

    /// Whether session and guard allow new claims.
    ///
    /// Under an earlier process's session the lock would grant its claims again, and the disk may
    /// have forgotten them: two runs would share a token. And no container can be created under a
    /// lease that the guard does not know.
    package var allowsClaims: Bool { !needsSession && pendingDeadline == nil }

    /// The row that ends an attempt of this node for which it has no allocation, if there is one.
    ///
    /// The machine restarted, the container never existed, or the disk had lost the attempt when
    /// the daemon restarted.
    package func lostAttempt(of record: TaskRecord) -> AttemptRow? {
        guard record.outcome == nil, !mayRunElsewhere, var row = record.latestAttempt,
            row.node == node, !row.phase.isTerminal
        else { return nil }
        row.phase = .lost
        row.exit = nil
        // The end time stays unknown: it may be long before another node took the task.
        row.reason = row.reason.lost(AttemptReason.nodeRestarted)
        return row
    }

    /// Returns a claim that a new session has kept, but for which the node has no allocation.
    ///
    /// What its attempt has reported stands.
    package static func giveBack(_ id: ContainerID, _ record: TaskRecord?) -> LockEvent {
        let record = record?.latestAttempt?.token == id.token ? record : nil
        if let outcome = record?.reportedOutcome { return .close(id.task, id.token, outcome) }
        let isPreempted = record?.latestAttempt?.reason.preempted != nil
        let end = isPreempted ? nil : record?.latestAttempt?.end ?? .loss
        return .release(id.task, id.token, after: end, notBefore: .zero)
    }
}

extension LockNode {
    /// Whether the node has a session whose lease has not expired.
    package func holdsLease(at now: Instant) -> Bool {
        session.map { now < $0.leaseUntil } ?? false
    }
}
