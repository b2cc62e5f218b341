import ControlAPI
import FileTrees
import Foundation
import Model
import StateLiterals
import TestSupport
import Testing
import TreeFixtures

@testable import APIClient
@testable import ClientFixtures
@testable import Workspace

/// How many requests a transfer takes, which bounds its round trips.
@Suite(.sharesCore, .timeLimit(.minutes(30)))
struct RequestCountTests {
    private let blobs = MemoryBlobs()
    private let task = TaskView(
        id: TaskID.new(), state: "complete", command: ["job"], submitted: "t")

    /// Answers a request as a node's blob routes would.
    private func answer(
        _ request: FakeNode.Request, cutAt sizeBytes: Int = .max
    ) throws -> FakeNode.Answer {
        switch request.path {
        case APIPaths.missingBlobs:
            let asked = try JSONDecoder().decode(BlobList.self, from: Data(request.bytes)).digests
            return .whole(
                200,
                try FakeNode.text(
                    BlobList(digests: asked.filter { BlobDigest($0).flatMap { blobs[$0] } == nil }))
            )
        case APIPaths.blobs:
            var batch = BlobBatch()
            for blob in try request.bytes.withUnsafeBytes({ try batch.take($0) }) {
                blobs[blob.digest] = blob.bytes
            }
        case APIPaths.readBlobs:
            let found = (TreeBlob.list(in: request.bytes) ?? []).map {
                ($0.digest, blobs[$0.digest] ?? [])
            }
            return .bytes(
                Array(found.flatMap { BlobBatch.header(of: $0) + $0.1 }.prefix(sizeBytes)))
        default:
            guard
                let digest = BlobDigest(
                    String(request.path.dropFirst("/v1/blobs/".count).prefix(71)))
            else { break }
            if request.bytes.isEmpty { return .bytes(try blobs.blob(digest)) }
            blobs[digest] = request.bytes
        }
        return .whole(200, "{}")
    }

    @Test func `two thousand small files take three requests each way`() async throws {
        let (source, copy) = (
            try ScratchFolder((0..<2_000).map { "\($0 / 100)/\($0)" }), try ScratchFolder()
        )
        try await FakeNode.run { request, _ in
            try answer(request)
        } _: { node, connection in
            let tree = try await TreeUpload(
                api: BlobAPI(connection), sources: [PackSource(path: source.path)], cache: nil
            ).store().tree
            #expect(node.requests.count == 3)
            var ended = task
            ended.outputs = OutputsView(files: TreeView(tree))
            let files = FileReturn(
                api: BlobAPI(connection), isWanted: true,
                plan: .init(path: copy.path), catchesSignals: false)
            #expect(
                await LocalUser.$current.withValue(LocalUser(variables: [:])) {
                    await files.run(for: ended)
                } == nil)
            #expect(node.requests.count { !$0.path.hasSuffix("/fetched") } == 6)
        }
        #expect(copy.files == source.files)
    }

    @Test(arguments: [10, 1_000])
    func `the outputs of an array take four requests, whatever its size`(count: Int) async throws {
        let lines = try await onThread {
            try (0..<count).map { number in
                let folder = try ScratchFolder(["\(number)"])
                defer { withExtendedLifetime(folder) {} }
                let files = TreeView(
                    try TreePacker.pack([PackSource(path: folder.path)], into: blobs).tree)
                var chunk = ChunkView(number: number, indices: "\(number)", state: "complete")
                chunk.outputs = OutputsView(files: files)
                return try FakeNode.text(ChunkFrame(chunk: chunk)) + "\n"
            }.joined()
        }
        let copy = try ScratchFolder()
        try await FakeNode.run { request, _ in
            request.path.contains("/chunks") ? .whole(200, lines) : try answer(request)
        } _: { node, connection in
            var array = task
            array.array = ArrayProgressView(members: count, chunks: count, counts: [:])
            let results = try await TaskResults(
                of: array, .init(runPatterns: []), BlobAPI(connection))
            let download = LocalUser.$current.withValue(LocalUser(variables: [:])) {
                Download(
                    of: array, in: DownloadSession(.init(path: copy.path), of: array),
                    BlobAPI(connection)
                )
            }
            try await download.finishing { try await results.forEachBatch(download.merge) }
            #expect(node.requests.count { !$0.path.hasSuffix("/fetched") } == 4)
        }
        #expect(copy.files.count == count && copy.files.allSatisfy { $0 == $1 })
    }

    @Test func `a batch that breaks goes on behind its last whole blob`() async throws {
        let contents = (0..<10).map { [UInt8](repeating: $0, count: 1_000) }
        for bytes in contents { blobs[BlobDigest(hashing: bytes)] = bytes }
        let wanted = contents.map { TreeBlob(BlobDigest(hashing: $0), of: BlobDigest(hashing: [])) }
        try await FakeNode.run { request, _ in
            try answer(request, cutAt: 4_500)
        } _: { node, connection in
            var api = BlobAPI(connection)
            api.absenceMax = .zero
            var arrived: [[UInt8]] = []
            try await api.read(wanted) { arrived.append($0) }
            #expect(arrived == contents)
            #expect(node.requests.map { $0.bytes.count / TreeBlob.sizeBytes } == [10, 6, 2])
        }
    }
}
