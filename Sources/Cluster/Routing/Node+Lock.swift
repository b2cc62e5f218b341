import CRDT
import Gossip
import Lock
import Model

/// Routes the lock's effects.
extension Node {
    mutating func apply(_ effect: LockEffect, at now: Instant, emit: (NodeEffect) -> Void) {
        switch effect {
        case .send(let bytes, let peer, let channel):
            send(PeerMessage.wrap(lock: bytes), to: peer, via: channel, at: now, emit: emit)
        case .persist(let rows, let ticket):
            emit(.persist(rows, tickets.issue(for: .lock(ticket))))

        // Claims
        case .granted(let task, let token, let session, let count):
            granted(ContainerID(task: task, token: token), session, count, at: now, emit: emit)
        case .denied(let task, let denial): denied(task, denial, at: now, emit: emit)
        case .released(let task, let token):
            supervisor(.settle(ContainerID(task: task, token: token)), at: now, emit: emit)
        case .closed(let task, let token, let outcome):
            recordOutcome(outcome, of: task, token, at: now, emit: emit)
            guard let token else { break }
            supervisor(.settle(ContainerID(task: task, token: token)), at: now, emit: emit)
        case .askForCollected: reportCollected(at: now, emit: emit)

        // Sessions
        case .sessionOpened(let session, let kept, let leaseEnd):
            emit(.observe(.leaseExtended(session, until: leaseEnd)))
            trees.setInTouch(true, at: now)
            sessionOpened(keeping: kept, at: now, emit: emit)
            perform(lease.leaseExtended(until: leaseEnd, supervisor), at: now, emit: emit)
            // If it has kept a forfeited claim, that container's end no longer asks for the next one.
            openSessionIfSafe(at: now, emit: emit)
        case .leaseExtended(let session, let leaseEnd):
            trees.setInTouch(true, at: now)
            perform(lease.leaseExtended(until: leaseEnd, supervisor), at: now, emit: emit)
            emit(.observe(.leaseExtended(session, until: leaseEnd)))
        case .leaseShortened(let limit, let end):
            perform(lease.leaseShortened(limit, until: end, supervisor), at: now, emit: emit)
        case .sessionLapsed(let session): leaseExpired(session, at: now, emit: emit)
        case .gone(let node, _, let claims): sessionExpired(of: node, claims, at: now, emit: emit)

        // Voters and keys
        case .votersChanged(let voters):
            gossip(.voters(voters), at: now, emit: emit)
            emit(.observe(.votersChanged(voters)))
        case .leaderChanged(let leader):
            // A node that can't take part in the log leads nobody.
            emit(.observe(.lockLeader(leader == id && !lock.isLeader ? nil : leader)))
            if lock.isLeader { reportCollected(at: now, emit: emit) }
        case .leftVoters: gossip(.leave, at: now, emit: emit)
        case .amended(let change): gossip(.amend(change), at: now, emit: emit)
        case .showAmendments(let member):
            gossip(.showAmendments(lock.amendments, to: member), at: now, emit: emit)
        case .signFloor(let mark): signWatermark(mark, at: now, emit: emit)
        case .checkFloor(let watermark): verify(watermark, at: now, emit: emit)

        // Operators' requests
        case .amendmentAnswered, .recoveryRefused:
            perform(admin.handle(effect, &membership, lock, at: now), at: now, emit: emit)
        case .forgotten(let node, let isRefused):
            if !isRefused { forgotten(node, at: now, emit: emit) }
            perform(admin.handle(effect, &membership, lock, at: now), at: now, emit: emit)
        case .generationBegan:
            perform(admin.handle(effect, &membership, lock, at: now), at: now, emit: emit)
            requireSession(at: now, emit: emit)

        // Warnings
        case .claimsElsewhere(let count): emit(.observe(.claimsElsewhere(count)))
        case .logBehind: emit(.observe(.lockLogBehind))
        case .logUnreadable: emit(.observe(warnings.voteLost(isPermanent: lock.isForsworn)))
        case .otherLock(let leader, let generation, let isAdopted):
            let name = membership.displayName(of: leader)
            emit(.observe(.secondLock(ledBy: name, generation: generation, isAdopted: isAdopted)))
        }
    }

    // MARK: Claims

    private mutating func granted(
        _ claim: ContainerID, _ session: SessionID, _ count: AttemptCount, at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        emit(.observe(.claimGranted(claim.task, claim.token)))
        let record = arrays.granted(claim.task, table, at: now)
        schedules.changed(claim.task, table)
        let run = schedules.use(ofClaimOn: record, count, table, scheduleContext(at: now))
        let failure = run.outcome ?? record.flatMap { arrays.failure(of: $0, table, at: now) }
        let isUsable =
            lifecycle.takesWork && lock.session?.id == session
            && gate.mayUseGrant(for: record) && run.isUsable
        let actions = scheduler.granted(
            claim, session, count, record, membership, isUsable: isUsable,
            failure: failure, supervisor, table, at: clock.wall.time(at: now)
        ).map { schedules.addingDueTime(to: $0, table) }
        perform(scheduler.timeGrant(of: claim, at: now) + actions, at: now, emit: emit)
    }

