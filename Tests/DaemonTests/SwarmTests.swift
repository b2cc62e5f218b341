import Cluster
import FileTrees
import Foundation
import Model
import Runner
import TestSupport
import Testing

@testable import Daemon
@testable import NodeIO

/// Nodes that fetch the same tree share its blobs with each other, over real sockets.
@Suite(.sharesCore, .timeLimit(.minutes(30)))
struct SwarmTests {
    enum Neighbour: CaseIterable { case sound, damaged, dead }

    private static let blobSizeBytes = 300_000

    @Test(arguments: Neighbour.allCases)
    func `a node serves its part of a tree, and its faults only cost time`(kind: Neighbour)
        async throws
    {
        try await BlobNode.run(count: 3) { nodes in
            let (first, second) = (nodes[1], nodes[2])
            let (tree, data) = try await nodes[0].storeTree(
                fileCount: 16, sizeBytes: Self.blobSizeBytes)
            let given = StandInPeer.Count(0)
            let staged = { @Sendable in
                data.map { "\(first.folder)/blobs/incoming/\($0.hex)" }.filter { Files.exists($0) }
            }
            let sharedBytes = kind == .sound ? 4 * Self.blobSizeBytes : kind == .damaged ? 1 : 0
            try await StandInPeer.run(serving: nodes[0]) { request, asker, content in
                guard data.contains(request.blob) else { return content }
                if asker == second.id {
                    try await BlobNode.wait {
                        first.service.sentBytes(of: tree) >= sharedBytes
                            && (kind != .damaged || staged().count < 8)
                    }
                } else if given.add(1) > 8 {
                    try await BlobNode.wait { staged().count >= 8 }
                    return nil
                }
                return content
            } _: { holder in
                #expect(await first.fetch(.tree(tree), from: holder) == .missing)
                #expect(staged().count == 8)
                if kind == .dead { await first.transport.close() }
                for path in staged() where kind == .damaged {
                    try Data([0, 1]).write(to: URL(filePath: path))
                }
                #expect(
                    await second.fetch(.tree(tree), from: holder, among: [first.peer]) == .complete)
            }
            #expect(first.service.sentBytes(of: tree) >= sharedBytes)
            #expect(await !first.store.has(tree: tree))
            for blob in data {
                #expect(BlobDigest(of: try await second.store.get(blob, of: tree)) == blob)
            }
        }
    }

    @Test func `a holder that reports no swarm updates sends each blob once`() async throws {
        try await BlobNode.run { nodes in
            let (tree, data) = try await nodes[0].storeTree(
                fileCount: 16, sizeBytes: Self.blobSizeBytes)
            let (asked, given) = (StandInPeer.Count(0), StandInPeer.Count(0))
            try await StandInPeer.run(serving: nodes[0]) { request, _, content in
                if data.contains(request.blob) { given.add(1) }
                guard request.root == TreeNews.root else { return content }
                asked.add(1)
                return nil
            } _: { holder in
                #expect(await nodes[1].fetch(.tree(tree), from: holder) == .complete)
            }
            #expect(asked.add(0) == 1 && given.add(0) == data.count)
        }
    }
}
