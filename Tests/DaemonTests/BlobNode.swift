import Cluster
import FileTrees
import Foundation
import Gossip
import Logging
import Model
import NIOCore
import NIOPosix
import Runner
import Synchronization
import TestSupport
import Testing

@testable import Daemon
@testable import NodeIO

extension BlobLimits {
    /// Limits with a stall timeout too long to expire in a test, since a sender may have to wait
    /// for a thread of Swift's cooperative pool.
    static var patient: BlobLimits {
        var limits = BlobLimits()
        limits.stallTime = .minutes(10)
        return limits
    }
}

/// A blob service with a real store and a transport on loopback, without a core.
final class BlobNode: Sendable {
    /// The events that the transport and the service have reported.
    struct Heard {
        var events: [BlobEvent] = []
        var refusals: [StreamRefusal] = []
        var endedStreams = 0
        /// The keys that this node treats as unauthenticated peers.
        var unauthenticated: Set<NodeID> = []
    }

    final class Shared: Sendable {
        let heard = Mutex(Heard())
    }

    let id: NodeID
    let folder = FileManager.default.temporaryDirectory.path + "/magpie-blobs-\(UUID())"
    let transport: Transport
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let images: ImageService
    let service: BlobService
    let shared = Shared()

    var store: BlobStore { service.store }
    var peer: BlobPeer { BlobPeer(node: id, address: transport.address) }
    var connectionCount: Int? { transport.blobs?.server.count }
    var heard: Heard { shared.heard.withLock { $0 } }

    /// Starts `count` nodes, runs `body` with them, and closes them.
    static func run(
        count: Int = 2, limits: BlobLimits = .patient,
        streamLimits: StreamLimits = .patient, budgetBytes: UInt64? = nil,
        _ body: ([BlobNode]) async throws -> Void
    ) async throws {
        var nodes: [BlobNode] = []
        var failure: (any Error)?
        do {
            for _ in 1...count {
                nodes.append(try await BlobNode(limits, streamLimits, budgetBytes))
            }
            try await body(nodes)
        } catch {
            failure = error
        }
        for node in nodes {
            await node.transport.close()
            try? FileManager.default.removeItem(atPath: node.folder)
        }
        if let failure { throw failure }
    }

    private init(_ limits: BlobLimits, _ streamLimits: StreamLimits, _ budgetBytes: UInt64?)
        async throws
    {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let seed = StreamPeer.randomSeed()
        id = NodeKey(seed: seed).id
        transport = Transport(
            loop: loop, identity: try StreamIdentity(seed: seed), limits: streamLimits)
        let store = BlobStore(dataDirectory: folder, budgetBytes: budgetBytes)
        images = ImageService(store: try ImageStore(directory: "\(folder)/images", blobs: store))
        service = BlobService(
            images: images, runner: nil, transport: transport, limits: limits,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        let shared = shared
        let hooks = TransportHooks(
            receive: { _, _, _ in },
            standing: { key in
                shared.heard.withLock { $0.unauthenticated.contains(key) }
                    ? .unauthenticated(key, frameSizeBytesMax: 0) : .member(key)
            },
            refused: { refusal in shared.heard.withLock { $0.refusals.append(refusal) } },
            ended: { _ in shared.heard.withLock { $0.endedStreams += 1 } })
        try await transport.open(PeerAddress(ip: StreamPeer.ipv4, port: 0), hooks: hooks)
    }

    /// Records a blob event that the service would report to the daemon's driver.
    @Sendable func report(_ event: NodeEvent) {
        if case .blobs(let event) = event { shared.heard.withLock { $0.events.append(event) } }
    }

    func evict(_ node: BlobNode) {
        shared.heard.withLock { _ = $0.unauthenticated.insert(node.id) }
    }

    func fetch(_ root: BlobRoot, from other: BlobPeer, among members: [BlobPeer] = []) async
        -> FetchResult
    {
        await service.fetch(
            root, from: other, resolve: { id in members.first { $0.node == id } },
            progress: { _ in })
    }

    /// Stores a tree of files with random content; returns it with its data blobs, in order.
    func storeTree(fileCount: Int = 1, sizeBytes: Int = 1_000) async throws -> (
        root: BlobDigest, data: [BlobDigest]
    ) {
        // Packing is a blocking call, so keep it off the cooperative threads that other tests need.
        try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread { [self] in
                continuation.resume(with: Result { try packTree(fileCount, sizeBytes) })
            }
        }
    }

    private func packTree(
        _ fileCount: Int, _ sizeBytes: Int
    ) throws -> (root: BlobDigest, data: [BlobDigest]) {
        let source = "\(folder)/source-\(UUID())"
        try FileManager.default.createDirectory(atPath: source, withIntermediateDirectories: true)
        for index in 0..<fileCount {
            try Data(BlobNode.random(sizeBytes)).write(to: URL(filePath: "\(source)/\(index)"))
        }
        let writer = store.writer(for: .outputs)
        let tree = try TreePacker.pack([PackSource(path: source)], into: writer).tree
        try writer.commit(tree)
        let reader = try store.reader(of: tree.digest)
        var data: [BlobDigest] = []
        try TreeManifest(root: tree.digest, from: reader).forEachDataBlob(from: reader) {
            if !data.contains($0) { data.append($0) }
        }
        return (tree.digest, data)
    }

    /// Stores an image with these layers.
    func storeImage(layers: [[UInt8]]) async throws -> ImageDigest {
        func describe(_ bytes: [UInt8], _ type: String) -> String {
            #"{"mediaType":"application/vnd.oci.image.\#(type)","#
                + #""digest":"\#(ImageDigest(of: bytes))","size":\#(bytes.count)}"#
        }
        let configuration = Array("{}".utf8)
        let described = layers.map { describe($0, "layer.v1.tar") }.joined(separator: ",")
        let manifest = Array(
            (#"{"schemaVersion":2,"config":\#(describe(configuration, "config.v1+json")),"#
                + #""layers":[\#(described)]}"#).utf8)
        let image = ImageDigest(of: manifest)
        try await images.store.receive(manifest: manifest, of: image)
        for bytes in [configuration] + layers {
            try await images.withWriter(for: ImageDigest(of: bytes), of: image) {
                try await $0.append(bytes)
                try await $0.finish()
            }
        }
        return image
    }

    static func random(_ count: Int) throws -> [UInt8] {
        let file = try #require(FileHandle(forReadingAtPath: "/dev/urandom"))
        return Array(try #require(try file.read(upToCount: count)))
    }

    /// Waits until a condition holds; a failure names the caller's line.
    static func wait(line: Int = #line, until condition: () async throws -> Bool) async throws {
        try await eventually("the condition in line \(line)", condition)
    }
}
