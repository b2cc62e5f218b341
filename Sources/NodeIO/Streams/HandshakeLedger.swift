import Gossip
import Model

/// Limits incoming TLS handshakes and unauthenticated peers.
///
/// Peers are anonymous during a handshake, so slots are counted per source address. When all slots
/// are taken, the address holding the most loses its oldest handshake. A flood thus displaces its
/// own handshakes, while a member's handshake is over in milliseconds.
struct HandshakeLedger {
    /// A connection's number; later connections have higher ones.
    typealias ID = UInt64

    private struct Handshake {
        var id: ID
        var source: PeerAddress
    }

    private struct UnauthenticatedPeer {
        var id: ID
        var endsAt: Instant
    }

    private let limits: StreamLimits
    private var lastID: ID = 0
    /// Handshakes in progress, oldest first.
    private var handshakes: [Handshake] = []
    /// Unauthenticated peers, oldest first.
    private var unauthenticated: [UnauthenticatedPeer] = []
    private var rate: RateLimit
    private var rates: SourceLimiter

    init(_ limits: StreamLimits, at now: Instant) {
        self.limits = limits
        rate = RateLimit(perSecond: limits.handshakesPerSecondMax, at: now)
        rates = SourceLimiter(at: now, packetsPerSecondMax: limits.handshakesOfOnePerSecondMax)
    }

    /// How many handshakes are under way.
    var handshakeCount: Int { handshakes.count }
    /// How many unauthenticated peers are connected.
    var unauthenticatedCount: Int { unauthenticated.count }

    // MARK: Events

    /// Registers a new connection.
    ///
    /// - Returns: The connection's ID, and any connection to close to make room; `nil` if a rate
    ///   limit refuses it.
    mutating func begin(
        from address: PeerAddress, at now: Instant
    ) -> (id: ID, displaced: ID?)? {
        let source = address.source
        // Check the per-source rate limit first, so one source cannot exhaust the global limit.
        guard rates.admits(source, at: now), rate.admits(at: now) else { return nil }
        let displaced = makeRoom(for: source)
        lastID += 1
        handshakes.append(Handshake(id: lastID, source: source))
        return (lastID, displaced)
    }

    /// Records a successful handshake.
    ///
    /// - Returns: The unauthenticated connection to close to make room, if any.
    mutating func complete(_ id: ID, isMember: Bool, until end: Instant) -> ID? {
        handshakes.removeAll { $0.id == id }
        guard !isMember else { return nil }
        unauthenticated.append(UnauthenticatedPeer(id: id, endsAt: end))
        return unauthenticated.count > limits.unauthenticatedMax
            ? unauthenticated.removeFirst().id : nil
    }

    /// Records that an unauthenticated peer has become a member.
    mutating func promote(_ id: ID) {
        unauthenticated.removeAll { $0.id == id }
    }

    /// Forgets a closed connection.
    mutating func end(_ id: ID) {
        handshakes.removeAll { $0.id == id }
        unauthenticated.removeAll { $0.id == id }
    }

    /// The unauthenticated connections that have timed out.
    func overdue(at now: Instant) -> [ID] {
        unauthenticated.prefix { $0.endsAt <= now }.map(\.id)
    }

    // MARK: Slots

    private mutating func makeRoom(for source: PeerAddress) -> ID? {
        let ofSource = handshakes.count { $0.source == source }
        if ofSource >= limits.handshakesOfOneMax { return removeOldest(of: source) }
        guard handshakes.count >= limits.handshakesMax else { return nil }
        var counts: [PeerAddress: Int] = [:]
        for handshake in handshakes { counts[handshake.source, default: 0] += 1 }
        let most = counts.values.max() ?? 0
        let victim = handshakes.first { counts[$0.source] == most }
        return victim.flatMap { removeOldest(of: $0.source) }
    }

    private mutating func removeOldest(of source: PeerAddress) -> ID? {
        guard let index = handshakes.firstIndex(where: { $0.source == source }) else { return nil }
        return handshakes.remove(at: index).id
    }
}
