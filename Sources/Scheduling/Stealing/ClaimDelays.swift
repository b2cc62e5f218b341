import Execution
import Gossip
import Lock
import Messaging
import Model
import Table

/// Postpones candidates while asking the lock would be futile, or is another node's job.
struct ClaimDelays {
    let node: NodeID
    let voids: VoidClaims
    let membership: Membership
    let now: Instant

    /// How long other nodes wait before they step in to close an ended or canceled task, which
    /// gives the responsible node time to close or release it.
    private static let closeWait: Duration = .seconds(2)
    /// How long nodes wait for a dead holder's session to expire before they ask for its task.
    ///
    /// The nodes that rank first for the task do not wait.
    private static let expiryWait: Duration = .seconds(30)
    /// How long a node waits for a canceled task to close before it asks again.
    static let cancelRetryInterval: Duration = .seconds(5)
    private static let absenceDelayMin: Duration = .seconds(10)
    private static let absenceDelayMax: Duration = .seconds(3_600)
    /// How long a node leaves the restart of a task that has failed on it to other nodes.
    static let restartYield: Duration = .seconds(5)

    /// Sets when a denied claim is tried again.
    func retry(
        _ task: TaskID, after denial: LockDenial, _ record: TaskRecord?, _ stealer: inout Stealer
    ) {
        switch denial {
        case .heldBy(let holder, let token, let retryAfter):
            // The lock reports the task as held while the table shows it as queued, so the claim or
            // its release is still replicating. Retry soon, since a release does not change the
            // table. The exception is `--on-partition wait`: such a claim may last for days, for
            // example if this is a duplicate of the node that holds it.
            if let record, record.state == .queued, record.spec.onPartition != .wait {
                let delay = min(retryAfter, closeDelay(of: task, stealer))
                return stealer.denied(task, retryAfter: delay, at: now)
            }
            let delay = record.map { absenceDelay(of: $0, heldBy: holder, token, stealer) }
            stealer.denied(task, retryAfter: max(retryAfter, delay ?? .zero), at: now)
            stealer.markHeld(task)
        case .notBefore(let retryAfter): stealer.denied(task, retryAfter: retryAfter, at: now)
        case .noSession: stealer.denied(task, retryAfter: .zero, at: now)
        case .closed, .collected: break
        }
    }

    /// Sets how long this node waits before claiming a task that was just offered to its stealer.
    func delay(
        _ record: TaskRecord, onlyCloses: Bool, _ stealer: inout Stealer
    ) {
        let task = record.id
        // If this node's own attempt ended before a daemon restart, close the task without delay,
        // since the lock can grant it to other nodes as soon as the old lease is over.
        let isOwnEnd = record.state.isTerminal && record.latestAttempt?.node == node
        if onlyCloses, !isOwnEnd {
            stealer.postpone(task, until: now + closeDelay(of: task, stealer))
        }
        if record.state != .queued, let attempt = record.latestAttempt {
            if !record.state.isTerminal, stealer.lag(for: task) >= 1,
                membership.member(attempt.node)?.state == .dead,
                !voids.isExpired(attempt.token, of: attempt.node)
            {
                stealer.postpone(task, until: now + Self.expiryWait)
            }
            let delay = absenceDelay(of: record, heldBy: attempt.node, attempt.token, stealer)
            stealer.postpone(task, until: now + delay)
            if delay > .zero { stealer.markHeld(task) }
        }
        // An attempt that has saved a checkpoint has worked here, and its successor needs the files.
        let hasFailedHere =
            !onlyCloses
            && record.latestAttempt.map {
                $0.node == node && $0.phase == .failed && $0.outputs.checkpoint == nil
            } == true
        let yields =
            hasFailedHere && record.kind.startsAlone
            && Eligibility.anyPeerMayRun(record.spec, membership)
        stealer.postpone(
            task,
            until: now + RestartBackoff.delay(before: record) + (yields ? Self.restartYield : .zero)
        )
    }

    /// The lock request that closes a canceled, unheld task; also sets when to retry the close.
    func closeCanceled(
        _ record: TaskRecord, _ stealer: inout Stealer
    ) -> LockEvent {
        stealer.postpone(record.id, until: now + Self.cancelRetryInterval)
        if let attempt = record.latestAttempt {
            let delay = absenceDelay(of: record, heldBy: attempt.node, attempt.token, stealer)
            stealer.postpone(record.id, until: now + delay)
        }
        return .close(record.id, nil, TaskOutcome(kind: .canceled), birth: record.birth)
    }

    private func closeDelay(of task: TaskID, _ stealer: Stealer) -> Duration {
        Self.closeWait * (1 + Int(stealer.lag(for: task)))
    }

    /// How long to wait before asking for a task whose claim is waiting for its absent holder to
    /// return; zero for other tasks.
    func absenceDelay(
        of record: TaskRecord, heldBy holder: NodeID, _ token: FencingToken,
        _ stealer: Stealer
    ) -> Duration {
        // A canceled or ended task does not wait: the leader drops its paused attempt at once.
        let isPaused =
            record.spec.onPartition == .pause && !record.isCancelRequested
            && !record.state.isTerminal && record.state != .queued
        guard record.spec.onPartition == .wait || isPaused else { return .zero }
        let state = membership.member(holder)?.state
        guard state != .evicted, !voids.isForgotten(token, of: holder),
            voids.isExpired(token, of: holder) || state?.isInReach != true
        else { return .zero }
        return Self.absenceDelay(atPlace: stealer.ring.place(for: record.id))
    }

    /// How long the node at ring position `place` waits between claim requests for a task whose
    /// holder is unreachable.
    ///
    /// The holder may stay away indefinitely. Later positions wait longer, so the request rate
    /// barely grows with the cluster, yet some node with room asks soon.
    static func absenceDelay(atPlace place: Int) -> Duration {
        min(absenceDelayMin * (1 + place), absenceDelayMax)
    }

}

extension Scheduler {
    func delays(_ membership: Membership, at now: Instant) -> ClaimDelays {
        ClaimDelays(node: node, voids: voids, membership: membership, now: now)
    }
}
