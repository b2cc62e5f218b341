import Model
import NIOCore
import Testing

@testable import NodeIO

/// Tests which pending TLS handshakes are accepted, refused or displaced, without sockets.
@Suite struct HandshakeLedgerTests {
    private static let now = Instant(nanoseconds: 1_000_000_000)

    private static func address(_ last: UInt8) -> PeerAddress {
        PeerAddress(ip: [10, 0, 0, last], port: 7946)
    }

    private static func ledger(
        handshakes: Int = 4, ofOne: Int = 4, unauthenticated: Int = 2
    ) -> HandshakeLedger {
        var limits = StreamLimits()
        limits.handshakesMax = handshakes
        limits.handshakesOfOneMax = ofOne
        limits.unauthenticatedMax = unauthenticated
        return HandshakeLedger(limits, at: now)
    }

    @Test func `only beyond its limit is a source's oldest handshake evicted`() {
        var ledger = HandshakeLedgerTests.ledger(handshakes: 100, ofOne: 3)
        for _ in 1...3 {
            #expect(displaced(&ledger, 1) == .some(nil))
        }
        #expect(displaced(&ledger, 2) == .some(nil))
        #expect(displaced(&ledger, 1) == .some(1))
        #expect(displaced(&ledger, 1) == .some(2))
        #expect(ledger.handshakeCount == 4)
    }

    @Test func `when all slots are taken, the source with the most loses one`() {
        var ledger = HandshakeLedgerTests.ledger(handshakes: 4)
        for source in [1, 2, 2, 3] as [UInt8] {
            #expect(displaced(&ledger, source) == .some(nil))
        }
        #expect(displaced(&ledger, 4) == .some(2))
        #expect(ledger.handshakeCount == 4)
    }

    @Test func `a handshake frees its slot, whether it succeeds or fails`() throws {
        var ledger = HandshakeLedgerTests.ledger(handshakes: 2)
        let first = try #require(begin(&ledger, 1)).id
        let second = try #require(begin(&ledger, 1)).id
        ledger.end(first)
        #expect(ledger.complete(second, isMember: true, until: HandshakeLedgerTests.now) == nil)
        #expect(ledger.handshakeCount == 0)
        #expect(displaced(&ledger, 1) == .some(nil))
    }

    @Test func `rate limits are per source, and an IPv6 network is one source`() {
        var limits = StreamLimits()
        limits.handshakesOfOnePerSecondMax = 2
        limits.handshakesPerSecondMax = 5
        var ledger = HandshakeLedger(limits, at: HandshakeLedgerTests.now)
        func six(_ network: UInt8, _ host: UInt8) -> PeerAddress {
            PeerAddress(
                ip: [0x20, 1, 0, 0, 0, 0, 0, network] + Array(repeating: 0, count: 7) + [host],
                port: 1)
        }
        let now = HandshakeLedgerTests.now
        #expect(ledger.begin(from: six(1, 1), at: now) != nil)
        #expect(ledger.begin(from: six(1, 2), at: now) != nil)
        #expect(ledger.begin(from: six(1, 3), at: now) == nil)
        #expect(ledger.begin(from: six(2, 1), at: now) != nil)
        #expect(ledger.begin(from: six(3, 1), at: now) != nil)
        #expect(ledger.begin(from: six(4, 1), at: now) != nil)
        // The global rate limit is used up, and then refills.
        #expect(ledger.begin(from: six(5, 1), at: now) == nil)
        #expect(ledger.begin(from: six(6, 1), at: now + .milliseconds(400)) != nil)
    }

    @Test func `unauthenticated peers are evicted by newer ones, or time out`() throws {
        var ledger = HandshakeLedgerTests.ledger(handshakes: 9, ofOne: 9, unauthenticated: 2)
        let now = HandshakeLedgerTests.now
        let ids = try (0..<4).map { _ in try #require(begin(&ledger, 1)).id }
        #expect(ledger.complete(ids[0], isMember: false, until: now + .seconds(1)) == nil)
        #expect(ledger.complete(ids[1], isMember: false, until: now + .seconds(2)) == nil)
        #expect(ledger.complete(ids[2], isMember: true, until: now + .seconds(3)) == nil)
        #expect(ledger.complete(ids[3], isMember: false, until: now + .seconds(3)) == ids[0])
        #expect(ledger.overdue(at: now + .seconds(1)).isEmpty)
        #expect(ledger.overdue(at: now + .seconds(2)) == [ids[1]])
        ledger.promote(ids[1])
        #expect(ledger.overdue(at: now + .seconds(3)) == [ids[3]])
        ledger.end(ids[3])
        #expect(ledger.unauthenticatedCount == 0)
    }

    private func begin(
        _ ledger: inout HandshakeLedger, _ source: UInt8
    ) -> (id: HandshakeLedger.ID, displaced: HandshakeLedger.ID?)? {
        ledger.begin(from: HandshakeLedgerTests.address(source), at: HandshakeLedgerTests.now)
    }

    /// Begins a handshake, and returns the older handshake that is dropped to make room.
    ///
    /// The result is `.some(nil)` if none is dropped, and `nil` if the new handshake is refused.
    private func displaced(
        _ ledger: inout HandshakeLedger, _ source: UInt8
    ) -> HandshakeLedger.ID?? {
        begin(&ledger, source).map(\.displaced)
    }
}
