import Glibc
import Gossip
import Model
import NIOCore

/// The connections that others have opened: who has said where it listens may be answered on them.
///
/// Everything happens on the transport's event loop.
final class StreamListener: @unchecked Sendable {
    private struct Incoming {
        let channel: any NIOCore.Channel
        let source: PeerAddress
        /// The key of this node that was shown on it, by the ID that it makes.
        let shown: NodeID
        /// The key that the handshake has proven, by the ID that it makes.
        var key: NodeID?
        var lastHeard: NIODeadline
        /// Whether a frame has come yet: the first one may say where the node listens.
        var hasSpoken = false
        /// Where the node listens, if it has said so.
        var place: PeerConnection.Destination?
        /// What answers the node on it, or did so last.
        var answering: PeerConnection?

        /// When something was last said or heard on it.
        var lastUsed: NIODeadline { max(lastHeard, answering?.lastUsed ?? lastHeard) }
    }

    private let limits: StreamLimits
    private let hooks: TransportHooks
    private var ledger: HandshakeLedger
    private var connections: [HandshakeLedger.ID: Incoming] = [:]
    /// The connections of each key, the oldest first.
    private var ofKey: [NodeID: [HandshakeLedger.ID]] = [:]
    /// The newest connection of each node that has said where it listens.
    private var ofPlace: [PeerConnection.Destination: HandshakeLedger.ID] = [:]
    private let blobs: BlobServer?
    /// The blob connections whose handshakes go on elsewhere; they keep their places in the ledger.
    private var handedOver: [HandshakeLedger.ID: EventLoopFuture<any NIOCore.Channel>] = [:]

    init(limits: StreamLimits, hooks: TransportHooks, blobs: BlobServer? = nil) {
        self.limits = limits
        self.blobs = blobs
        self.hooks = hooks
        ledger = HandshakeLedger(limits, at: StreamListener.now)
    }

    private static var now: Instant {
        Instant(nanoseconds: Int64(NIODeadline.now().uptimeNanoseconds))
    }

    /// How many connections are open, handshakes included.
    var count: Int { connections.count }
    /// How many handshakes are under way.
    var handshakeCount: Int { ledger.handshakeCount }

    // MARK: Events

    /// Somebody has connected; closes the connection when there is no place for it.
    func accept(
        _ channel: any NIOCore.Channel, as identity: StreamIdentity
    ) -> EventLoopFuture<Void> {
        let source =
            channel.remoteAddress.flatMap(PeerAddress.init)
            ?? PeerAddress(ip: [0, 0, 0, 0], port: 0)
        guard connections.count < limits.incomingMax else {
            hooks.refused(.tooManyConnections)
            return channel.close()
        }
        guard let (id, displaced) = ledger.begin(from: source, at: StreamListener.now) else {
            hooks.refused(.tooManyHandshakes)
            return channel.close()
        }
        connections[id] = Incoming(
            channel: channel, source: source, shown: identity.id, lastHeard: .now())
        if let displaced { close(displaced, for: .displaced) }
        channel.closeFuture.assumeIsolated().whenComplete { [self] _ in ended(id) }
        return channel.eventLoop.makeCompletedFuture {
            try addHandlers(to: channel, id, identity)
        }
    }

    private func addHandlers(
        to channel: any NIOCore.Channel, _ id: HandshakeLedger.ID, _ identity: StreamIdentity
    ) throws {
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandler(
            RecordGate(
                refuse: { [self] in hooks.refused(.plaintext) },
                handOver: { [self] in handOver(id, alreadyRead: $0, as: identity) }))
        try pipeline.addHandler(
            identity.listener { [self] in connections[id]?.key = $0 })
        try pipeline.addHandler(
            HandshakeWatch(limit: limits.handshakeTime) { [self] refusal in
                shaken(id, refusal)
            })
        try pipeline.addHandler(
            FrameReader(
                sizeBytesMax: { [self] in frameSizeBytesMax(on: id) },
                // What comes after an end that was counted is not counted again.
                refuse: { [self] in if connections[id] != nil { hooks.refused($0) } },
                deliver: { [self] in heard($0, on: id) }))
    }

