import CRDT
import Gossip
import Lock
import Model

/// Routes the lock's effects.
extension Node {
    mutating func apply(_ effect: LockEffect) {
        switch effect {
        case .send(let bytes, let peer, let channel):
            send(PeerMessage.lock(bytes[...]).encoded, to: peer, via: channel)
        case .persist(let rows, let ticket): emit(.persist(rows, tickets.issue(for: .lock(ticket))))

        // Claims
        case .granted(let task, let token, let session, let count):
            granted(ContainerID(task: task, token: token), session, count)
        case .denied(let task, let denial): denied(task, denial)
        case .released(let task, let token):
            supervisor(.settle(ContainerID(task: task, token: token)))
        case .closed(let task, let token, let outcome):
            recordOutcome(outcome, of: task, token)
            guard let token else { break }
            supervisor(.settle(ContainerID(task: task, token: token)))
        case .askForCollected: reportCollected()

        // Sessions
        case .sessionOpened(let session, let kept, let leaseEnd):
            emit(.observe(.leaseExtended(session, until: leaseEnd)))
            content.trees.setInTouch(true, at: now)
            sessionOpened(keeping: kept)
            perform(executor.lease.leaseExtended(until: leaseEnd, executor.supervisor))
            // If the new session inherited a claim that this node gave up, open another session.
            openSessionIfSafe()
        case .leaseExtended(let session, let leaseEnd):
            content.trees.setInTouch(true, at: now)
            perform(executor.lease.leaseExtended(until: leaseEnd, executor.supervisor))
            emit(.observe(.leaseExtended(session, until: leaseEnd)))
        case .leaseShortened(let limit, let end):
            perform(executor.lease.leaseShortened(limit, until: end, executor.supervisor))
        case .sessionLapsed(let session): leaseExpired(session)
        case .gone(let node, _, let claims): sessionExpired(of: node, claims)
        case .absenceBegan: dropPausedClaims()
        case .dropped(let claim): dropped(claim)

        // Voters and keys
        case .votersChanged(let voters):
            gossip(.voters(voters))
            emit(.observe(.votersChanged(voters)))
        case .leaderChanged(let leader):
            // Do not report this node as leader if it cannot take part in the log.
            emit(.observe(.lockLeader(leader == id && !lock.isLeader ? nil : leader)))
            if lock.isLeader { reportCollected() }
        case .leftVoters: gossip(.leave)
        case .ringChanged(let change): gossip(.changeRing(change))
        case .sendRingChanges(let member): gossip(.sendRingChanges(lock.ringChanges, to: member))
        case .signWatermark(let mark): signWatermark(mark)
        case .checkWatermark(let watermark): verify(watermark)

        // Operators' requests
        case .ringChangeAnswered, .recoveryRefused:
            perform(admin.handle(effect, &membership, lock, at: now))
        case .forgotten(let node, let isRefused):
            if !isRefused { forgotten(node) }
            perform(admin.handle(effect, &membership, lock, at: now))
        case .generationBegan:
            perform(admin.handle(effect, &membership, lock, at: now))
            requireSession()

        // Warnings
        case .claimsElsewhere(let count): perform(.claimsElsewhere(count))
        case .logBehind: perform(.lockLogBehind)
        case .logUnreadable: perform(warnings.voteLost(isPermanent: lock.isPermanentNonVoter))
        case .otherLock(let leader, let generation, let isAdopted):
            let name = membership.displayName(of: leader)
            perform(.secondLock(ledBy: name, generation: generation, isAdopted: isAdopted))
        }
    }

    // MARK: Claims

    /// Lets the steal delays follow the lock's speed.
    mutating func followStealFactor() {
        guard !configuration.mutation.isOn(.ignoresStealFactor) else { return }
        dispatcher.follow(stealFactor: lock.stealFactor)
    }

    private mutating func granted(_ claim: ContainerID, _ session: SessionID, _ count: AttemptCount)
    {
        emit(.observe(.claimGranted(claim.task, claim.token)))
        let actions = dispatcher.granted(
            claim, session, count, isCurrent: lifecycle.takesWork && lock.session?.id == session,
            table, membership, executor.supervisor, scheduleContext(at: now))
        perform(actions)
    }

    private mutating func denied(_ task: TaskID, _ denial: LockDenial) {
        dispatcher.scheduler.denied(task, at: now)
        emit(.observe(.claimDenied(task)))
        if case .heldBy(_, let token, _) = denial,
            let record = dispatcher.arrays.candidate(task, table)
        {
            perform(dispatcher.ledger.denied(record, heldAs: token, at: now))
        }
        switch denial {
        case .heldBy, .notBefore, .noSession:
            // Requeue the task: it may have been dequeued while the claim request was pending.
            reconsider(task)
            dispatcher.scheduler.scheduleRetry(
                of: task, after: denial, table.record(task), membership, at: now)
        case .closed(let outcome, let token): recordOutcome(outcome, of: task, token)
        case .collected:
            dispatcher.scheduler.withdraw(task)
            // Drop the task by its ID, since this node may not know its submission's dot.
            let event = dispatcher.arrays.collectedInLock(task, wall: wallTime, at: now)
            table(event)
        }
    }

