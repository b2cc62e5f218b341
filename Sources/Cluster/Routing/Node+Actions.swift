import Gossip
import Lock
import Model

/// Routes the components' actions, and feeds events to the protocols.
extension Node {
    /// Performs actions in order.
    mutating func perform(_ actions: [Action], at now: Instant, emit: (NodeEffect) -> Void) {
        for action in actions { perform(action, at: now, emit: emit) }
    }

    // This and `drainEffects` are recursive. The optimiser would inline them many levels deep, which
    // triples the module's compile time and makes stack frames of 120 KiB.
    @inline(never)
    private mutating func perform(_ action: Action, at now: Instant, emit: (NodeEffect) -> Void) {
        switch action {
        case .emit(let effect): emit(effect)
        case .persist(let rows, let owner): emit(.persist(rows, tickets.issue(for: owner)))
        case .timer(let timer, let due): clock.schedule(timer, due: due)
        case .alarm(let user, let time): clock.agreement.setAlarm(time, for: user, at: now)
        case .gossip(let event): gossip(event, at: now, emit: emit)
        case .table(let event): table(event, at: now, emit: emit)
        case .lock(let event): lock(event, at: now, emit: emit)
        case .images(let event): images(event, at: now, emit: emit)
        case .trees(let command): perform(trees.handle(command, at: now), at: now, emit: emit)
        case .fetch(let root, let source): fetch(root, from: source, at: now, emit: emit)
        case .treeArrived(let tree): perform(treeArrived(tree, at: now), at: now, emit: emit)
        case .treeUnavailable(let tree, let cause):
            perform(treeUnavailable(tree, cause: cause, at: now), at: now, emit: emit)
        case .inputsCopied(let request, let copies):
            perform(resumeSubmission(request, inputCopies: copies, at: now), at: now, emit: emit)
        case .replyHolders(let request, let holders):
            emit(.reply(request, .treeHolders(holders.compactMap(blobPeer))))
        case .scheduler(let event):
            troubleWatch.note(event, at: now)
            perform(scheduler.handle(event, at: now), at: now, emit: emit)
            if case .released = event { perform(supervisor.roomFreed(), at: now, emit: emit) }
        case .yieldToData(let array, let chunks, let waited):
            guard let spec = table.record(array)?.spec else { break }
            perform(
                yieldToData(of: spec, chunks, since: now - waited, at: now), at: now, emit: emit)
        case .wakeScheduler: scheduler.wake()
        case .limitsChanged: limitsChanged(at: now, emit: emit)
        case .gate(let command): perform(gate.handle(command, table, at: now), at: now, emit: emit)
        case .supervisor(let command): supervisor(command, at: now, emit: emit)
        case .checkpoints(let command): perform(route(command, at: now), at: now, emit: emit)
        case .wakeRanks: ranks.wake(at: now)
        case .closeRank(let rank, let isFirst):
            gate.close(rank: rank, isFirst: isFirst, scheduler.stealer.ring, at: now)
        case .containerEnded(let id, let event): container(id, event, at: now, emit: emit)
        case .serve(let id, let request): serve(.schedule(request), id, at: now, emit: emit)
        case .reconsider(let task): reconsider(task, at: now, emit: emit)
        case .replicateLog(let id): perform(logs.replicate(id, at: now), at: now, emit: emit)
        case .endAllContainers(let cause):
            for id in supervisor.claims() {
                supervisor(.end(id, because: cause), at: now, emit: emit)
            }
        case .endChunks(let array):
            for id in supervisor.claims(where: { $0.spec.owningArray == array }) {
                supervisor(.end(id, because: .canceled), at: now, emit: emit)
            }
        case .unleasedContainerEnded:
            perform(lease.armGuardIfSafe(supervisor), at: now, emit: emit)
            openSessionIfSafe(at: now, emit: emit)
        case .drain(let command, let asker):
            perform(lifecycle.serve(command, for: asker), at: now, emit: emit)
        case .cancelHandover:
            trees.cancelHandover()
            table(.stay, at: now, emit: emit)
        case .abortLeave:
            perform(lifecycle.abortLeave(), at: now, emit: emit)
            openSessionIfSafe(at: now, emit: emit)
            scheduler.wake()
        }
    }

    // MARK: Protocols

    mutating func gossip(_ event: GossipEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        if feed.update(digest: table.digest) { membership.rider = replica.digestBytes }
        membership.handle(event, at: now) { effects.append(.gossip($0)) }
        drainEffects(at: now, emit: emit)
    }

    mutating func table(_ event: TableEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        replica.handle(event, at: now) { effects.append(.table($0)) }
        drainEffects(at: now, emit: emit)
    }

    mutating func lock(_ event: LockEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        guard !membership.isProving else { return }
        lock.handle(event, at: now) { effects.append(.lock($0)) }
        drainEffects(at: now, emit: emit)
    }

    mutating func images(_ event: ImageEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        images.handle(event, at: now) { effects.append(.images($0)) }
        drainEffects(at: now, emit: emit)
    }

    @inline(never)
    private mutating func drainEffects(at now: Instant, emit: (NodeEffect) -> Void) {
        guard effects.beginDraining() else { return }
        while let effect = effects.next() {
            switch effect {
            case .gossip(let effect): apply(effect, at: now, emit: emit)
            case .table(let effect): apply(effect, at: now, emit: emit)
            case .lock(let effect): apply(effect, at: now, emit: emit)
            case .images(let effect): apply(effect, at: now, emit: emit)
            }
        }
    }

    // MARK: Containers

    mutating func supervisor(
        _ command: ContainerSupervisor.Command, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        perform(supervisor.handle(command, executionContext(at: now), table), at: now, emit: emit)
    }

    mutating func container(
        _ id: ContainerID, _ event: ContainerEvent, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        let actions = supervisor.handle(event, of: id, executionContext(at: now), table, membership)
        perform(actions, at: now, emit: emit)
    }

    func executionContext(at now: Instant) -> ExecutionContext {
        ExecutionContext(
            node: id, now: now, clock: clock.wall, isLeaseHeld: lock.holdsLease(at: now),
            isQuorumLost: !lock.holdsLease(at: now) && QuorumLoss(lock, membership) != nil,
            guardDeadline: lease.guardDeadline, pressureReports: scheduler.stealer.reportCount,
            storesLogs: features.isOpen(.files), keepsMarks: features.isOpen(.release4),
            storedTrees: trees.stored)
    }
}
