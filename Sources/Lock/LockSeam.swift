package import Model

/// Everything that can happen to the lock of one node.
package enum LockEvent: Sendable {
    /// A message of another node's lock arrived; the sender is verified, the content is not.
    case received([UInt8], from: NodeID, via: Channel = .stream)
    /// The write with this ticket is on disk.
    case persisted(LockTicket)
    /// This write failed, and so did all later ones in flight.
    case persistFailed(LockTicket)
    /// The member list; sent on every change.
    case members([LockMember])
    /// Open a session that keeps the listed claims and releases this node's other claims. If no
    /// leader is known, ask the node `guide` first.
    case openSession(keeping: [(TaskID, FencingToken)], guide: NodeID? = nil)
    /// Ask for tasks, `LockConfiguration.operationsMax` at most; each is answered by `granted` or
    /// `denied`.
    case acquire([AcquireRequest])
    /// Release a claim, with a backoff before the next grant; `after` is how the attempt ended, or
    /// `nil` if it never ran.
    case release(TaskID, FencingToken, after: AttemptEnd? = .loss, notBefore: Duration)
    /// Close a task permanently. An unclaimed task has no token; `birth` lets the lock check whether
    /// it was already collected.
    case close(TaskID, FencingToken?, TaskOutcome, birth: BirthDot? = nil)
    /// Declare a node gone permanently; refused while its session lives.
    case forget(NodeID)
    /// As the leader, drop these claims of absent nodes; each success emits `dropped`.
    case drop([ContainerID])
    /// Request an eviction or key rotation; answered by `ringChangeAnswered`.
    case changeRing(KeyRingChange.Kind)
    /// The fingerprint of the key-ring changes that this node knows.
    case ringChangesKnown(UInt64)
    /// These tasks were garbage-collected, so their entries may be dropped.
    case collected([BirthDot])
    /// The node is going to leave: give up its vote, then emit `leftVoters`.
    case leaveVoters
    /// The node is not going to leave after all.
    case stay
    /// The node has signed the commit watermark that the `signWatermark` effect requested.
    case watermarkSigned(CommitWatermark)
    /// The signature passed to `checkWatermark` is valid.
    case watermarkChecked(CommitWatermark)
    /// Force a new quorum from this node's task state, after most voters are lost permanently;
    /// answered by `generationBegan` or `recoveryRefused`.
    case recover(LockRecovery)
    /// The daemon is about to stop for a while: if this node leads, let another voter lead.
    case yieldLeadership
    /// The node is being drained: if it leads, let one of these voters lead.
    case passLeadership(to: [NodeID])
    /// Answers a `leaseShortened` effect: the guard now enforces that deadline, or a newer one.
    indirect case guardConfirmed(LeaseLimit)
    /// Another machine has this node's identity: stop voting, let the lease lapse, and open no new
    /// session.
    case halt
    /// The time in `nextDeadline` has been reached.
    case deadlineReached
}

/// The requests and notifications that a node's lock emits.
package enum LockEffect: Sendable {
    /// Send a message to another node's lock; it may be lost.
    case send([UInt8], to: NodeID, via: Channel)
    /// Write to disk, then answer `persisted`.
    case persist([DurableWrite], LockTicket)
    /// This node holds the claim for this attempt while the session is live.
    case granted(TaskID, FencingToken, SessionID, AttemptCount)
    /// The claim was not granted.
    case denied(TaskID, LockDenial)
    /// A session is open, and keeps these of the requested claims.
    case sessionOpened(SessionID, kept: [(TaskID, FencingToken)], leaseUntil: Instant)
    /// This many of the node's claims were made by a duplicate (another machine or data directory).
    ///
    /// They stay held until the duplicate returns, or until an operator runs `forget` on this node
    /// while it is down.
    case claimsElsewhere(Int)
    /// The lease is now valid until this time.
    case leaseExtended(SessionID, until: Instant)
    /// The lease now ends earlier; answer `guardConfirmed` once the guard has the deadline.
    indirect case leaseShortened(LeaseLimit, until: Instant)
    /// The lease has ended: nothing may run under it any more. The session is dead permanently.
    case sessionLapsed(SessionID)
    /// The claim is released, or was no longer this node's.
    case released(TaskID, FencingToken)
    /// The task's outcome is committed; it may differ from the one requested.
    case closed(TaskID, FencingToken?, TaskOutcome)
    /// A node's session has expired in the log, which voids these claims.
    case gone(NodeID, SessionID, tokens: [(TaskID, FencingToken)])
    /// The leader (this node) has found a newly absent node; see `LockNode.absence`.
    case absenceBegan
    /// On the leader: the requested drop of this claim is committed.
    case dropped(ContainerID)
    /// Answers a request to forget a node: the lock has declared it gone or, if `isRefused`, has
    /// refused because the node's session is live.
    case forgotten(NodeID, isRefused: Bool)
    /// This key-ring change is committed in this node's log; may repeat after a snapshot.
    indirect case ringChanged(KeyRingChange)
    /// The result of a key-ring change that this node requested.
    indirect case ringChangeAnswered(KeyRingChange.Kind, RingChangeAnswer)
    /// Send the key-ring changes to a member that lacks some.
    case sendRingChanges(to: NodeID)
    /// Tell the lock again which of its tasks (`LockNode.endedBirths`) were garbage-collected.
    ///
    /// The lock dropped earlier reports when its backlog overflowed.
    case askForCollected
    /// This version can't decode the log or a snapshot; the node is now only a client of the lock.
    case logUnreadable
    /// Sign `CommitWatermark.statement` of this mark with the node's key; answered by `watermarkSigned`.
    case signWatermark(FencingToken)
    /// Verify a commit watermark's signature; answered by `watermarkChecked` if it is valid.
    indirect case checkWatermark(CommitWatermark)
    /// This voter's log lacks committed entries, as after restoring a backup, so it cannot lead
    /// until it has caught up.
    case logBehind
    /// This node has entered a newly forced generation: open a session.
    case generationBegan(UInt32)
    /// Forcing a new quorum was refused.
    case recoveryRefused(RecoveryRefusal)
    /// This member leads a competing, later generation of the lock; `isEntered` if this node joins
    /// it.
    case otherLock(NodeID, generation: UInt32, isEntered: Bool)
    /// The voters have changed.
    case votersChanged([NodeID])
    /// The leader known to this node has changed; `nil` if none is known.
    case leaderChanged(NodeID?)
    /// The node has no vote any more, and may leave.
    case leftVoters
}

