import CNIOLinux
import Foundation
import Glibc
import Gossip
import Model
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import NodeIO

/// Datagrams and frames between well-behaved nodes, over real sockets on loopback.
@Suite(.sharesCore, .timeLimit(.minutes(30)))
struct TransportTests {
    private static let ipv6: [UInt8] = Array(repeating: 0, count: 15) + [1]

    @Test(arguments: [StreamPeer.ipv4, ipv6])
    func `a node that listens on all IPv6 addresses also reaches IPv4 peers`(
        ip: [UInt8]
    ) async throws {
        let all = try await StreamPeer.open(Array(repeating: 0, count: 16))
        let one = try await StreamPeer.open(ip)
        let place = PeerAddress(ip: ip, port: all.address.port)
        for channel in [Model.Channel.datagram, .stream] {
            let frame = StreamPeer.frame(of: one.id, [1, 2])
            try await one.send(frame, to: place, of: all.id, via: channel)
            let heard = try #require(await all.next())
            #expect(heard.bytes == frame)
            // An IPv4 peer must not appear as `::ffff:127.0.0.1`, or one peer would have two
            // addresses.
            #expect(heard.source.ip == ip)
            let answer = StreamPeer.frame(of: all.id, [3])
            try await all.send(answer, to: one.address, of: one.id, via: channel)
            #expect(await one.next()?.bytes == answer)
        }
        await one.close()
        await all.close()
    }

    /// Destinations that an IPv4 socket refuses: IPv6, port 0, and broadcast.
    private static let refused = [
        PeerAddress(ip: ipv6, port: 9), PeerAddress(ip: StreamPeer.ipv4, port: 0),
        PeerAddress(ip: [255, 255, 255, 255], port: 9),
    ]

    @Test(arguments: refused)
    func `a datagram that the kernel refuses is lost, and nothing else is`(
        target: PeerAddress
    ) async throws {
        let here = try await StreamPeer.open()
        let there = try await StreamPeer.open()
        try await here.send(
            StreamPeer.frame(of: here.id), to: target, of: there.id, via: .datagram)
        let question = StreamPeer.frame(of: there.id, [1])
        try await there.send(question, to: here.address, of: here.id, via: .datagram)
        #expect(await here.next()?.bytes == question)
        let answer = StreamPeer.frame(of: here.id, [2])
        try await here.send(answer, to: there.address, of: there.id, via: .datagram)
        #expect(await there.next()?.bytes == answer)
        await here.close()
        await there.close()
    }

    @Test func `a frame of the largest size arrives whole, and the next one after it`()
        async throws
    {
        let here = try await StreamPeer.open()
        let there = try await StreamPeer.open()
        let overhead = StreamPeer.frame(of: here.id, []).count
        let large = StreamPeer.frame(
            of: here.id,
            Array(repeating: 7, count: Model.Channel.frameSizeBytesMax - overhead))
        #expect(large.count == Model.Channel.frameSizeBytesMax)
        try await here.send(large, to: there.address, of: there.id)
        try await here.send(StreamPeer.frame(of: here.id, [8]), to: there.address, of: there.id)
        #expect(await there.next()?.bytes == large)
        #expect(await there.next()?.bytes == StreamPeer.frame(of: here.id, [8]))
        // A frame one byte over the size limit makes the receiver close the connection.
        try await here.send(large + [0], to: there.address, of: there.id)
        #expect(await there.refusal() == .badFrame)
        await here.close()
        await there.close()
    }

    @Test func `a node with a new key is accepted only under that key`() async throws {
        let here = try await StreamPeer.open()
        let there = try await StreamPeer.open()
        try await here.send(StreamPeer.frame(of: here.id), to: there.address, of: there.id)
        _ = await there.next()
        let seed = StreamPeer.randomSeed()
        let newer = try StreamIdentity(seed: seed)
        // A frame sent earlier under the old key still arrives.
        let last = StreamPeer.frame(of: here.id, [1])
        let first = StreamPeer.frame(of: newer.id, [2])
        try await here.loop.submit { [transport = here.transport, place = there.address] in
            transport.send(last, to: place, of: there.id, via: .stream)
            transport.replaceIdentity(newer)
            transport.send(first, to: place, of: there.id, via: .stream)
        }.get()
        let heard = [await there.next()?.bytes, await there.next()?.bytes]
        #expect(heard.contains(last) && heard.contains(first))
        try await here.send(StreamPeer.frame(of: here.id), to: there.address, of: there.id)
        #expect(await there.refusal() == .foreignFrame)
        // Incoming connections see the new key, too.
        try await there.send(
            StreamPeer.frame(of: there.id, [3]), to: here.address, of: newer.id)
        #expect(await here.next()?.bytes == StreamPeer.frame(of: there.id, [3]))
        await here.close()
        await there.close()
    }

