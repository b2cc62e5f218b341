import Cluster
import Foundation
import Model
import NIOCore
import Runner
import TestSupport
import Testing

@testable import Daemon
@testable import NodeIO

/// Blob transfers between nodes, with real sockets and real disks.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct BlobTransferTests {
    private static var impatient: BlobLimits {
        var limits = BlobLimits.patient
        // Long enough that the transfers before and after the stall don't time out.
        limits.stallTime = .seconds(10)
        limits.checkTime = .milliseconds(50)
        return limits
    }

    @Test func `a fetch is answered after the inventory and the stored tree`() async throws {
        try await BlobNode.run { nodes in
            let (giver, taker) = (nodes[0], nodes[1])
            let tree = try await giver.storeTree(fileCount: 600).root
            let container = ContainerID(
                task: TaskID(Wide128(high: 1, low: 1)), token: FencingToken(generation: 1, index: 1)
            )
            taker.service.perform(.storeOutputs(container, nil), report: taker.report)
            #expect(taker.heard.events.isEmpty)
            let running = Task { await taker.service.run(report: taker.report) }
            defer { running.cancel() }
            try await BlobNode.wait {
                taker.heard.events.contains(.outputsStored(container, AttemptOutputs()))
            }
            #expect(taker.heard.events.first == .inventory([]))

            taker.service.perform(.fetch(.tree(tree), from: giver.peer), report: taker.report)
            let answer = BlobEvent.fetched(.tree(tree), .complete)
            try await BlobNode.wait { taker.heard.events.contains(answer) }
            let stored = taker.heard.events.prefix { $0 != answer }.compactMap {
                if case .stored(let stored) = $0 { stored } else { nil }
            }
            #expect(stored.map(\.digest) == [tree])
            #expect(giver.service.sentBytes(of: tree) == taker.service.receivedBytes)
            taker.service.perform(.drop(stored), report: taker.report)
            try await BlobNode.wait { await !taker.store.has(tree: tree) }
        }
    }

    @Test func `fetches share one connection, whose close is no peer failure`() async throws {
        try await BlobNode.run { nodes in
            let (giver, taker) = (nodes[0], nodes[1])
            let (tree, data) = try await giver.storeTree()
            let relayed = try await taker.service.read(data[0], of: tree, from: giver.peer)
            #expect(try await relayed == giver.store.get(data[0], of: tree))
            #expect(await taker.store.missing(data) == data)
            #expect(await taker.fetch(.tree(BlobDigest(of: [1])), from: giver.peer) == .missing)
            let layers = try (1...70).map { _ in try BlobNode.random(10) }
            let image = try await giver.storeImage(layers: layers)
            for root in [BlobRoot.tree(tree), .image(image)] {
                #expect(await taker.fetch(root, from: giver.peer) == .complete)
            }
            #expect(try await taker.images.store.missingBlobs(of: image).isEmpty)
            #expect(giver.connectionCount == 1)

            await taker.transport.close()
            try await BlobNode.wait { giver.connectionCount == 0 }
            #expect(nodes.allSatisfy { $0.heard.endedStreams == 0 && $0.heard.refusals.isEmpty })
        }
    }

    @Test func `more blobs than the request window arrive in order`() async throws {
        try await BlobNode.run { nodes in
            let (tree, data) = try await nodes[0].storeTree()
            let wanted = (0..<200).map { $0.isMultiple(of: 3) ? tree : data[0] }
            let client = try #require(nodes[1].transport.blobs?.client)
            let source = PeerBlobs(
                .tree(tree), at: nodes[0].peer, client: client, traffic: BlobTraffic()
            ) { _ in }
            var arrived: [BlobDigest] = []
            try await source.receive(wanted) { _, _, pieces in
                var bytes: [UInt8] = []
                while let piece = try await pieces() { bytes += piece }
                arrived.append(BlobDigest(of: bytes))
            }
            #expect(arrived == wanted)
        }
    }

    @Test(arguments: [true, false])
    func `a fetch that stalls resumes at another peer`(isImage: Bool) async throws {
        try await BlobNode.run(limits: BlobTransferTests.impatient) { nodes in
            let (giver, taker) = (nodes[0], nodes[1])
            let root: BlobRoot =
                isImage
                ? .image(try await giver.storeImage(layers: [try BlobNode.random(9 << 20)]))
                : .tree(try await giver.storeTree(sizeBytes: 9 << 20).root)
            try await StandInPeer.run(serving: giver, stallingAfter: 8 << 20) { peer in
                let result = await taker.fetch(root, from: peer)
                #expect(result == .peerFailed("the transfer has stalled"))
            }
            let before = taker.service.receivedBytes
            #expect(await taker.fetch(root, from: giver.peer) == .complete)
            // An interrupted tree transfer resumes at the start of a blob; an image layer resumes
            // at the exact byte.
            #expect(taker.service.receivedBytes - before < (isImage ? 2 << 20 : 6 << 20))
        }
    }

    @Test(arguments: [true, false])
    func `wrong bytes are rejected, and their sender removes its damaged blob`(isImage: Bool)
        async throws
    {
        try await BlobNode.run { nodes in
            let (giver, taker) = (nodes[0], nodes[1])
            let layer = try BlobNode.random(1_000)
            let (tree, data) = try await giver.storeTree()
            let root =
                isImage ? BlobRoot.image(try await giver.storeImage(layers: [layer])) : .tree(tree)
            let blob = isImage ? ImageDigest(of: layer) : data[0]
            let file = "\(isImage ? "images/" : "")blobs/sha256/\(blob.hex)"
            var bytes = try Data(contentsOf: URL(filePath: "\(giver.folder)/\(file)"))
            bytes[10] ^= 1
            try bytes.write(to: URL(filePath: "\(giver.folder)/\(file)"))

            let failure = "\(await taker.fetch(root, from: giver.peer))"
            #expect(failure.hasPrefix("peerFailed") && failure.contains("match digest \(blob)"))
            try await BlobNode.wait { !Files.exists("\(giver.folder)/\(file)") }
            #expect(await taker.fetch(root, from: giver.peer) == .missing)
            #expect(!Files.exists("\(taker.folder)/\(file)"))
            #expect(await giver.store.has(tree: tree) == isImage)
        }
    }

    @Test func `only members get blobs, and only from the member that was named`() async throws {
        var limits = BlobLimits.patient
        limits.checkTime = .milliseconds(50)
        try await BlobNode.run(count: 3, limits: limits) { nodes in
            let (giver, taker) = (nodes[0], nodes[1])
            let (first, second) = (
                try await giver.storeTree().root, try await giver.storeTree().root
            )
            let misplaced = BlobPeer(node: nodes[2].id, address: giver.peer.address)
            #expect(await taker.fetch(.tree(first), from: misplaced) != .complete)
            #expect(await taker.fetch(.tree(first), from: giver.peer) == .complete)

            giver.evict(taker)
            try await BlobNode.wait { giver.connectionCount == 0 }
            #expect(await taker.fetch(.tree(second), from: giver.peer) != .complete)
            try await BlobNode.wait { giver.heard.refusals.contains(.notMember) }
            #expect(giver.service.sentBytes(of: second) == 0)
        }
    }

    @Test func `a tree larger than the budget is this node's failure`() async throws {
        try await BlobNode.run(budgetBytes: 1 << 20) { nodes in
            let tree = try await nodes[0].storeTree(sizeBytes: 2 << 20).root
            let failure = "\(await nodes[1].fetch(.tree(tree), from: nodes[0].peer))"
            #expect(failure.hasPrefix("storeFailed") && failure.contains("--files-max"))
        }
    }

    @Test func `transfers wait for their turn, and idle connections make room`() async throws {
        var limits = BlobLimits.patient
        (limits.transfersMax, limits.incomingMax) = (1, 1)
        try await BlobNode.run(count: 3, limits: limits) { nodes in
            let giver = nodes[0]
            for taker in [nodes[1], nodes[2], nodes[1]] {
                var trees: [BlobDigest] = []
                for _ in 1...4 { trees.append(try await giver.storeTree().root) }
                await withTaskGroup(of: FetchResult.self) { group in
                    for tree in trees {
                        group.addTask { await taker.fetch(.tree(tree), from: giver.peer) }
                    }
                    for await result in group { #expect(result == .complete) }
                }
                #expect(giver.connectionCount == 1)
            }
            try await BlobNode.wait { giver.heard.refusals.count == 2 }
        }
    }

    @Test func `a transfer beyond the wait queue's limit is refused`() async throws {
        var limits = BlobLimits.patient
        (limits.transfersMax, limits.waitingMax) = (1, 0)
        try await BlobNode.run(limits: limits) { nodes in
            let (client, peer) = (try #require(nodes[1].transport.blobs?.client), nodes[0].peer)
            try await client.withConnection(to: peer.address, of: peer.node) { _ in
                let error = await #expect(throws: BlobTransferError.self) {
                    try await client.withConnection(to: peer.address, of: peer.node) { _ in }
                }
                #expect(error?.isBusy == true)
            }
            try await client.withConnection(to: peer.address, of: peer.node) { _ in }
        }
    }

    @Test func `a blob connection holds a handshake slot until its handshake ends`()
        async throws
    {
        var limits = StreamLimits.patient
        limits.handshakesOfOneMax = 1
        try await BlobNode.run(streamLimits: limits) { nodes in
            let giver = nodes[0]
            func counts() async throws -> [Int] {
                let counts = try await giver.loop.submit { giver.transport.incomingCounts }.get()
                return [counts.all, counts.handshakes]
            }
            let silent = try await RawConnection.open(to: giver.peer.address)
            silent.write(BlobPreamble.bytes)
            try await BlobNode.wait { try await counts() == [0, 1] }
            let tree = try await giver.storeTree().root
            #expect(await nodes[1].fetch(.tree(tree), from: giver.peer) == .complete)
            _ = try await silent.end()
            try await BlobNode.wait { try await counts() == [0, 0] }
        }
    }
}
