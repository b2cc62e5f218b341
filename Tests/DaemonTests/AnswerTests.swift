import Gossip
import Model
import NIOCore
import TestSupport
import Testing

@testable import NodeIO

/// Checks that replies reuse the connection that the peer opened, and reach only the right node and
/// key.
@Suite(.sharesCore, .timeLimit(.minutes(30)))
struct AnswerTests {
    /// Runs `body` with two nodes, the first connected to the second, and then closes them.
    private func withConnection(
        limits: StreamLimits = .patient,
        standing: @escaping @Sendable (NodeID) -> StreamStanding = { .member($0) },
        _ body: (_ here: StreamPeer, _ there: StreamPeer) async throws -> Void
    ) async throws {
        let here = try await StreamPeer.open(standing: standing)
        let there = try await StreamPeer.open(limits: limits)
        do {
            try await connect(there, by: here)
            try await body(here, there)
        } catch {
            for peer in [here, there] { await peer.close() }
            throw error
        }
        for peer in [here, there] { await peer.close() }
    }

    private func connect(
        _ there: StreamPeer, by here: StreamPeer, as node: NodeID? = nil
    ) async throws {
        let frame = StreamPeer.frame(of: here.id, [1])
        try await here.send(frame, to: there.address, of: node ?? there.id)
        #expect(await there.next()?.bytes == frame)
    }

    @Test func `a peer is answered on the connection that it opened`() async throws {
        try await withConnection { here, there in
            for content in 1...3 as ClosedRange<UInt8> {
                let answer = StreamPeer.frame(of: there.id, [content])
                try await there.send(answer, to: here.address, of: here.id)
                let heard = try #require(await here.next())
                #expect(heard.bytes == answer && heard.source == there.address)
            }
            #expect(try await there.outgoingCount() == 0)
            #expect(try await here.counts().all == 0)
        }
    }

    @Test(arguments: [true, false])
    func `either end of a stream learns which peer has gone`(isCallerGone: Bool) async throws {
        let (here, there) = (try await StreamPeer.open(), try await StreamPeer.open())
        try await connect(there, by: here)
        let (gone, left) = isCallerGone ? (here, there) : (there, here)
        await gone.close()
        var ends = left.ends.makeAsyncIterator()
        #expect(await ends.next() == gone.id)
        await left.close()
    }

    @Test func `a connection to an unidentified seed is reused for its ID`() async throws {
        try await withConnection { here, there in
            let other = try await StreamPeer.open()
            try await connect(other, by: here, as: NodeID.none)
            try await connect(other, by: here)
            #expect(try await other.counts().all == 1)
            // Sending to a different node ID at that address opens a new connection, which fails
            // the key check.
            try await here.send(
                StreamPeer.frame(of: here.id), to: other.address, of: there.id)
            #expect(await here.refusal() == .otherKey)
            await other.close()
        }
    }

    @Test func `two peers with one key each get their own replies`() async throws {
        try await withConnection { here, there in
            let duplicate = try await StreamPeer.open(seed: here.seed)
            try await connect(there, by: duplicate)
            for (peer, content) in [(here, 1), (duplicate, 2)] as [(StreamPeer, UInt8)] {
                let answer = StreamPeer.frame(of: there.id, [content])
                try await there.send(answer, to: peer.address, of: peer.id)
                #expect(await peer.next()?.bytes == answer)
            }
            #expect(try await there.outgoingCount() == 0)
            await duplicate.close()
        }
    }

    @Test func `a peer that connects twice is answered on the later connection`() async throws {
        try await withConnection { here, there in
            let answer = StreamPeer.frame(of: there.id, [1])
            try await there.send(answer, to: here.address, of: here.id)
            #expect(await here.next()?.bytes == answer)
            // Reloading the key closes the first connection, so replies must use the second.
            try await here.loop.submit { [transport = here.transport, seed = here.seed] in
                transport.replaceIdentity(try StreamIdentity(seed: seed))
            }.get()
            try await connect(there, by: here)
            try await there.send(answer, to: here.address, of: here.id)
            #expect(await here.next()?.bytes == answer)
            #expect(try await there.outgoingCount() == 0)
        }
    }

    @Test func `a node with a new key answers on a connection that proves it`() async throws {
        try await withConnection { here, there in
            let newer = try StreamIdentity(seed: StreamPeer.randomSeed())
            try await there.loop.submit { [transport = there.transport] in
                transport.replaceIdentity(newer)
            }.get()
            let answer = StreamPeer.frame(of: newer.id, [1])
            try await there.send(answer, to: here.address, of: here.id)
            #expect(await here.next()?.bytes == answer)
            #expect(try await there.outgoingCount() == 1)
        }
    }

    @Test func `a connection that may be closed soon is not used for answers`() async throws {
        var limits = StreamLimits.patient
        limits.idleTime = .zero
        limits.sweepTime = .hours(1)
        try await withConnection(limits: limits) { here, there in
            let answer = StreamPeer.frame(of: there.id, [1])
            try await there.send(answer, to: here.address, of: here.id)
            #expect(await here.next()?.bytes == answer)
            #expect(try await here.counts().all == 1)
        }
    }

    @Test func `a reply can't name another sender, or exceed its sender's limit`()
        async throws
    {
        let sizeBytesMax = StreamPeer.frame(of: .none, [1]).count
        try await withConnection(
            standing: { .unauthenticated($0, frameSizeBytesMax: sizeBytesMax) }
        ) { here, there in
            let victim = NodeKey(seed: StreamPeer.randomSeed()).id
            try await there.send(
                StreamPeer.frame(of: victim, [1]), to: here.address, of: here.id)
            #expect(await here.refusal() == .foreignFrame)
            try await there.send(
                StreamPeer.frame(of: there.id, [1, 2]), to: here.address, of: here.id)
            #expect(await here.refusal() == .badFrame)
        }
    }
}