    /// Writes the outcome that the lock committed into the table, whichever node closed the task.
    private mutating func recordOutcome(
        _ outcome: TaskOutcome, of task: TaskID, _ token: FencingToken?
    ) {
        dispatcher.scheduler.withdraw(task)
        guard table.record(task)?.outcome == nil else { return }
        let wall = wallTime
        table(dispatcher.arrays.closedInLock(task, outcome, token, wall: wall, at: now))
    }

    /// Tells the lock which ended tasks the table has collected, so that it can drop their entries.
    ///
    /// The leader may miss a collection. So this runs on a new leader, after the leader's backlog
    /// overflowed, and when `CollectionSweep` is due.
    mutating func reportCollected() {
        let ended = lock.endedBirths { table.collected.contains($0.dot) }
        let births = ended + dispatcher.schedules.skippedBirths(table, lock)
        if !births.isEmpty { lock(.collected(births)) }
    }

    // MARK: This node's session

    /// Marks the session as unusable, and opens a new one as soon as that is safe.
    mutating func requireSession() {
        executor.lease.requireSession()
        lifecycle.sessionLost(table)
        openSessionIfSafe()
    }

    mutating func openSessionIfSafe() {
        guard lifecycle.mayOpenSession else { return }
        perform(executor.lease.openSessionIfSafe(executor.supervisor, table))
    }

    /// Reconciles the claims that a new session inherited with this node's containers.
    private mutating func sessionOpened(keeping claims: [(TaskID, FencingToken)]) {
        lifecycle.sessionOpened()
        let kept = Set(claims.map { ContainerID(task: $0.0, token: $0.1) })
        for claim in kept.sorted() {
            if executor.supervisor.holds(claim) {
                executor.supervisor.claimKept(claim)
            } else {
                lock(LeaseKeeper.giveBack(claim, table.record(claim.task)))
            }
        }
        for claim in executor.supervisor.claims(where: { !kept.contains($0.id) }) {
            supervisor(.forfeit(claim))
        }
        dispatcher.scheduler.wake()
        if executor.lease.sessionOpened() { reconsiderOpenTasks() }
    }

    private mutating func leaseExpired(_ session: SessionID) {
        emit(.observe(.leaseLapsed(session)))
        executor.lease.leaseExpired()
        content.trees.setInTouch(false, at: now)
        supervisor(.leaseEnded)
        dispatcher.scheduler.abandonClaims(at: now)
        requireSession()
    }

    // MARK: Other nodes' sessions

    /// Handles a node's expired session; only voters see the expiry, so the leader broadcasts it.
    private mutating func sessionExpired(of node: NodeID, _ claims: [(TaskID, FencingToken)]) {
        guard let highest = claims.map(\.1).max() else { return }
        perform(dispatcher.scheduler.sessionExpired(of: node, upTo: highest, membership))
        guard lock.isLeader else { return }
        broadcast([PeerMessage.gone(node, highest).encoded])
    }

    /// If this node is the leader, drops the claims of paused attempts whose patience has run out.
    mutating func dropPausedClaims() {
        guard lock.isLeader else { return }
        let drops = Patience(table, membership, lock, clock.wall)
            .drops(
                lock, dispatcher.arrays, dispatcher.scheduler.holders,
                mutation: configuration.mutation, at: now)
        perform(drops)
    }

    private mutating func dropped(_ claim: ContainerID) {
        emit(.observe(.claimDropped(claim)))
        perform(ReleasedClaims.dropped(claim, table, membership, lock))
    }

    /// Frees the tasks of a node declared gone, and notifies peers so that they retry promptly.
    private mutating func forgotten(_ node: NodeID) {
        let tasks = dispatcher.scheduler.holders.tasks(of: node)
        guard let highest = tasks.compactMap({ table.record($0)?.latestAttempt?.token }).max()
        else { return }
        perform(dispatcher.scheduler.forgotten(node, upTo: highest, membership))
        broadcast([PeerMessage.forgotten(node, highest).encoded])
    }

    // MARK: Commit watermarks, which membership signs and verifies for the lock

    private mutating func signWatermark(_ mark: FencingToken) {
        guard let signature = membership.sign(lock: CommitWatermark.statement(of: mark)) else {
            return
        }
        let watermark = CommitWatermark(mark: mark, signer: id, signature: signature)
        lock(.watermarkSigned(watermark))
    }

    private mutating func verify(_ watermark: CommitWatermark) {
        let statement = CommitWatermark.statement(of: watermark.mark)
        guard membership.verifies(watermark.signature, ofLock: statement, by: watermark.signer)
        else { return emit(.observe(.dropped(reason: "forged floor"))) }
        lock(.watermarkChecked(watermark))
    }
}
