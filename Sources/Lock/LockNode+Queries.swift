package import Model
import Raft

/// What other modules can ask about the lock.
extension LockNode {
    // MARK: Session

    /// This node's session and the end of its lease; `nil` while tasks that need a lease may not
    /// run.
    package var session: LockSession? { client.session }

    /// Whether the node has a usable session, without which every `acquire` is denied.
    package var mayAcquire: Bool { client.usableSession != nil }

    /// Whether the session holds a claim, as far as this node was told.
    package var hasClaims: Bool { client.hasClaims }

    /// How many of this node's operations the leader has yet to answer.
    package var pendingOperationCount: Int { client.requests.pendingCount }

    /// When the unanswered request to the leader was first sent, if any.
    package var unansweredSince: Instant? { client.requests.unansweredSince }

    // MARK: Stealing

    /// By how much this node is to multiply its steal delays: 1, or up to 8 while the lock is slow.
    package var stealFactor: Int { pace.factor }

    // MARK: Voters

    /// The voters, sorted; taken from the leader's latest report if this node's log is outdated.
    package var voters: [NodeID] { tracker.voters(log.engine.members) }

    /// The leader, as far as this node knows.
    package var leader: NodeID? { tracker.leader(of: log.engine, isSuspended: isSuspended) }

    /// Whether this node leads the voters.
    package var isLeader: Bool { log.engine.role == .leader && !isSuspended }

    /// Whether the node has given up its vote in order to leave.
    package var hasLeftVoters: Bool { departure.hasLeft }

    /// Whether the node must never vote again, because its disk lost its Raft state.
    package var isPermanentNonVoter: Bool { log.isPermanentNonVoter }

    /// Why an operator may not force a new quorum on this node, judged by local state.
    ///
    /// Even with `nil`, other members can still object in the recovery poll.
    package func recoveryRefusal(at now: Instant) -> RecoveryRefusal? {
        recovery.refusal(
            view: view, isPermanentNonVoter: isPermanentNonVoter, isBehind: isBehind, at: now)
    }

    // MARK: Time left, for display

    /// Whether a forced quorum still waits for the old generation's leases, as far as is known.
    package var isRecovering: Bool {
        countdowns.recoveryEnd != nil || log.table.isRecovering && voters.contains(id)
    }

    /// The time until a forced generation grants tasks; `nil` if unknown.
    package func recoveryLeft(at now: Instant) -> Duration? {
        if let end = leadership?.leases.recoveryEnd(of: log.table) ?? countdowns.recoveryEnd {
            return max(end - now, .zero)
        }
        // If this node has forced a quorum but is not leader yet, the whole wait for old leases to
        // expire is still ahead.
        guard log.table.isRecovering, voters == [id] else { return nil }
        return LockConfiguration.leaderLease(log.table.longestLease)
    }

    /// The time left on the lease of an unreachable node that holds claims; `nil` if the lease is
    /// unknown or has expired.
    package func leaseLeft(of node: NodeID, at now: Instant) -> Duration? {
        countdowns.leaseEnds[node].flatMap { $0 > now ? $0 - now : nil }
    }

    /// The remaining backoff of a released task; only voters and learners know it.
    package func delayLeft(of task: TaskID, at now: Instant) -> Duration? {
        guard case .open(_, _, _, let notBefore)? = log.table.entries[task] else { return nil }
        let clock = log.clock(at: now)
        return notBefore > clock ? .nanoseconds(Int64(clamping: notBefore - clock)) : nil
    }

    // MARK: Log and table

    /// Whether this node's copy of the table shows a claim as ended, and its task as free.
    package func hasReleased(_ claim: ContainerID) -> Bool {
        guard case .open(let last, _, _, _)? = log.table.entries[claim.task] else { return false }
        return last >= claim.token
    }

    /// The lock's epoch, raised by each forced quorum.
    package var generation: UInt32 { log.generation }

    /// Whether the log lacks entries that are known to be committed.
    package var isBehind: Bool { rollback.isBehind(log.engine.logEnd) }

    /// The index of the last entry that this node knows to be committed; 0 if it has no log.
    package var commitIndex: UInt64 { log.engine.commitIndex }

    /// The index of the last applied log entry; 0 if this node is neither voter nor learner.
    package var appliedIndex: UInt64 { log.isUnreadable ? 0 : log.engine.appliedIndex }

    /// The key-ring changes in this node's copy of the table, the earliest first.
    package var ringChanges: [KeyRingChange] { log.table.ringChanges.all }

    /// The wanted submission dots of unclaimed tasks that still have a lock entry, sorted.
    package func endedBirths(where isWanted: (BirthDot) -> Bool = { _ in true }) -> [BirthDot] {
        log.table.entries.values.compactMap {
            $0.birthUnlessHeld.flatMap { isWanted($0) ? $0 : nil }
        }
        .sorted()
    }

    /// The committed closes of the wanted tasks that still have a lock entry, sorted by task.
    package func closes(where isWanted: (TaskID, BirthDot) -> Bool) -> [(
        task: TaskID, birth: BirthDot, outcome: TaskOutcome, token: FencingToken?
    )] {
        var found: [(task: TaskID, birth: BirthDot, outcome: TaskOutcome, token: FencingToken?)] =
            []
        for case (let task, .closed(let outcome, let token, let birth?)) in log.table.entries
        where isWanted(task, birth) {
            found.append((task, birth, outcome, token))
        }
        return found.sorted { $0.task < $1.task }
    }

    /// The first dot at or after `birth`, with the same boot ID, whose task is not collected.
    package func firstUncollected(from birth: BirthDot) -> BirthDot {
        log.table.collected.firstMissing(from: birth)
    }

    // MARK: Disk

    /// How many writes wait for the disk.
    package var unwrittenCount: Int { writes.count }

    /// The most lock writes that can be waiting for the disk.
    ///
    /// Once its write queue is full, a node adds at most one row of each kind.
    package static var unwrittenCountMax: Int {
        LockWriteQueue.pendingMax + LockConfiguration.operationsMax
    }

    /// The first database rows of a new cluster's Raft log; write them together with the cluster's
    /// identity.
    ///
    /// Raft also writes them when it starts, but a crash before that would leave the bootstrap node
    /// with a cluster and no log, waiting forever for a leader.
    package var bootstrapRows: [DurableWrite] { log.bootstrapRows }

    /// Returns, on the first call only, the write that records which machine this disk belongs to,
    /// for a node that has no session yet.
    ///
    /// Persist it together with the cluster's identity. Without it, a copy of the disk would pass
    /// for the node itself and be given a vote.
    package mutating func takeMachineMark() -> [DurableWrite] { client.takeMachineMark() }

    /// Whether this disk comes from another machine: its node joined, or had its last session, on a
    /// machine other than `machine`.
    package static func isElsewhere(_ image: DurableImage, _ machine: MachineID) -> Bool {
        CopiedDisk.isElsewhere(image, machine)
    }

    /// Whether a node that starts from this disk must not vote, because the disk may have been
    /// copied from a node that is or will become a voter.
    ///
    /// If the original was the cluster's only voter, the copy may vote after waiting one lease
    /// length.
    package static func isCopyWithoutVote(
        _ image: DurableImage, of node: NodeID, on machine: MachineID,
        mutation: LockMutation? = nil
    ) -> Bool {
        CopiedDisk.mustNotVote(image, of: node, on: machine, mutation: mutation)
    }
}