/// The result of a requested key-ring change.
package enum RingChangeAnswer: Hashable, Sendable {
    /// The change is committed, now or earlier.
    case agreed
    /// The requester is evicted, or is not the change's author.
    case refused
    /// The list of key-ring changes is full.
    case full
    /// A conflicting key rotation came first.
    case overtaken

    init(_ result: LockResult) {
        switch result {
        case .done: self = .agreed
        case .full: self = .full
        case .overtaken: self = .overtaken
        default: self = .refused
        }
    }
}

/// Identifies a disk write of the lock; counts from 1.
package struct LockTicket: Hashable, Comparable, Sendable {
    /// The sequence number.
    package var value: UInt64

    package init(_ value: UInt64) {
        self.value = value
    }

    /// Orders by time of issue.
    package static func < (left: LockTicket, right: LockTicket) -> Bool {
        left.value < right.value
    }
}

/// A task that a node asks for.
package struct AcquireRequest: Hashable, Sendable {
    /// The task.
    package var task: TaskID
    /// The submission's dot, which identifies the task after collection.
    package var birth: BirthDot
    /// The task's restart policy.
    package var restart: RestartPolicy
    /// The most attempts; `nil` if only the restart policy limits them.
    package var attemptsMax: UInt32?
    /// The task's policy for when its holder is cut off; the lock treats `.pause` as `.wait`.
    package var onPartition: PartitionPolicy
    /// For a run that must not overlap others of its schedule, how many runs directly before it
    /// are known to be closed.
    package var closedRunCount: UInt64?

    package init(
        task: TaskID, birth: BirthDot, restart: RestartPolicy, attemptsMax: UInt32? = nil,
        onPartition: PartitionPolicy
    ) {
        self.task = task
        self.birth = birth
        self.restart = restart
        self.attemptsMax = attemptsMax
        self.onPartition = onPartition == .pause ? .wait : onPartition
    }

    /// Whether losing the current attempt would end the task permanently, given the attempts and
    /// failures in `count`.
    func isLast(_ count: AttemptCount) -> Bool {
        attemptsMax.map { count.used >= $0 } == true
            || !restart.allows(.loss, failures: count.failures)
    }
}

/// Why a claim was not granted.
package enum LockDenial: Hashable, Sendable {
    /// Another session holds the task; its lease lasts at least `retryAfter`.
    case heldBy(NodeID, FencingToken, retryAfter: Duration)
    /// The task has ended with this outcome.
    case closed(TaskOutcome, FencingToken?)
    /// The task is in backoff for this long.
    case notBefore(Duration)
    /// The task has ended, and was collected.
    case collected
    /// The asking node's session is not alive.
    case noSession
}

/// A node's right to hold claims.
package struct LockSession: Hashable, Sendable {
    /// The session.
    package var id: SessionID
    /// When the lease ends on this node's clock, less a margin for killing containers.
    package var leaseUntil: Instant
}

/// What the choice of voters needs to know about a member.
package struct LockMember: Hashable, Sendable {
    /// A member's liveness.
    package enum State: Hashable, Sendable {
        /// The member answers probes.
        case alive
        /// The member failed a probe, but may still refute the suspicion.
        case suspect
        /// The member did not refute a suspicion in time.
        case dead
        /// The member sent a leave message.
        case left
    }

    /// The member's node ID.
    package var id: NodeID
    /// The member's state as this node sees it.
    package var state: State
    /// When the member entered `state`.
    package var since: Instant
    /// The member's failure domain, if configured; voters are spread over zones.
    package var zone: String?

    package init(id: NodeID, state: State, since: Instant, zone: String? = nil) {
        self.id = id
        self.state = state
        self.since = since
        self.zone = zone
    }

    /// Whether the member is alive or suspect.
    var isInReach: Bool { state == .alive || state == .suspect }
}
