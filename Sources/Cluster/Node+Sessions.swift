import Gossip
import Lock
import Model

/// Sessions: what is kept over a restart, and what a lapsed lease ends.
extension Node {
    /// The first event: decide about the containers of an earlier life, then ask for a session.
    mutating func start(at now: Instant, emit: (NodeEffect) -> Void) {
        activity = .active
        guard membership.isMember else { return }
        if isFounding {
            isFounding = false
            let rows = membership.foundingRows + lock.foundingRows + lock.takeMachineMark()
            emit(.persist(rows, persistence.ticket(for: .membership(nil))))
        }
        if table.damagedRows > 0 {
            emit(
                .observe(
                    .notice(
                        .warning,
                        "\(table.damagedRows) rows of the task table on disk could not be read: "
                            + "what they held is fetched from the other nodes")))
        }
        // How long a task rests that is offered now depends on this node's place for it.
        let peers = membership.members.filter { $0.id != id && $0.state.isInReach }
        stealer.ring = CandidateRing(of: id, among: peers.map(\.id))
        // And the first news that it has goes to them.
        table(.peers(peers.map(\.id)), at: now, emit: emit)
        isAdopting = true
        for container in adopted { adopt(container, at: now, emit: emit) }
        adopted = []
        isAdopting = false
        armGuardIfClear(emit: emit)
        for record in table.records where record.outcome == nil {
            reconsider(record.id, at: now, emit: emit)
        }
        for member in membership.members { heedName(of: member) }
        heedAdmissions(emit: emit)
        gossip(.voters(lock.voters), at: now, emit: emit)
        // What a crash has kept from the ring, the log knows.
        for amendment in lock.amendments { gossip(.amend(amendment), at: now, emit: emit) }
        shareMembers(at: now, emit: emit)
        wantSession(at: now, emit: emit)
    }

    private mutating func adopt(
        _ container: AdoptedContainer, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let id = container.id
        guard let record = table.record(id.task), record.outcome == nil,
            let row = record.attempts.last(where: { $0.token == id.token && $0.node == self.id })
        else {
            return discard(container, emit: emit)
        }
        var holding = Holding(
            id: id, session: row.session, spec: record.spec, count: row.count, phase: .running,
            claimed: row.claimed ?? wallTime(at: now), started: row.started)
        holding.usage = container.usage
        holding.ended = container.ended
        if !row.phase.isTerminal { holding.note = row.reason }
        // A lease that ended while the daemon was away: the claim may be another node's by now. What the
        // guard ends, it kills: a program with another end had one of its own, which counts.
        var hasEndedItself = false
        if case .exited(let status) = container.state { hasEndedItself = status.code != 137 }
        let isForfeited = holding.isLeaseBound && !hasEndedItself && !isLeaseHeld(at: now)
        holding.endCause = isForfeited ? .forfeited : container.endCause
        switch container.state {
        case .started where holding.endCause != .forfeited:
            // The time of day may have been set since: it is asked only where nothing else tells.
            let ran = max(
                container.age ?? holding.started.map { wallTime(at: now) - $0 } ?? .zero, .zero)
            if row.phase < .running {
                // The daemon ended before it could say so.
                holding.started = wallTime(at: now) + (.zero - ran)
                hold(holding)
                writeRow(holding, .running, at: now, emit: emit)
            } else {
                hold(holding)
                copyLog(of: id, at: now)
            }
            if let cause = holding.endCause {
                // Whether the program was asked before the daemon died, nobody knows.
                return askToEnd(holding, cause, at: now, emit: emit)
            }
            if let timeout = holding.spec.timeout {
                timers.insert(.timedOut(id), due: now + timeout - min(ran, timeout))
            }
            if record.isCancelRequested { end(id, because: .canceled, at: now, emit: emit) }
        case .created, .started, .noted, .used, .stopped:
            // What was made and never let go was no attempt.
            if container.state == .created { holding.phase = .creating }
            let cause = holding.endCause ?? .handedBack
            holding.endCause = cause
            hold(holding)
            kill(id, because: cause, emit: emit)
        case .exited, .failed, .vanished, .declined:
            hold(holding)
            self.container(id, container.state, at: now, emit: emit)
        }
    }

    /// A container of which the table knows nothing, or that the cluster has done with.
    private mutating func discard(_ container: AdoptedContainer, emit: (NodeEffect) -> Void) {
        switch container.state {
        case .created, .started, .noted, .used, .stopped:
            doomed.insert(container.id)
            // The table may hear of it from others before the next daemon looks.
            kill(container.id, because: .forfeited, emit: emit)
        case .exited, .failed, .vanished, .declined:
            emit(.container(container.id, .remove))
        }
    }

    /// An own attempt of which nothing is left: the machine restarted, the container never was, or
    /// the disk had forgotten the attempt when the daemon restarted.
    ///
    /// - Returns: Whether the record is such a one; it was looked at again since.
    mutating func loseVanishedAttempt(
        _ record: TaskRecord, at now: Instant, emit: (NodeEffect) -> Void
    ) -> Bool {
        guard record.outcome == nil, !mayRunElsewhere, var row = record.latestAttempt,
            row.node == id,
            !row.phase.isTerminal,
            holdings[ContainerID(task: record.id, token: row.token)] == nil
        else { return false }
        row.phase = .lost
        // When it ended nobody knows: perhaps long before another node took the task.
        row.reason = "its node restarted"
        table(.writeAttempt(record.id, row), at: now, emit: emit)
        return true
    }

