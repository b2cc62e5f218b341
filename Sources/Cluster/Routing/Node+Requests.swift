import Gossip
import Lock
import Model

/// Routes clients' requests.
extension Node {
    mutating func serve(_ request: NodeRequest, _ id: RequestID) {
        do {
            try checkMembership(for: request)
            try route(request, id)
        } catch { emit(.reply(id, .refused(error))) }
    }

    var admission: AdmissionContext {
        AdmissionContext(
            table: table, membership: membership, content: content,
            moment: scheduleContext(at: now), isStarting: lifecycle.phase == .starting,
            hasHandedOver: lifecycle.hasHandedOver, peerCount: feed.peers?.count ?? 0,
            hasPeers: replica.hasPeers)
    }

    private func checkMembership(for request: NodeRequest) throws(Refusal) {
        if case .join = request { return }
        guard membership.isMember else { throw .notMember }
        if let refusal = membership.evictionRefusal, !request.isServedAfterEviction {
            throw refusal
        }
    }

    private mutating func route(_ request: NodeRequest, _ id: RequestID) throws(Refusal) {
        switch request {
        case .submit(let spec, _, _) where spec.scheduleRole != nil: throw .scheduleAsTask
        case .submit(let spec, let task, let ack):
            perform(
                try dispatcher.submit(spec, as: task, ack: ack, for: id, admission, using: &random))
        case .schedule(let request):
            perform(try dispatcher.serve(request, for: id, admission, &clock, using: &random))
        case .cancel, .cancelMember, .cancelMatching, .cancelAll, .update, .updateAll:
            perform(try change(request, id))
        case .setDestination(let recipient, let destination):
            if lifecycle.hasHandedOver { throw .leavingNode }
            let since = clock.cautiousTime(at: now)
            perform(
                try notifier.set(destination, of: recipient, since: since, for: id, notifyContext))
        case .testDestination(let recipient):
            perform(try notifier.test(recipient, for: id, notifyContext))
        case .changeLimits(let change):
            perform(try dispatcher.changeLimits(change, for: id, admission))
        case .usageTotals(let period): try surveyUsage(in: period, for: id)
        case .acceptGPUs(let node): acceptGPUs(of: node, for: id)
        case .nameImage(let name, let digest, let size, let author, let kind):
            images(
                .name(
                    id, name, digest, sizeBytes: size, wall: wallTime, by: author,
                    architecture: kind))
        case .copyImage(let name): images(.copy(id, name))
        case .copyTree(let tree, let ack):
            let copies = ack.copies(among: membership.members)
            trees(try content.copy(tree, for: .client(id), copies: copies))
        case .locateTree(let tree): trees(try content.locate(tree, for: .client(id)))
        case .countCopies(let digests): trees(try content.count(digests, for: .census(id)))
        case .listCopies(let digests): trees(try content.count(digests, for: .listing(id)))
        case .changeData(let change):
            if lifecycle.hasHandedOver { throw .leavingNode }
            perform(try content.change(change, for: id, wall: wallTime, at: now))
        case .markResults(let marking):
            table(.markResults(marking, wall: wallTime))
            emit(.reply(id, .accepted))
        case .stores:
            let own = [self.id: content.trees.use(at: now)]
            perform(content.survey.ask(content.peers, own: own, for: id, &queryCounter, at: now))
        case .snapshot(let task, let path):
            perform(
                try content.snapshots.take(
                    of: task, path: path, for: id, table, membership, &queryCounter, at: now))
        case .lend(let container, let holder, let path):
            perform(
                try content.snapshots.lend(
                    container, at: holder, path: path, for: id, table, membership, &queryCounter,
                    at: now))
        case .signal, .stats, .nodeUse, .useHistory, .openExecSession, .execSession, .readLog,
            .readChunkLog:
            perform(try query(request, id))
        case .drain, .shutDown, .powerOff, .leave, .join, .issueToken, .revokeToken, .evict,
            .rotateKey, .forget, .recoverLock:
            perform(try administer(request, id))
        }
    }

