import Messaging
package import Execution
import Gossip
package import Model
import Table

/// Decides whether this node may claim a task.
extension Scheduler {
    /// Whether this node is known to be able to run a task, once it has room.
    func mayRun(_ spec: TaskSpec) -> Bool {
        eligibility.check(spec) == nil && users.allows(spec)
            && (systemFiles.missing(for: spec) == [] || mutation.isOn(.ignoresSystemFiles))
    }

    /// Whether this node can run a task, and is not deferring to peers that may have its volumes.
    func mayClaim(_ record: TaskRecord, _ membership: Membership) -> Bool {
        mayRun(record.spec) && !volumes.holdsBack(record, membership)
    }

    /// Every known reason why this node can't run a task.
    package func obstacles(to spec: TaskSpec) -> [Ineligibility] {
        eligibility.reasons(against: spec)
            + (systemFiles.missing(for: spec) ?? []).map(Ineligibility.missingFile)
    }

    /// Whether no other node works on the task, as far as this one can tell.
    func isUnattended(_ record: TaskRecord, _ membership: Membership) -> Bool {
        guard record.outcome == nil else { return false }
        guard let attempt = record.latestAttempt, record.state != .queued else { return true }
        // The holder reported an outcome but has not closed the task, so any node may close it.
        if record.state.isTerminal { return true }
        if attempt.node == node || isBeingStored(record, membership) { return false }
        if voids.isExpired(attempt.token, of: attempt.node) { return true }
        return !membership.isReachable(attempt.node)
    }

    /// Whether a reachable peer is storing the task's outputs; that peer will report the result
    /// even if its lease has ended.
    func isBeingStored(_ record: TaskRecord, _ membership: Membership) -> Bool {
        guard let attempt = record.latestAttempt, attempt.isStoringOutputs else { return false }
        return attempt.node != node && membership.isReachable(attempt.node)
    }
}