    /// Asks for a session that keeps every claim which this node still stands for.
    ///
    /// And those whose ends it has reported, in this life or an earlier one: the lock may not have heard of
    /// them, and would have others run them again, or call them lost.
    private mutating func openSession(at now: Instant, emit: (NodeEffect) -> Void) {
        var kept = holdings.values.filter { $0.endCause != .forfeited }.map(\.id).sorted()
        for task in table.openTasks {
            guard let attempt = table.record(task)?.latestAttempt, attempt.node == id,
                attempt.phase > .lost
            else { continue }
            let ended = ContainerID(task: task, token: attempt.token)
            if holdings[ended] == nil { kept.append(ended) }
        }
        lock(.openSession(keeping: kept.map { ($0.task, $0.token) }), at: now, emit: emit)
    }

    /// The session is open: what it did not keep is not ours.
    mutating func sessionOpened(
        kept: [(TaskID, FencingToken)], at now: Instant, emit: (NodeEffect) -> Void
    ) {
        isWaitedFor = false
        let kept = Set(kept.map { ContainerID(task: $0.0, token: $0.1) })
        for id in kept.sorted() where holdings[id] == nil || holdings[id]?.endCause == .forfeited {
            // Named before the old lease ended, and ended since: the claim is of no use to us.
            if holdings[id] == nil {
                giveBack(id, at: now, emit: emit)
            } else {
                holdings[id]?.endCause = .handedBack
            }
        }
        for id in holdings.keys.sorted() where !kept.contains(id) {
            forfeit(id, at: now, emit: emit)
        }
        stealer.wake()
        guard mayRunElsewhere else { return }
        mayRunElsewhere = false
        for record in table.records where record.outcome == nil {
            reconsider(record.id, at: now, emit: emit)
        }
    }

    /// A claim that is not held any more, though it was named: what its attempt has reported stands.
    private mutating func giveBack(
        _ id: ContainerID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let record = table.record(id.task).flatMap { record in
            record.latestAttempt?.token == id.token ? record : nil
        }
        if let outcome = record.flatMap(reportedOutcome) {
            return lock(.close(id.task, id.token, outcome), at: now, emit: emit)
        }
        let end = record?.latestAttempt?.end ?? .loss
        lock(.release(id.task, id.token, after: end, notBefore: .zero), at: now, emit: emit)
    }

    /// The lease ended before it was renewed: every container that hangs on it must end now.
    mutating func sessionLapsed(
        _ session: SessionID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        emit(.observe(.leaseLapsed(session)))
        guardWish = nil
        for id in holdings.keys.sorted() where holdings[id]?.isLeaseBound == true {
            forfeit(id, at: now, emit: emit)
        }
        for task in stealer.askedTasks { stealer.answered(task) }
        wantSession(at: now, emit: emit)
    }

    private mutating func forfeit(
        _ id: ContainerID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        if holdings[id]?.phase == .ended {
            // The end was reported truthfully, but the lock may never hear of it from us.
            letGo(id, at: now, emit: emit)
        } else {
            end(id, because: .forfeited, at: now, emit: emit)
        }
    }

    /// Whether nothing lives on this machine, as far as is known, that no session keeps.
    private var isClear: Bool {
        !isAdopting && doomed.isEmpty && !holdings.values.contains { $0.endCause == .forfeited }
    }

    /// A container that no session keeps has ended: what waited for the last of them can be done.
    mutating func cleared(at now: Instant, emit: (NodeEffect) -> Void) {
        armGuardIfClear(emit: emit)
        openSessionIfClear(at: now, emit: emit)
    }

    /// Prolongs what hangs on the lease; once nothing lives that the session has not kept.
    ///
    /// The guard ends all of that or nothing. What an earlier session held may be another node's as soon
    /// as that session's lease is over, and a kill may hang until then: the guard must not be told
    /// of a later lease before the kill is done.
    mutating func armGuard(until deadline: Instant, emit: (NodeEffect) -> Void) {
        guardWish = deadline
        armGuardIfClear(emit: emit)
    }

    private mutating func armGuardIfClear(emit: (NodeEffect) -> Void) {
        guard let deadline = guardWish, isClear else { return }
        guardWish = nil
        guardedUntil = deadline
        emit(.armGuard(until: deadline))
    }

    /// The node has no session that counts: it asks for another one as soon as it may.
    mutating func wantSession(at now: Instant, emit: (NodeEffect) -> Void) {
        needsSession = true
        heedWaiting()
        openSessionIfClear(at: now, emit: emit)
    }

    /// A session gives back what it does not name: it is opened when nothing of that runs any more.
    mutating func openSessionIfClear(at now: Instant, emit: (NodeEffect) -> Void) {
        guard needsSession, mayOpenSession, isClear else { return }
        needsSession = false
        openSession(at: now, emit: emit)
    }

    private var mayOpenSession: Bool {
        switch activity {
        case .active, .draining: true
        case .leaving: isWaitedFor
        case .starting, .halted, .shutOut: false
        }
    }

    /// A node that leaves without a session does not go before it has had another one, if any task
    /// could wait for it.
    ///
    /// What hangs on the lease is free once that is over. What does not would wait for ever, since the
    /// lock takes nothing back from a session that has ended. Which claims that one held, only the lock
    /// knows: a grant may have been lost on its way.
    mutating func heedWaiting() {
        guard case .leaving = activity, !isLeavingLock, needsSession || !lock.mayAcquire else {
            return
        }
        isWaitedFor = table.hasTaskThatWaits
    }
}
