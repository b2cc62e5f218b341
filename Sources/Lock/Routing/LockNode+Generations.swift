import Model
import Raft

/// Carries out the decisions of `QuorumRecovery` and `GenerationGate`.
extension LockNode {
    // MARK: Forcing a generation

    mutating func advanceRecovery(at now: Instant, emit: (LockEffect) -> Void) {
        let action = recovery.advance(view: view, log: log, using: &random, at: now, emit: emit)
        switch action {
        case .none: break
        case .ask(let question, let nodes):
            for node in nodes { send(question, to: node, emit: emit) }
        case .force(let forced):
            enter(forced.table.generation, isForcedHere: true, at: now, emit: emit)
            recovery.write(forced, writes: &writes, emit: emit)
        }
    }

    /// Starts the generation that this node forced, now that it is on disk.
    ///
    /// This node becomes leader once it has elected itself.
    mutating func start(_ forced: ForcedGeneration, at now: Instant, emit: (LockEffect) -> Void) {
        log.start(forced, seed: random.next(), at: now)
        tracker.announceVoters(log.engine.members, emit: emit)
        emit(.generationBegan(generation))
        broadcastGeneration(via: .stream, emit: emit)
    }

    /// Announces a forced generation to all reachable members, if this node leads it.
    mutating func announceGeneration(
        via channel: Channel = .stream, at now: Instant, emit: (LockEffect) -> Void
    ) {
        guard generation > 1, isLeader else { return }
        leadership?.didAnnounceGeneration(at: now)
        broadcastGeneration(via: channel, emit: emit)
    }

    private func broadcastGeneration(via channel: Channel, emit: (LockEffect) -> Void) {
        for node in members.reachablePeers {
            send(.redirect(leader: id), to: node, via: channel, emit: emit)
        }
    }

    // MARK: Following a generation

    /// Returns whether to handle a lock message; if necessary, first switches this node to the
    /// message's generation.
    mutating func admit(
        _ message: LockMessage, of generation: UInt32, from sender: NodeID, at now: Instant,
        emit: (LockEffect) -> Void
    ) -> Bool {
        let action = generations.admit(
            message, of: generation, from: sender, view: view, isUnwritten: recovery.isWriting,
            isPolling: rollback.isPolling, at: now, emit: emit)
        switch action {
        case .deliver: return true
        case .drop: return false
        case .redirect:
            send(.redirect(leader: leader), to: sender, emit: emit)
            return false
        case .yield, .follow:
            if action == .yield { client.lapse(writes: &writes, emit: emit) }
            follow(generation, of: sender, at: now, emit: emit)
            return true
        }
    }

    mutating func followDeferredGeneration(at now: Instant, emit: (LockEffect) -> Void) {
        let later = generations.takeDeferred(view: view, isUnwritten: recovery.isWriting)
        if let later { follow(later.generation, of: later.sender, at: now, emit: emit) }
    }

    private mutating func follow(
        _ generation: UInt32, of sender: NodeID, at now: Instant, emit: (LockEffect) -> Void
    ) {
        let wasLeader = isLeader
        recovery.abort(because: .survivor(sender), emit: emit)
        enter(generation, isForcedHere: false, at: now, emit: emit)
        // Assume that the sender leads; if it does not, it will redirect to the leader.
        tracker.assumeLeader(sender)
        log.join(seed: random.next(), writes: &writes, at: now, emit: emit)
        if wasLeader { emit(.leaderChanged(nil)) }
        emit(.generationBegan(generation))
    }

    /// Enters a new generation, and clears each component's state from the previous one.
    private mutating func enter(
        _ generation: UInt32, isForcedHere: Bool, at now: Instant, emit: (LockEffect) -> Void
    ) {
        log.enter(generation: generation, isForcedHere: isForcedHere)
        generations.enterNewGeneration(isForcedHere: isForcedHere, at: now)
        leadership = nil
        backlog.enterNewGeneration()
        client.enterNewGeneration()
        rollback.enterNewGeneration()
        tracker.enterNewGeneration()
        tracker.announceVoters(log.engine.members, emit: emit)
    }
}
