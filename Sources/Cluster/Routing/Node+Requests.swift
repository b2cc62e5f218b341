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
        case .submit(let spec, _, _) where spec.scheduleRole != nil: throw .scheduleAsTask
        case .schedule(let request): try route(schedule: request, id, at: now)
        case .submit(let spec, let task, let ack):
            try submit(spec, as: task, ack: ack, for: id, at: now)
        case .cancel(let task) where table.record(task)?.isRank == true:
            throw Refusal(.invalid, "a rank can't be canceled alone; cancel its task")
        case .cancel(let task):
            try writes.cancel(
                task, for: id, table, hasHandedOver: lifecycle.hasHandedOver,
                hasPeers: replica.hasPeers, at: now)
        case .cancelMember(let chunk):
            try arrays.cancel(member: chunk, table, lock) + [.reply(id, .accepted)]
        case .cancelMatching(let filter, let submitter):
            try cancelAll(filter, of: submitter, for: id, at: now)
        case .signal(let task, let signal):
            try queries.signal(
                signal, to: task, for: id, table, membership, supervisor, &queryCounter, at: now)
        case .stats(let task):
            try queries.stats(of: task, for: id, table, &queryCounter, at: now)
        case .nodeUse:
            queries.use.report(
                for: id, reachable: features.peers(with: .schedules), supervisor, at: now)
        case .useHistory(let node, let query):
            try queries.useHistory(
                of: node, query, for: id, membership, &queryCounter, clock.wall, at: now)
        case .openCall(let task, let target):
            try queries.openExec(target, in: task, for: id, table, &queryCounter, at: now)
        case .call(let session, let command):
            try queries.exec(command, in: session, for: id, &queryCounter, at: now)
        case .readLog(let task, let attempt, let start, let wait):
            try logs.read(
                .task(task), attempt: attempt, from: start, waitAtMost: wait, for: id, table,
                membership, &queryCounter, at: now)
        case .readChunkLog(let chunk, let attempt, let start, let wait):
            try logs.read(
                .chunk(chunk), attempt: attempt, from: start, waitAtMost: wait, for: id, table,
                membership, &queryCounter, at: now)
        case .nameImage(let name, let digest, let size, let author):
            [
                .images(
                    .name(
                        id, name, digest, sizeBytes: size, wall: clock.wall.time(at: now),
                        by: author))
            ]
        case .copyImage(let name):
            [.images(.copy(id, name))]
        case .copyTree(let tree, let ack):
            try copy(tree, for: .client(id), copies: ack.copies(among: membership.members))
        case .locateTree(let tree):
            try locate(tree, for: .client(id))
        case .snapshot(let task, let path):
            try snapshots.take(
                of: task, path: path, for: id, table, membership, &queryCounter, at: now)
        case .drain(let node, let command):
            try admin.drains.start(command, at: node, for: id, membership, &queryCounter, at: now)
        case .changeLimits(let change): try changeLimits(change, for: id, at: now)
        case .shutDown: lifecycle.shutDown(for: id)
        case .leave:
            try lifecycle.leave(
                for: id, hasSession: !lease.needsSession && lock.mayAcquire, replica, membership)
        case .join, .issueToken, .revokeToken, .evict, .rotateKey, .forget, .recoverLock:
            try admin.start(request, for: id, lifecycle.phase, &membership, lock, table, at: now)
        }
    }

    // MARK: Submissions

    mutating func submit(
        _ spec: TaskSpec, as task: TaskID?, ack: AckLevel, for id: RequestID, at now: Instant
    ) throws(Refusal) -> [Action] {
        try checkAdmission()
        let wall = clock.wall.time(at: now)
        let submission = try validate(spec, as: task ?? TaskID(at: wall, using: &random), ack: ack)
        guard !spec.submittedTrees.isEmpty else {
            return writes.submit(submission, for: id, wall: wall, at: now)
        }
        var actions: [Action] = []
        for tree in spec.submittedTrees {
            actions +=
                submission.isRepeat && !hasTree(tree)
                ? try locate(tree, for: .submission(id))
                : try copy(tree, for: .submission(id), copies: submission.copiesWanted)
        }
        writes.hold(submission, for: id)
        return actions
    }

    /// Gives a task to the table once the wait for copies of its inputs is over.
    mutating func resumeSubmission(_ id: RequestID, inputCopies: Int, at now: Instant) -> [Action] {
        guard let held = writes.treeCopied(for: id, copies: inputCopies) else { return [] }
        let inputCopies = held.inputCopies ?? 0
        do throws(Refusal) {
            // The node, the members and the table may all have changed during the wait.
            try checkAdmission()
            var submission = try validate(held.spec, as: held.task, ack: held.ack)
            guard inputCopies > 0 || submission.isRepeat else { throw Refusal.noSuchTree }
            submission.inputCopies = max(inputCopies, 1)
            return writes.submit(submission, for: id, wall: clock.wall.time(at: now), at: now)
        } catch {
            return [.refuse(id, error)]
        }
    }

    private func checkAdmission() throws(Refusal) {
        let isDiskFull = scheduler.stealer.pressure?.isDiskFull == true
        try writes.checkAdmission(
            lifecycle.phase, isDiskFull: isDiskFull, isTableFull: table.isFull)
    }

    private func validate(
        _ spec: TaskSpec, as task: TaskID, ack: AckLevel
    ) throws(Refusal) -> Submission {
        let submission = try Submission(
            spec, as: task, ack: ack, table, images.catalog, membership.members, features)
        if !submission.isRepeat,
            let refusal = arrays.refusal(of: spec) ?? limitLedger.refusal(of: spec, arrays)
        {
            throw refusal
        }
        return submission
    }

    // MARK: Bulk cancels

    private mutating func cancelAll(
        _ filter: TaskFilter, of submitter: String?, for request: RequestID, at now: Instant
    ) throws(Refusal) -> [Action] {
        if lifecycle.hasHandedOver { throw .leavingNode }
        let peers = features.peers(with: submitter == nil ? .arrays : .schedules)
        return try bulkCancels.start(
            filter, of: submitter, for: request, number: queryCounter.next(), peers: peers,
            hasOlderPeers: peers.count < feed.peers?.count ?? 0, gate.holds, table, at: now)
    }

    mutating func received(cancel bytes: [UInt8], from peer: NodeID, at now: Instant) -> [Action] {
        switch configuration.features >= .arrays ? try? CancelMessage(decoding: bytes) : nil {
        case .hold(let selection): gate.hold(selection, for: peer, table, at: now)
        case .held(let number): bulkCancels.held(number, by: peer, table, at: now)
        case nil: [.drop("malformed payload")]
        }
    }

    // MARK: File trees

    private func copy(
        _ tree: BlobDigest, for owner: TreeCopies.Owner, copies: Int
    ) throws(Refusal) -> [Action] {
        if case .client = owner, let refusal = filesRefusal { throw refusal }
        guard hasTree(tree) else { throw .noSuchTree }
        guard !trees.copies.isFull else {
            throw Refusal(.overloaded, "too many uploads are being copied; try again later")
        }
        return [.trees(.copy(tree, for: owner, copies: copies))]
    }

    private func locate(
        _ tree: BlobDigest, for owner: TreeSearches.Owner
    ) throws(Refusal) -> [Action] {
        guard trees.searches.count < TreeSearches.countMax else {
            throw Refusal(.overloaded, "too many files are being looked for; try again later")
        }
        return [.trees(.locate(tree, for: owner))]
    }
}
