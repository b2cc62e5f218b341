import Gossip
import Lock
import Model

/// Routes clients' requests.
extension Node {
    mutating func serve(
        _ request: NodeRequest, _ id: RequestID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        do {
            try checkMembership(for: request)
            perform(try route(request, id, at: now), at: now, emit: emit)
        } catch {
            emit(.reply(id, .refused(error)))
        }
    }

    private func checkMembership(for request: NodeRequest) throws(Refusal) {
        if case .join = request { return }
        guard membership.isMember else { throw .notMember }
        if let refusal = membership.evictionRefusal, !request.isServedAfterEviction {
            throw refusal
        }
    }

    private mutating func route(
        _ request: NodeRequest, _ id: RequestID, at now: Instant
    ) throws(Refusal) -> [Action] {
        switch request {
        case .submit(let spec, let task, let ack):
            try submit(spec, as: task, ack: ack, for: id, at: now)
        case .cancel(let task):
            try writes.cancel(
                task, for: id, table, hasHandedOver: lifecycle.hasHandedOver,
                hasPeers: feed.hasPeers, at: now)
        case .signal(let task, let signal):
            try queries.signal(
                signal, to: task, for: id, table, membership, supervisor, &queryCounter, at: now)
        case .stats(let task):
            try queries.stats(of: task, for: id, table, &queryCounter, at: now)
        case .openCall(let task, let target):
            try queries.openExec(target, in: task, for: id, table, &queryCounter, at: now)
        case .call(let session, let command):
            try queries.exec(command, in: session, for: id, &queryCounter, at: now)
        case .readLog(let task, let attempt, let start, let wait):
            try logs.read(
                task, attempt: attempt, from: start, waitAtMost: wait, for: id, table, membership,
                &queryCounter, at: now)
        case .nameImage(let name, let digest, let size):
            [.images(.name(id, name, digest, sizeBytes: size, wall: clock.wall.time(at: now)))]
        case .copyImage(let name):
            [.images(.copy(id, name))]
        case .copyTree, .locateTree, .snapshot:
            throw Refusal(.unavailable, "this node stores no files")
        case .drain:
            lifecycle.drain(for: id)
        case .leave:
            try lifecycle.leave(
                for: id, hasSession: !lease.needsSession && lock.mayAcquire, table, membership)
        case .join, .issueToken, .revokeToken, .evict, .rotateKey, .forget, .recoverLock:
            try admin.start(request, for: id, lifecycle.phase, &membership, lock, table, at: now)
        }
    }

    private mutating func submit(
        _ spec: TaskSpec, as task: TaskID?, ack: AckLevel, for id: RequestID, at now: Instant
    ) throws(Refusal) -> [Action] {
        let isDiskFull = scheduler.stealer.pressure?.isDiskFull == true
        try writes.checkAdmission(
            lifecycle.phase, isDiskFull: isDiskFull, isTableFull: table.isFull)
        let wall = clock.wall.time(at: now)
        let task = task ?? TaskID(at: wall, using: &random)
        let submission = try Submission(
            spec, as: task, known: table.record(task)?.spec, ack: ack, images.catalog,
            membership.members)
        return writes.submit(submission, for: id, wall: wall, at: now)
    }
}
