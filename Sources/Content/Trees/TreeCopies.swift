package import Messaging
package import Model

/// Replicates local file trees to peers, and waits until the copies are on disk.
///
/// It asks as few peers as needed, and one more whenever a peer refuses, is silent or stalls. A
/// peer answers when it is done. The request is resent, both in case it was lost and to poll
/// progress.
package struct TreeCopies: Sendable {
    /// What the copy is for.
    package enum Owner: Sendable {
        case client(RequestID)
        case submission(RequestID)
        case outputs(ContainerID)
        case checkpoint(ContainerID)
        case repair
        /// The copy lets this node evict its own.
        case eviction
    }

    private struct Peer: Sendable {
        let node: NodeID
        var lastHeard: Instant
        var lastProgress: Instant
        /// The bytes that the peer received in its current transfer, and in total.
        var transferBytes: UInt64 = 0
        var totalBytes: UInt64 = 0
        var interruptions = 0
        var hasStored = false
        var hasRefused = false
    }

    private struct Wait: Sendable {
        let owner: Owner
        let request: BlobMessage.KeepRequest
        /// How many peers must store the tree.
        let wanted: Int
        let preferred: NodeID?
        let end: Instant
        var lastProgress: Instant
        var asked: [Peer] = []
    }

    /// The most copy operations pending at once.
    static let countMax = 4_096
    /// How many extra peers one operation may ask, beyond the copies it needs.
    private static let sparePeersMax = 8
    /// How many times a peer's transfer may be interrupted before the peer is treated as having
    /// refused the copy.
    private static let interruptionsMax = 3
    private static let pollInterval: Duration = .milliseconds(250)
    /// How long a peer may be silent before another one is asked as well.
    private static let silenceMax: Duration = .seconds(1)

    private let node: NodeID
    private let timing: BlobTiming
    private var waits: [UInt64: Wait] = [:]
    private var waitCounts: [BlobDigest: Int] = [:]

    init(node: NodeID, timing: BlobTiming) {
        (self.node, self.timing) = (node, timing)
    }

    var count: Int { waits.count }

    /// Whether `countMax` copy requests are pending.
    var isFull: Bool { waits.count >= TreeCopies.countMax }

    func isCopying(_ tree: BlobDigest) -> Bool { waitCounts[tree] != nil }

    /// The most bytes of this tree that any pending copy has transferred.
    func copiedBytes(of tree: BlobDigest) -> UInt64 {
        waits.values.filter { $0.request.tree == tree }
            .map { $0.asked.reduce(UInt64(0)) { $0 &+ $1.totalBytes } }.max() ?? 0
    }

    /// Starts copying a tree to `wanted` peers; ends with `Command.copied`.
    mutating func start(
        _ id: UInt64, for owner: Owner, _ request: BlobMessage.KeepRequest, wanted: Int,
        preferring preferred: NodeID? = nil, peers: [NodeID], at now: Instant
    ) -> [Action] {
        guard !isFull else { return [.trees(.copied(request.tree, for: owner, holders: []))] }
        waitCounts[request.tree, default: 0] += 1
        waits[id] = Wait(
            owner: owner, request: request, wanted: wanted, preferred: preferred,
            end: now + timing.copyTimeMax,
            lastProgress: now)
        return poll(id, peers: peers, at: now)
    }

    /// Resends the pending requests of one copy operation.
    mutating func poll(_ id: UInt64, peers: [NodeID], at now: Instant) -> [Action] {
        guard let wait = waits[id] else { return [] }
        guard now < wait.end, now - wait.lastProgress < timing.copyStall else { return finish(id) }
        let actions = advance(id, peers, at: now)
        guard waits[id] != nil else { return actions }
        let repeats = wait.asked.filter { isPending($0, peers) }.map {
            Action.send(blobs: .keep(id, wait.request), to: $0.node)
        }
        return [.timer(.trees(.copy(id)), due: now + TreeCopies.pollInterval)] + repeats + actions
    }

    /// Handles a peer's answer; ignored if the wait has ended.
    mutating func answered(
        _ id: UInt64, by node: NodeID, _ state: BlobMessage.KeepState, receivedBytes: UInt64,
        peers: [NodeID], at now: Instant
    ) -> [Action] {
        guard let place = waits[id]?.asked.firstIndex(where: { $0.node == node }),
            var peer = waits[id]?.asked[place], !peer.hasStored
        else { return [] }
        peer.lastHeard = now
        if receivedBytes > peer.transferBytes || state == .stored {
            peer.totalBytes &+= receivedBytes - min(receivedBytes, peer.transferBytes)
            peer.transferBytes = receivedBytes
            peer.lastProgress = now
            waits[id]?.lastProgress = now
        }
        switch state {
        case .fetching: break
        case .stored: peer.hasStored = true
        case .refused: peer.hasRefused = true
        case .interrupted:
            peer.transferBytes = 0
            peer.interruptions += 1
            if peer.interruptions >= TreeCopies.interruptionsMax { peer.hasRefused = true }
        }
        waits[id]?.asked[place] = peer
        return advance(id, peers, at: now)
    }

    /// Asks more peers as needed; finishes when there are enough copies, or no more are possible.
    private mutating func advance(_ id: UInt64, _ peers: [NodeID], at now: Instant) -> [Action] {
        guard let wait = waits[id] else { return [] }
        let lacking = wait.wanted - wait.asked.count(where: \.hasStored)
        guard lacking > 0 else { return finish(id) }
        let pending = wait.asked.filter { isPending($0, peers) }
        let promising = pending.count {
            now - $0.lastHeard < TreeCopies.silenceMax
                && now - $0.lastProgress < timing.copyStall / 2
        }
        let room = wait.wanted + TreeCopies.sparePeersMax - wait.asked.count
        let more = min(lacking - promising, room)
        var added: [NodeID] = []
        if more > 0 {
            let asked = Set(wait.asked.map(\.node))
            let rest = peers.filter { !asked.contains($0) }
            let ranked = ranked(rest, for: wait)
            let first = ranked.filter { $0 == wait.preferred }
            added = Array((first + ranked.filter { $0 != wait.preferred }).prefix(more))
        }
        guard !pending.isEmpty || !added.isEmpty else { return finish(id) }
        waits[id]?.asked += added.map { Peer(node: $0, lastHeard: now, lastProgress: now) }
        return added.map { .send(blobs: .keep(id, wait.request), to: $0) }
    }

    /// Orders peers by preference for storing a copy.
    ///
    /// The order is the same for all of a node's large uploads and checkpoints, so that peers can
    /// reuse blobs that they already store.
    private func ranked(_ peers: [NodeID], for wait: Wait) -> [NodeID] {
        let hasVersions =
            switch wait.owner {
            case .client, .submission, .checkpoint: true
            case .outputs, .repair, .eviction: false
            }
        return hasVersions && wait.request.diskBytes >= TreeSketch.sizeBytesMin
            ? Rendezvous.ranked(peers, for: node) : Rendezvous.ranked(peers, for: wait.request.tree)
    }

    private func isPending(_ peer: Peer, _ peers: [NodeID]) -> Bool {
        !peer.hasStored && !peer.hasRefused && peers.contains(peer.node)
    }

    private mutating func finish(_ id: UInt64) -> [Action] {
        guard let wait = waits.removeValue(forKey: id) else { return [] }
        let tree = wait.request.tree
        waitCounts[tree] = waitCounts[tree].flatMap { $0 > 1 ? $0 - 1 : nil }
        let holders = wait.asked.filter(\.hasStored).map(\.node)
        let refusals = wait.asked.count {
            $0.hasRefused && $0.interruptions < Self.interruptionsMax
        }
        let isRefused = refusals > 0 && refusals == wait.asked.count
        return [.trees(.copied(tree, for: wait.owner, holders: holders, isRefused: isRefused))]
    }
}