    @Test func `a rotated key acts as its node, and the old one is unauthenticated`()
        async throws
    {
        let here = try await StreamPeer.open()
        let retired = try await StreamPeer.open()
        let node = NodeID(Wide128(high: 7, low: 7))
        let (newKey, oldKey) = (here.id, retired.id)
        let frame = StreamPeer.frame(of: node, [1])
        let there = try await StreamPeer.open(standing: { key in
            key == newKey
                ? .member(node)
                : key == oldKey
                    ? .retired(node, frameSizeBytesMax: frame.count) : .member(key)
        })
        try await here.send(frame, to: there.address, of: there.id)
        #expect(await there.next()?.bytes == frame)
        // A process that still uses the retired key may send only small frames.
        try await retired.send(frame, to: there.address, of: there.id)
        #expect(await there.next()?.bytes == frame)
        try await retired.send(frame + [0], to: there.address, of: there.id)
        #expect(await there.refusal() == .badFrame)
        // A connection to the node now needs its new key, unless the caller accepts any key.
        let answer = StreamPeer.frame(of: there.id, [2])
        try await there.send(answer, to: here.address, of: node)
        #expect(await here.next()?.bytes == answer)
        try await there.send(answer, to: retired.address, of: node)
        #expect(await there.refusal() == .otherKey)
        try await there.send(answer, to: retired.address, of: .none)
        #expect(await retired.next()?.bytes == answer)
        for peer in [here, retired, there] { await peer.close() }
    }

    @Test func `a connection that is not used any more is closed, and opened again on demand`()
        async throws
    {
        var limits = StreamLimits.patient
        limits.idleTime = .milliseconds(1)
        limits.sweepTime = .milliseconds(10)
        let here = try await StreamPeer.open(limits: limits)
        let there = try await StreamPeer.open()
        for content in 1...2 as ClosedRange<UInt8> {
            let frame = StreamPeer.frame(of: here.id, [content])
            try await here.send(frame, to: there.address, of: there.id)
            #expect(await there.next()?.bytes == frame)
            try await eventually("it is closed here") { try await here.outgoingCount() == 0 }
            try await eventually("it is closed there") { try await there.counts().all == 0 }
        }
        await here.close()
        await there.close()
    }

    @Test func `a connection on which packets vanish is given up soon, at both ends`() async throws
    {
        var limits = StreamLimits.patient
        limits.lossTime = .seconds(7)
        let here = try await StreamPeer.open(limits: limits)
        let there = try await StreamPeer.open(limits: limits)
        try await here.send(StreamPeer.frame(of: here.id), to: there.address, of: there.id)
        _ = await there.next()
        #expect(try TransportTests.lossLimits(ofStreamsTo: there.address.port) == [7_000, 7_000])
        await here.close()
        await there.close()
    }

    /// The `TCP_USER_TIMEOUT` of this process's sockets that are connected to or from a port.
    private static func lossLimits(ofStreamsTo port: UInt16) throws -> [CInt] {
        try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").compactMap { name in
            guard let socket = CInt(name), let other = self.port(of: socket, getpeername),
                let own = self.port(of: socket, getsockname), [own, other].contains(port)
            else { return nil }
            var limit: CInt = 0
            var size = socklen_t(MemoryLayout<CInt>.size)
            let isSet = getsockopt(socket, CInt(IPPROTO_TCP), TCP_USER_TIMEOUT, &limit, &size) == 0
            return isSet ? limit : nil
        }
    }

    private static func port(
        of socket: CInt,
        _ end: (CInt, UnsafeMutablePointer<sockaddr>?, UnsafeMutablePointer<socklen_t>?) -> CInt
    ) -> UInt16? {
        var address = sockaddr_in()
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { end(socket, $0, &size) }
        }
        return result == 0 ? UInt16(bigEndian: address.sin_port) : nil
    }
}