    private mutating func change(_ request: NodeRequest, _ id: RequestID) throws(Refusal)
        -> [Scheduling.Action]
    {
        switch request {
        case .cancel(let task, let author):
            try dispatcher.cancel(task, by: author, for: id, admission)
        case .cancelMember(let chunk, let author):
            try dispatcher.arrays.cancel(member: chunk, by: author, table, lock)
                + [.reply(id, .accepted)]
        case .cancelMatching(let filter, let submitter, let author):
            try dispatcher.cancelAll(
                filter, of: submitter, by: author, for: id, admission, &queryCounter)
        case .cancelAll(let tasks, let submitter, let author):
            try dispatcher.cancelAll(
                tasks, of: submitter, by: author, for: id, admission, &queryCounter)
        case .update(let task, let update): try dispatcher.update(task, update, for: id, admission)
        case .updateAll(let tasks, let update):
            try dispatcher.updateAll(tasks, update, for: id, admission)
        default: []
        }
    }

    private mutating func query(_ request: NodeRequest, _ id: RequestID) throws(Refusal)
        -> [Execution.Action]
    {
        switch request {
        case .signal(let task, let signal):
            try executor.queries.signal(
                signal, to: task, for: id, table, membership, executor.supervisor, &queryCounter,
                at: now)
        case .stats(let task):
            try executor.queries.stats(of: task, for: id, table, &queryCounter, at: now)
        case .nodeUse:
            executor.queries.use.report(
                for: id, reachable: content.peers, executor.supervisor, at: now)
        case .useHistory(let node, let query):
            try executor.queries.useHistory(
                of: node, query, for: id, membership, &queryCounter, clock.wall, at: now)
        case .openExecSession(let task, let target):
            try executor.queries.openExec(target, in: task, for: id, table, &queryCounter, at: now)
        case .execSession(let session, let command):
            try executor.queries.exec(command, in: session, for: id, &queryCounter, at: now)
        case .readLog(let task, let attempt, let start, let wait):
            try executor.logs.read(
                .task(task), attempt: attempt, from: start, waitAtMost: wait, for: id, table,
                membership, &queryCounter, at: now)
        case .readChunkLog(let chunk, let attempt, let start, let wait):
            try executor.logs.read(
                .chunk(chunk), attempt: attempt, from: start, waitAtMost: wait, for: id, table,
                membership, &queryCounter, at: now)
        default: []
        }
    }

    private mutating func administer(_ request: NodeRequest, _ id: RequestID) throws(Refusal)
        -> [Administration.Action]
    {
        switch request {
        case .drain(let node, let command):
            try admin.drains.start(command, at: node, for: id, membership, &queryCounter, at: now)
        case .shutDown: lifecycle.shutDown(for: id)
        case .powerOff: lifecycle.powerOff(for: id)
        case .leave:
            try lifecycle.leave(
                for: id, hasSession: !executor.lease.needsSession && lock.mayAcquire, replica,
                membership)
        case .join(let seeds, let token):
            try admin.join.start(seeds: seeds, token: token, for: id, membership)
        case .issueToken(let lifetime, let usesMax):
            try JoinTokens.issue(lifetime, usesMax: usesMax, for: id, &membership, at: now)
        case .revokeToken(let name): try JoinTokens.revoke(name, for: id, &membership)
        case .evict(let node, let cascades):
            try admin.eviction.start(node, cascades: cascades, for: id, membership, lock, at: now)
        case .rotateKey(let key): try admin.rotation.start(key, for: id, &membership, at: now)
        case .forget(let node): try admin.forgetting.start(node, for: id, membership, at: now)
        case .recoverLock:
            try admin.recovery.start(for: id, lifecycle.phase, membership, lock, table, at: now)
        default: []
        }
    }
}
