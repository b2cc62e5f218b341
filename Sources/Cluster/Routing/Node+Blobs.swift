import Gossip
import Model

/// Routes what the blob store reports, and what peers say about file trees.
extension Node {
    mutating func blobs(_ event: BlobEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        switch event {
        case .progress(.image(let image), let bytes):
            images(.progress(image, receivedBytes: bytes), at: now, emit: emit)
        case .fetched(.image(let image), let result):
            images(.fetched(image, result), at: now, emit: emit)
        case .outputsStored(let container, let outputs):
            supervisor(.outputsStored(container, outputs), at: now, emit: emit)
        case .snapshotTaken(let id, let result):
            perform(snapshots.finish(id, result), at: now, emit: emit)
        case .checkpointStored(let id, let request, let result):
            perform([.checkpoints(.stored(id, request, result))], at: now, emit: emit)
        case .inventory, .stored, .lost, .progress, .fetched, .usage:
            perform(trees.handle(event, at: now), at: now, emit: emit)
        }
    }

    mutating func received(blobs bytes: [UInt8], from peer: NodeID, at now: Instant) -> [Action] {
        guard features.isEnabled, let message = try? BlobMessage(decoding: bytes) else {
            return [.drop("malformed blob message")]
        }
        switch message {
        case .query, .holdings, .keep, .kept:
            return trees.received(message, from: peer, isLeaving: lifecycle.isDeparting, at: now)
        case .snapshotQuery, .snapshotAnswer:
            return snapshots.received(message, from: peer, table, &queryCounter, at: now)
        case .forgotten(let node, let incarnation):
            return features.learnForgotten(node, incarnation: incarnation)
        case .checkpointQuery(let number, let task):
            let register = table.record(task)?.knownCheckpoints ?? CheckpointRegister()
            return [.send(blobs: .checkpointAnswer(number, register), to: peer)]
        case .checkpointAnswer(let number, let register):
            return inquiries.answered(number, by: peer, register)
        case .partQuery(let query): return asked(query, by: peer)
        case .partAnswer(let answer): return [.checkpoints(.answered(answer))]
        }
    }

    /// Tells the parts that move blobs which of the reachable peers have `FeatureLevel.files`.
    mutating func shareFeatures(_ peers: [NodeID], at now: Instant, emit: (NodeEffect) -> Void) {
        let news = features.update(membership, reachable: peers)
        images.blobPeers = features.peers
        images.ownerPeers = Set(features.peers(with: .schedules))
        perform(trees.peersChanged(features.peers, at: now) + news, at: now, emit: emit)
        perform(limits.peersChanged(features.peers(with: .release3), at: now), at: now, emit: emit)
    }

    /// Keeps named trees, logs, verdicts and the versions that may join in step with a task's record.
    mutating func index(_ task: TaskID, at now: Instant, emit: (NodeEffect) -> Void) {
        perform(trees.taskChanged(task, table, at: now), at: now, emit: emit)
        let record = table.record(task)
        if let record { logs.taskChanged(record) }
        perform(scheduler.systemFiles.taskChanged(task, record), at: now, emit: emit)
        let timers = limitLedger.taskChanged(task, record, scheduler.stealer.ring, at: now)
        perform(timers, at: now, emit: emit)
        membership.requiredFeatures = requiredFeatures
        perform(gate.taskChanged(task, table, scheduler.stealer.ring, at: now), at: now, emit: emit)
    }

    /// A member and its address, for the driver.
    func blobPeer(_ node: NodeID) -> BlobPeer? {
        membership.member(node).map { BlobPeer(node: node, address: $0.address) }
    }

    mutating func fetch(
        _ root: BlobRoot, from source: NodeID, at now: Instant, emit: (NodeEffect) -> Void
    ) {
        guard let peer = blobPeer(source) else {
            return blobs(.fetched(root, .missing), at: now, emit: emit)
        }
        emit(.blobs(.fetch(root, from: peer)))
    }

    mutating func treeArrived(_ tree: BlobDigest, at now: Instant) -> [Action] {
        supervisor.arrived(.tree(tree), trees.stored, at: now) + logs.treeArrived(tree)
            + rounds.arrived(tree)
    }

    mutating func treeUnavailable(_ tree: BlobDigest, cause: String, at now: Instant) -> [Action] {
        supervisor.inputsFailed(tree, cause: cause, executionContext(at: now), table, membership)
            + logs.treeUnavailable(tree, table, membership, &queryCounter, at: now)
            + rounds.unavailable(tree, cause: cause)
    }
}
