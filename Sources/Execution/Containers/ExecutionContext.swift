package import Content
package import Model

/// What the container supervisor reads about the rest of the node at one instant.
package struct ExecutionContext {
    let node: NodeID
    let now: Instant
    let clock: WallClock
    /// Whether the node holds a lease that has not expired.
    let isLeaseHeld: Bool
    /// Whether the node has no lease, and most of the lock's voters are unreachable.
    let isQuorumLost: Bool
    /// The guard's current deadline, at which it kills the containers that need the lease.
    let guardDeadline: Instant?
    /// How many load (pressure) reports the machine has sent; see `Stealer.release`.
    let pressureReports: Int
    /// The file trees on this node's disk.
    let storedTrees: TreeRetention
    /// Whether the node can freeze containers.
    package var canPause = true
    /// Whether the machine is shutting down.
    package var isPoweringOff = false
    /// The rule that a test has broken on purpose.
    package var mutation: NodeMutation?

    /// Describes the node at one instant.
    package init(
        node: NodeID, now: Instant, clock: WallClock, isLeaseHeld: Bool, isQuorumLost: Bool,
        guardDeadline: Instant?, pressureReports: Int, storedTrees: TreeRetention
    ) {
        (self.node, self.now, self.clock, self.isLeaseHeld) = (node, now, clock, isLeaseHeld)
        (self.isQuorumLost, self.guardDeadline) = (isQuorumLost, guardDeadline)
        (self.pressureReports, self.storedTrees) = (pressureReports, storedTrees)
    }

    var wallTime: WallTime { clock.time(at: now) }

    /// Whether the guard may have frozen or killed containers, as its deadline is near or past.
    var isGuardDue: Bool { guardDeadline.map { $0 <= now + PauseNews.lead } ?? false }
}