    private mutating func denied(
        _ task: TaskID, _ denial: LockDenial, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        scheduler.denied(task, at: now)
        emit(.observe(.claimDenied(task)))
        if case .heldBy(_, let token, _) = denial, let record = arrays.candidate(task, table) {
            perform(limitLedger.denied(record, heldAs: token, at: now), at: now, emit: emit)
        }
        switch denial {
        case .heldBy, .notBefore, .noSession:
            // A change that arrived during the claim may have taken the task out of the queue.
            reconsider(task, at: now, emit: emit)
            scheduler.scheduleRetry(
                of: task, after: denial, table.record(task), membership, at: now)
        case .closed(let outcome, let token):
            recordOutcome(outcome, of: task, token, at: now, emit: emit)
        case .collected:
            scheduler.withdraw(task)
            // Perhaps under a birth that this node does not know.
            let event = arrays.collectedInLock(task, wall: clock.wall.time(at: now), at: now)
            table(event, at: now, emit: emit)
        }
    }

    /// Copies the first close that the lock committed into the table, whichever node asked for it.
    private mutating func recordOutcome(
        _ outcome: TaskOutcome, of task: TaskID, _ token: FencingToken?, at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        scheduler.withdraw(task)
        guard table.record(task)?.outcome == nil else { return }
        let wall = clock.wall.time(at: now)
        table(arrays.closedInLock(task, outcome, token, wall: wall, at: now), at: now, emit: emit)
    }

    /// Tells the lock which of its ended tasks the table has collected.
    ///
    /// A task keeps its entry if no leader noticed the collection. So a new leader asks, and so does
    /// one that was told of more than it can remember, or whose `CollectionSweep` is due.
    mutating func reportCollected(at now: Instant, emit: (NodeEffect) -> Void) {
        let ended = lock.endedBirths.filter { table.collected.contains($0.dot) }
        let births = ended + schedules.skippedBirths(table, lock)
        if !births.isEmpty { lock(.collected(births), at: now, emit: emit) }
    }

    // MARK: This node's session

    /// The node has no usable session, and opens one as soon as it may.
    mutating func requireSession(at now: Instant, emit: (NodeEffect) -> Void) {
        lease.requireSession()
        lifecycle.sessionLost(table)
        openSessionIfSafe(at: now, emit: emit)
    }

    mutating func openSessionIfSafe(at now: Instant, emit: (NodeEffect) -> Void) {
        guard lifecycle.mayOpenSession else { return }
        perform(lease.openSessionIfSafe(supervisor, table), at: now, emit: emit)
    }

    /// Reconciles the claims that a new session has kept with those that the supervisor holds.
    private mutating func sessionOpened(
        keeping claims: [(TaskID, FencingToken)], at now: Instant, emit: (NodeEffect) -> Void
    ) {
        lifecycle.sessionOpened()
        let kept = Set(claims.map { ContainerID(task: $0.0, token: $0.1) })
        for claim in kept.sorted() {
            if supervisor.holds(claim) {
                supervisor.claimKept(claim)
            } else {
                lock(LeaseKeeper.giveBack(claim, table.record(claim.task)), at: now, emit: emit)
            }
        }
        for claim in supervisor.claims(where: { !kept.contains($0.id) }) {
            supervisor(.forfeit(claim), at: now, emit: emit)
        }
        scheduler.wake()
        if lease.sessionOpened() { reconsiderOpenTasks(at: now, emit: emit) }
    }

    private mutating func leaseExpired(
        _ session: SessionID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        emit(.observe(.leaseLapsed(session)))
        lease.leaseExpired()
        trees.setInTouch(false, at: now)
        for claim in supervisor.claims(where: \.isLeaseBound) {
            supervisor(.forfeit(claim), at: now, emit: emit)
        }
        scheduler.abandonClaims(at: now)
        requireSession(at: now, emit: emit)
    }

    // MARK: Other nodes' sessions

    /// A node's session has expired; only voters see that, so the leader tells everybody.
    private mutating func sessionExpired(
        of node: NodeID, _ claims: [(TaskID, FencingToken)], at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        guard let highest = claims.map(\.1).max() else { return }
        perform(scheduler.sessionExpired(of: node, upTo: highest, membership), at: now, emit: emit)
        guard lock.isLeader else { return }
        broadcast([PeerMessage.gone(node, highest).encoded], at: now, emit: emit)
    }

    /// The tasks that waited for a node are free; peers ask for those rarely, so they are told.
    private mutating func forgotten(_ node: NodeID, at now: Instant, emit: (NodeEffect) -> Void) {
        perform(features.forget(node), at: now, emit: emit)
        let tasks = scheduler.holders.tasks(of: node)
        guard let highest = tasks.compactMap({ table.record($0)?.latestAttempt?.token }).max()
        else { return }
        perform(scheduler.forgotten(node, upTo: highest, membership), at: now, emit: emit)
        broadcast([PeerMessage.forgotten(node, highest).encoded], at: now, emit: emit)
    }

    // MARK: Commit watermarks, which membership signs and verifies for the lock

    private mutating func signWatermark(
        _ mark: FencingToken, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        guard let signature = membership.sign(lock: CommitWatermark.statement(of: mark)) else {
            return
        }
        let watermark = CommitWatermark(mark: mark, signer: id, signature: signature)
        lock(.floorSigned(watermark), at: now, emit: emit)
    }

    private mutating func verify(
        _ watermark: CommitWatermark, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let statement = CommitWatermark.statement(of: watermark.mark)
        guard membership.verifies(watermark.signature, ofLock: statement, by: watermark.signer)
        else { return emit(.observe(.dropped(reason: "forged floor"))) }
        lock(.floorChecked(watermark), at: now, emit: emit)
    }
}
