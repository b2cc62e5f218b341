import Cluster
import FileTrees
import Model
import Runner
import Synchronization
import TestSupport
import Testing

@testable import Daemon

/// Tests which peer a node reads from when it relays a blob that it does not store.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct TreeRelayTests {
    @Test func `a holder is remembered until it fails, and then the next one is asked`()
        async throws
    {
        let peers = (UInt8(1)...2).map { number in
            BlobPeer(
                node: NodeID(Wide128(high: 0, low: UInt64(number))),
                address: PeerAddress(ip: [127, 0, 0, 1], port: UInt16(number)))
        }
        let world = Mutex((holders: peers, failures: [BlobPeer: BlobError.Code](), searches: 0))
        let relay = TreeRelay(
            locate: { _ in
                world.withLock {
                    $0.searches += 1
                    return $0.holders
                }
            },
            read: { (_, _, peer) throws(BlobError) in
                if let code = world.withLock({ $0.failures[peer] }) {
                    throw BlobError(code, "failed")
                }
                return [UInt8(peer.address.port)]
            })
        let digest = BlobDigest(hashing: [1])
        func read() async throws -> String {
            do {
                let bytes = try await relay.blob(digest, of: digest)
                return "node \(bytes[0]) after \(world.withLock { $0.searches }) searches"
            } catch let refusal as Refusal {
                return "\(refusal.code): \(refusal.message)"
            }
        }
        #expect(try await [read(), read()].allSatisfy { $0 == "node 1 after 1 searches" })
        world.withLock { $0.failures[peers[0]] = .unreachable }
        #expect(try await [read(), read()].allSatisfy { $0 == "node 2 after 2 searches" })
        world.withLock { $0.failures[peers[1]] = .notFound }
        #expect(try await read().hasPrefix("unavailable: "))
        world.withLock { $0.holders = [peers[1]] }
        #expect(try await read().hasPrefix("notFound: tree"))
        world.withLock { $0.holders = [] }
        #expect(try await read().hasPrefix("notFound: no reachable node"))
    }
}
