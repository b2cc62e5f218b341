package import Model

/// An event that a node reports as log lines, metrics and event streams.
package enum Observation: Sendable {
    /// A task's visible state may have changed (submitted, claimed, started, ended, collected).
    case taskChanged(TaskID)
    /// A member's visible state changed.
    case memberChanged(NodeID, MemberState)
    /// Incoming bytes were dropped; the reason is a short fixed word for a counter.
    case dropped(reason: String)
    /// The node asked the lock for this many tasks in one request.
    case claimsRequested(count: Int)
    /// The lock granted a claim.
    case claimGranted(TaskID, FencingToken)
    /// The lock denied a claim: another node was faster, or the task has ended.
    case claimDenied(TaskID)
    /// As the lock's leader, this node has dropped an absent node's paused attempt.
    case claimDropped(ContainerID)
    /// The node stops one of its containers for another task.
    case preempted(Preemption)
    /// An attempt on this node finished a stage in the given time.
    case stageEnded(AttemptStage, ContainerID, Duration)
    /// The node's lease ended before it was renewed: its containers are paused or killed.
    case leaseLapsed(SessionID)
    /// The node's lease is valid until this time.
    case leaseExtended(SessionID, until: Instant)
    /// The lock's leader has changed or was re-elected; `nil` while there is none.
    ///
    /// Only nodes that take part in the log observe this.
    case lockLeader(NodeID?)
    /// The set of voters changed.
    case votersChanged([NodeID])
    /// A message for the operator, and the task that it concerns, if any.
    case notice(Severity, String, task: TaskID? = nil)
}
