import Cluster
import Gossip
import Model
import Synchronization
import Testing

@testable import Daemon
@testable import NodeIO

/// A fake member that serves another node's blobs, with replies that the test controls.
struct StandInPeer: BlobProvider {
    /// Makes the fake peer's reply from a request, its sender and the reply that a real node would
    /// give.
    typealias Answer = @Sendable (BlobRequest, NodeID, BlobContent) async throws -> BlobContent?

    private let provider: StoreProvider
    private let answer: Answer

    /// Runs `body` while a fake member listens and replies with `answer`.
    static func run(
        serving node: BlobNode, answering answer: @escaping Answer,
        _ body: (BlobPeer) async throws -> Void
    ) async throws {
        let identity = try StreamIdentity(seed: StreamPeer.randomSeed())
        let transport = Transport(loop: node.loop, identity: identity, limits: .patient)
        let provider = StoreProvider(
            images: node.images.store, traffic: BlobTraffic(), tracker: SwarmTracker())
        _ = transport.serveBlobs(
            from: StandInPeer(provider: provider, answer: answer), limits: .patient)
        try await transport.open(
            PeerAddress(ip: StreamPeer.ipv4, port: 0),
            hooks: TransportHooks(
                receive: { _, _, _ in }, standing: { .member($0) }, refused: { _ in }))
        do {
            try await body(BlobPeer(node: identity.id, address: transport.address))
        } catch {
            Issue.record(error)
        }
        await transport.close()
    }

    /// Runs `body` while a fake member listens; the member stalls after sending `sizeBytes`.
    static func run(
        serving node: BlobNode, stallingAfter sizeBytes: Int,
        _ body: (BlobPeer) async throws -> Void
    ) async throws {
        let (remaining, releases) = (Count(sizeBytes), Count(0))
        defer { releases.add(1) }
        try await run(
            serving: node,
            answering: { _, _, content in
                BlobContent(sizeBytes: content.sizeBytes) { offset, count in
                    let hasStalled = remaining.add(-count) < 0
                    try await BlobNode.wait { !hasStalled || releases.add(0) > 0 }
                    return try await content.read(offset, count)
                }
            }, body)
    }

    func open(_ request: BlobRequest, for peer: NodeID) async throws -> BlobContent? {
        guard let content = try await provider.open(request, for: peer) else { return nil }
        return try await answer(request, peer, content)
    }

    func verify(_ request: BlobRequest) async {}

    final class Count: Sendable {
        private let value: Atomic<Int>

        init(_ start: Int) { value = Atomic(start) }

        @discardableResult
        func add(_ more: Int) -> Int { value.add(more, ordering: .relaxed).newValue }
    }
}
