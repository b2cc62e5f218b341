import Model

/// An operation on the lock table; each log entry holds a batch of them.
enum LockOperation: Hashable, Sendable {
    /// Open a session that replaces the node's previous session (`after`), even if that has not
    /// expired. The node's claims from the same machine are released, except those in `keeping`.
    case openSession(
        SessionID, keeping: [ContainerID], after: SessionID?, on: MachineID = .unknown)
    /// End a session whose lease was not renewed.
    case expireSession(SessionID)
    /// Claim a task for a session.
    case acquire(AcquireRequest, SessionID)
    /// Release a claim with a backoff; `after` is how the attempt ended, `nil` if it never ran.
    case release(ContainerID, after: AttemptEnd? = .loss, notBefore: Duration)
    /// End a task; an unclaimed one has no token, and is identified by its birth dot.
    case close(TaskID, FencingToken?, TaskOutcome, birth: BirthDot?)
    /// Declare a node gone for good.
    case forget(NodeID)
    /// Drop a claim that waits for its node, unless the node has opened a session later than
    /// `after`.
    case drop(ContainerID, after: SessionID)
    /// Remove the entries of collected tasks.
    case collect([BirthDot])
    /// Set the length of new leases; longer ones already granted stay valid.
    case setLeaseLength(Duration)
    /// Record that no lease longer than the current length is still valid.
    case settleLeaseLength
    /// Resume granting: the lost generation's leases have all expired.
    case endRecovery
    /// Evict nodes or rotate a key.
    case changeRing(KeyRingChange.Kind)
}

/// The result of an operation.
enum LockResult: Hashable, Sendable {
    /// Done, or there was nothing to do.
    case done
    /// The session is open and keeps these claims; `elsewhere` counts the claims that wait for
    /// another machine with this node's identity.
    case opened(kept: [ContainerID], leaseLength: Duration, elsewhere: UInt32 = 0)
    /// The `openSession` request gave the wrong previous session; the value is the node's actual
    /// last session, if any.
    case succeeds(SessionID?)
    /// The claim is granted, with this token and these attempt counts.
    case granted(FencingToken, AttemptCount)
    /// Another session holds the task.
    case held(NodeID, FencingToken, SessionID)
    /// The task is closed with this outcome.
    case closed(TaskOutcome, FencingToken?)
    /// The task is in backoff for this long.
    case backingOff(Duration)
    /// The task was collected.
    case collected
    /// The session is not alive.
    case noSession
    /// The node's session is alive: it can't be declared gone.
    case alive
    /// The list of key-ring changes is full.
    case full
    /// A conflicting key rotation came first.
    case overtaken
}

/// A node's batch of operations, applied together and exactly once.
///
/// A node numbers its requests and has one in flight at a time, so remembering the last one per
/// node is enough to detect a repeat.
struct LockRequest: Hashable, Sendable {
    var client: NodeID
    /// The requester's process instance.
    var boot: BootID
    /// The request's number in its process instance, from 1.
    var sequence: UInt64
    /// At most `LockConfiguration.operationsMax` operations.
    var operations: [LockOperation]
}

/// One entry of the log: a request, and the leader's reading of the lock's own clock.
struct LockEntryPayload: Hashable, Sendable {
    /// The lock clock in nanoseconds; it rises from entry to entry, across leaders.
    var stamp: UInt64
    var request: LockRequest
    /// An upper bound on the time left on the requesting node's old lease, in nanoseconds.
    ///
    /// If the node opens a new session and does not keep a claim, that task is not granted again
    /// for this long.
    var leaseRemaining: UInt64 = 0
}