    /// Gives the blob server a duplicate of a connection's socket, which outlives the channel here.
    private func handOver(
        _ id: HandshakeLedger.ID, alreadyRead bytes: ByteBuffer, as identity: StreamIdentity
    ) {
        guard let channel = connections.removeValue(forKey: id)?.channel else { return }
        guard let blobs else { return hooks.refused(.otherProtocol) }
        let duplicate = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(
            of: NIOBSDSocket.Handle.self
        ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
        guard let duplicate, duplicate >= 0 else { return hooks.refused(.tooManyConnections) }
        let adopted = blobs.adopt(duplicate, alreadyRead: bytes, as: identity)
        handedOver[id] = adopted.channel
        adopted.handshake.hop(to: channel.eventLoop).whenComplete { [self] _ in
            handedOver[id] = nil
            ledger.end(id)
        }
    }

    /// A handshake has ended.
    private func shaken(_ id: HandshakeLedger.ID, _ refusal: StreamRefusal?) {
        guard handedOver[id] == nil else { return }
        guard refusal == nil, let key = connections[id]?.key else {
            ledger.end(id)
            // Who was closed on purpose was counted then.
            if let refusal, connections[id] != nil { hooks.refused(refusal) }
            return
        }
        connections[id]?.channel.closeFuture.assumeIsolated().whenComplete { [self] _ in
            hooks.end(under: key)
        }
        ofKey[key, default: []].append(id)
        if let own = ofKey[key], own.count > limits.incomingOfOneMax {
            close(own[0], for: .tooManyConnections)
        }
        let end = StreamListener.now + .nanoseconds(limits.unauthenticatedTime.nanoseconds)
        let displaced = ledger.complete(
            id, isMember: hooks.standing(key).isMember, until: end)
        if let displaced { close(displaced, for: .unauthenticatedEnded) }
    }

    private func frameSizeBytesMax(on id: HandshakeLedger.ID) -> Int {
        connections[id]?.key.map { hooks.standing($0).frameSizeBytesMax } ?? 0
    }

    private func heard(_ bytes: [UInt8], on id: HandshakeLedger.ID) {
        guard let connection = connections[id], let key = connection.key else { return }
        connections[id]?.lastHeard = .now()
        connections[id]?.hasSpoken = true
        if !connection.hasSpoken, let place = try? PeerAddress(decoding: bytes) {
            return listens(at: place, hooks.standing(key).node, id)
        }
        hooks.hear(bytes, under: key, from: connection.source)
    }

    // MARK: Answers

    /// A node has said where it listens: from now on it is answered on this connection, if at all.
    private func listens(at place: PeerAddress, _ node: NodeID, _ id: HandshakeLedger.ID) {
        let destination = PeerConnection.Destination(address: place, node: node)
        // An older one may be dead without anybody knowing.
        if let older = ofPlace[destination] { connections[older]?.answering?.end() }
        ofPlace[destination] = id
        connections[id]?.place = destination
    }

    /// Lends a connection of the node that listens there, if it has one that it does not close soon and
    /// on which this node has shown the key that it has now.
    func lend(
        _ destination: PeerConnection.Destination, to peer: PeerConnection, as own: NodeID
    ) {
        guard let id = ofPlace[destination], let connection = connections[id],
            connection.shown == own, let key = connection.key,
            hooks.standing(key).answers(for: destination.node),
            connection.lastUsed + limits.answerTime > .now()
        else { return }
        connections[id]?.answering = peer
        peer.answer(on: connection.channel)
    }

    // MARK: Ends

    /// Ends what has had its time: strangers that are strangers still, and what is silent.
    func sweep() {
        for id in ledger.overdue(at: StreamListener.now) {
            if let key = connections[id]?.key, hooks.standing(key).isMember {
                ledger.promote(id)
            } else {
                close(id, for: .unauthenticatedEnded)
            }
        }
        let silent = connections.filter { $0.value.lastUsed + limits.silenceTime < .now() }
        for id in silent.keys.sorted() { close(id, for: .silent) }
    }

    /// Closes all connections side by side, for one with a silent peer takes its time; on the event
    /// loop.
    func closeAll(on loop: any EventLoop) -> EventLoopFuture<Void> {
        let channels = connections.values.map(\.channel)
        return EventLoopFuture.andAllComplete(channels.map { $0.close() }, on: loop)
    }

    private func close(_ id: HandshakeLedger.ID, for refusal: StreamRefusal) {
        handedOver[id]?.whenSuccess { $0.close(promise: nil) }
        guard let channel = connections[id]?.channel else { return ledger.end(id) }
        hooks.refused(refusal)
        ended(id)
        channel.close(promise: nil)
    }

    private func ended(_ id: HandshakeLedger.ID) {
        if handedOver[id] == nil { ledger.end(id) }
        guard let connection = connections.removeValue(forKey: id) else { return }
        connection.answering?.end()
        if let place = connection.place, ofPlace[place] == id { ofPlace[place] = nil }
        guard let key = connection.key else { return }
        ofKey[key]?.removeAll { $0 == id }
        if ofKey[key]?.isEmpty == true { ofKey[key] = nil }
    }
}
