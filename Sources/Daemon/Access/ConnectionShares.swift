import Gossip
import Model

/// Limits connections per source, so that an unauthenticated client cannot take them all.
struct ConnectionShares: Sendable {
    private var counts: [PeerAddress: Int] = [:]
    private var rates: SourceLimiter

    /// How many connections one source may have at a time.
    static let ofOneMax = 256
    /// How many connections one source address may open per second; each costs a handshake.
    static let ofOnePerSecondMax = 100

    init(at now: Instant) {
        rates = SourceLimiter(at: now, packetsPerSecondMax: ConnectionShares.ofOnePerSecondMax)
    }

    /// Counts a new connection; `false` if its source is over a limit.
    mutating func begin(from source: PeerAddress, at now: Instant) -> Bool {
        guard counts[source, default: 0] < ConnectionShares.ofOneMax, rates.admits(source, at: now)
        else { return false }
        counts[source, default: 0] += 1
        return true
    }

    /// Counts a connection as closed.
    mutating func end(from source: PeerAddress) {
        guard let count = counts[source] else { return }
        counts[source] = count > 1 ? count - 1 : nil
    }
}
