import Gossip
import Lock
import Model

/// Routes the effects of the task table and of the image catalog.
extension Node {
    mutating func apply(_ effect: TableEffect, at now: Instant, emit: (NodeEffect) -> Void) {
        switch effect {
        case .send(let bytes, let peer, let channel):
            send(PeerMessage.wrap(table: bytes), to: peer, via: channel, at: now, emit: emit)
        case .persist(let rows, let ticket):
            emit(.persist(rows, tickets.issue(for: .table(ticket))))
        case .changed(let task):
            index(task, at: now, emit: emit)
            perform(arrays.changed(task, table, at: now), at: now, emit: emit)
            schedules.changed(task, table)
            guard table.record(task)?.isTask != false else { break }
            reconsider(task, at: now, emit: emit)
            emit(.observe(.taskChanged(task)))
            if let owner = table.record(task)?.spec.owningTask {
                emit(.observe(.taskChanged(owner)))
            }
        case .stored(let task, let copies):
            perform(writes.stored(task, copies: copies, table), at: now, emit: emit)
        case .storedLocally(let task):
            perform(supervisor.taskStored(task, table), at: now, emit: emit)
            perform(writes.storedLocally(task, table), at: now, emit: emit)
            supervisor(.startIfReady(task), at: now, emit: emit)
        case .refusedLocally(let task):
            let actions = writes.refusedLocally(task, hasPeers: replica.hasPeers, at: now)
            perform(actions, at: now, emit: emit)
            supervisor(.startIfReady(task), at: now, emit: emit)
        case .submitFailed(let task, let reason):
            perform(writes.submissionFailed(task, reason: reason), at: now, emit: emit)
        case .collected(let task, let births, let attempts):
            collected(task, births: births, attempts: attempts, at: now, emit: emit)
        case .cloneSuspected: emit(.observe(.foreignChanges))
        case .peerStalled(let peer): emit(.observe(.peerStalled(peer, membership)))
        }
    }

    mutating func apply(_ effect: ImageEffect, at now: Instant, emit: (NodeEffect) -> Void) {
        switch effect {
        case .send(let bytes, let peer):
            send(PeerMessage.wrap(image: bytes), to: peer, via: .stream, at: now, emit: emit)
        case .persist(let rows, let ticket):
            emit(.persist(rows, tickets.issue(for: .images(ticket))))
        case .store(let command): emit(.image(command))
        case .fetch(let image, let peer): fetch(.image(image), from: peer, at: now, emit: emit)
        case .ready(let image):
            perform(supervisor.arrived(.image(image), trees.stored, at: now), at: now, emit: emit)
        case .unavailable(let image, let reason):
            // Nothing has run. Another node may have the image, or this one may get it later.
            let cause = OutcomeReason.Cause.imageMissing(digest: image.short, reason)
            for id in supervisor.imageFailed(image) {
                container(id, .vanished(cause.text), at: now, emit: emit)
            }
        case .named(let request): emit(.reply(request, .accepted))
        case .copied(let request, let copies): emit(.reply(request, .imageCopies(copies)))
        case .refused(let request, let refusal): emit(.reply(request, .refused(refusal)))
        case .dropped(let reason): emit(.observe(.dropped(reason: reason)))
        }
    }

    /// Shows a task to the components that act on it, after anything about it has changed.
    mutating func reconsider(_ task: TaskID, at now: Instant, emit: (NodeEffect) -> Void) {
        let record = table.record(task)
        scheduler.trackHolder(of: task, record, at: now)
        guard let record else {
            arrays.setAside(task, at: now)
            return
        }
        guard record.isTask else { return }
        if record.spec.ranks != nil {
            perform(ranks.changed(record, table, at: now), at: now, emit: emit)
        }
        if record.spec.array != nil {
            return arrays.review(
                task, gate.verdict(of: record), isHeldBack: gate.holdsBack(record),
                isEligible: scheduler.mayRun(record.spec), at: now)
        }
        if let token = record.latestAttempt?.token {
            let claim = ContainerID(task: task, token: token)
            if record.isCancelRequested || arrays.isCanceled(record) {
                supervisor(.end(claim, because: .canceled), at: now, emit: emit)
            }
            // Even if it looks queued: a copy of this node may have reported the attempt as lost.
            if supervisor.holds(claim) { return scheduler.withdraw(task) }
            if let row = lease.lostAttempt(of: record) {
                return table(.writeAttempt(task, row), at: now, emit: emit)
            }
        }
        // `advanceRanks` offers those.
        guard !record.isRank else { return }
        let verdict = schedules.verdict(of: record, table, scheduleContext(at: now))
        guard arrays.admits(record), gate.mayOffer(record), verdict.obstacle == nil else {
            return scheduler.withdraw(task)
        }
        if scheduler.review(record, isSkipped: verdict.isSkip, membership, at: now, using: &random)
        {
            perform(
                yieldToData(of: record.resumingSpec, [task], since: now, at: now), at: now,
                emit: emit)
        }
    }

    mutating func reconsiderOpenTasks(at now: Instant, emit: (NodeEffect) -> Void) {
        for record in table.records where record.outcome == nil {
            reconsider(record.id, at: now, emit: emit)
        }
    }

    /// The table has dropped an ended task: every part drops what it has of it.
    private mutating func collected(
        _ task: TaskID, births: [BirthDot], attempts: [FencingToken], at now: Instant,
        emit: (NodeEffect) -> Void
    ) {
        scheduler.trackHolder(of: task, nil, at: now)
        perform(arrays.collected(task, at: now), at: now, emit: emit)
        schedules.collected(task)
        perform(ranks.collected(task, table, at: now), at: now, emit: emit)
        index(task, at: now, emit: emit)
        perform(writes.collected(task, table), at: now, emit: emit)
        lock(.collected(births), at: now, emit: emit)
        for token in attempts {
            let container = ContainerID(task: task, token: token)
            supervisor(.end(container, because: .forfeited), at: now, emit: emit)
        }
        perform(logs.collected(task, attempts: attempts, table), at: now, emit: emit)
        emit(.observe(.taskChanged(task)))
    }
}
