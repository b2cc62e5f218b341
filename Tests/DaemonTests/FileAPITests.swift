import AsyncHTTPClient
import Cluster
import ControlAPI
import FileTrees
import Foundation
import Model
import NIOCore
import NIOHTTP1
import NIOPosix
import NodeIO
import TestSupport
import Testing
import TreeFixtures

@testable import Daemon

/// The API routes for blobs and trees, and the limits that they enforce.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct FileAPITests {
    private static let unknown = "sha256:" + String(repeating: "a", count: 64)

    private func text(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder().encode(value), as: UTF8.self)
    }

    private func send(
        _ method: HTTPMethod, _ path: String, _ bytes: [UInt8]? = nil, to api: TestAPI,
        length: HTTPClientRequest.Body.Length? = nil
    ) async throws -> (status: UInt, bytes: [UInt8]) {
        var request = HTTPClientRequest(url: api.base + path)
        request.method = method
        request.body = bytes.map { .bytes($0, length: length ?? .known(Int64($0.count))) }
        let response = try await api.http.execute(request, timeout: .minutes(5))
        return (response.status.code, Array(buffer: try await response.body.collect(upTo: 8 << 20)))
    }

    @Test func `a tree is uploaded, stored, copied and read back`() async throws {
        let file = FileManager.default.temporaryDirectory.path + "/magpie-file-\(UUID())"
        try Data(
            (0..<80_000).flatMap { _ in withUnsafeBytes(of: Int.random(in: 0...(.max)), Array.init)
            }
        )
        .write(to: URL(fileURLWithPath: file))
        defer { try? FileManager.default.removeItem(atPath: file) }
        let blobs = MemoryBlobs()
        let source = PackSource(path: file, destination: try TreePath("file"))
        let tree = try TreePacker.pack([source], into: blobs).tree
        let (all, view) = (BlobList(digests: blobs.digests.map(\.description)), TreeView(tree))
        try await TestAPI.run { api in
            func missing() async throws -> [String] {
                try await api.ask(.POST, APIPaths.missingBlobs, text(all)).value(BlobList.self)
                    .digests
            }
            #expect(try await missing().sorted() == all.digests.sorted())
            for digest in blobs.digests {
                #expect(try await api.ask(.POST, APIPaths.trees, text(view)).status == 409)
                #expect(
                    try await send(.PUT, "/v1/blobs/\(digest)", blobs[digest], to: api).status
                        == 204)
            }
            #expect(try await missing().isEmpty)
            #expect(
                try await api.ask(.POST, APIPaths.trees, text(view)).value(TreeView.self) == view)
            let copies = try await api.ask(.POST, "/v1/trees/\(tree.digest)/copies", "{}")
            #expect(copies.text.hasSuffix(#"{"bytes":0,"copies":1}"# + "\n"))
            for digest in blobs.digests {
                let path = "/v1/blobs/sha256%3A\(digest.hex)?tree=\(tree.digest)"
                #expect(try await send(.GET, path, to: api).bytes == blobs[digest])
            }
            let sizeBytes = blobs.digests.reduce(0) { $0 + (blobs[$1]?.count ?? 0) }
            let metrics = try await api.ask(.GET, APIPaths.metrics).text
            #expect(metrics.contains(#"received_bytes_total{source="client"} \#(sizeBytes)"#))
        }
    }

    @Test func `bad requests get a status and a cause`() async throws {
        let (unknown, blob) = (Self.unknown, "/v1/blobs/\(Self.unknown)")
        func list(_ count: Int) throws -> String {
            try text(BlobList(digests: Array(repeating: unknown, count: count)))
        }
        let rows: [(method: HTTPMethod, path: String, body: String?, status: Int, words: String)] =
            [
                (.POST, APIPaths.missingBlobs, try list(BlobList.countMax), 200, unknown),
                (
                    .POST, APIPaths.missingBlobs, try list(BlobList.countMax + 1), 400,
                    "at most 4096"
                ),
                (.POST, APIPaths.missingBlobs, #"{"digests":["../x"]}"#, 400, "'../x'"),
                (.PUT, "/v1/blobs/x", "a", 400, "id: expected sha256:"),
                (.PUT, blob, "other bytes", 400, "digest"),
                (.GET, blob, nil, 400, "tree: expected"),
                (.GET, "\(blob)?tree=\(unknown)", nil, 404, "removed to free disk space"),
                (.POST, APIPaths.trees, #"{"size_bytes":1,"entries":1}"#, 400, "digest"),
                (.POST, "/v1/trees/\(unknown)/copies", "{}", 404, "upload it again"),
                (.POST, "/v1/trees/\(unknown)/copies", #"{"ack":"0"}"#, 400, "ack"),
                (.POST, "/v1/tasks/abc/snapshot", #"{"path":"a/../../b"}"#, 400, "path:"),
                (.POST, "/v1/tasks/abc/snapshot", "{}", 404, "abc"),
            ]
        try await TestAPI.run { api in
            for row in rows {
                let answer = try await api.ask(row.method, row.path, row.body)
                let isExpected = answer.status == row.status && answer.text.contains(row.words)
                #expect(isExpected, "\(row.path): \(answer.status) \(answer.text.prefix(200))")
            }
            for (excess, status) in [(0, 204), (1, 413)] {
                let bytes = [UInt8](repeating: 0, count: TreeLimits.blobSizeBytesMax + excess)
                let path = "/v1/blobs/\(BlobDigest(hashing: bytes))"
                for length in [nil, HTTPClientRequest.Body.Length.unknown] {
                    #expect(
                        try await send(.PUT, path, bytes, to: api, length: length).status == status)
                }
            }
        }
    }

    @Test func `stalled uploads lose their connections, and others get their slots`() async throws {
        try await TestAPI.run(blobBodies: BlobBodies(stallMax: .milliseconds(500))) { api in
            let port = try #require(URL(string: api.base)?.port)
            let head = "PUT /v1/blobs/\(Self.unknown) HTTP/1.1\r\nHost: localhost\r\n"
            var channels: [any NIOCore.Channel] = []
            for _ in 0...BlobBodies.slotCount {
                let channel = try await ClientBootstrap(
                    group: MultiThreadedEventLoopGroup.singleton
                )
                .connect(host: "127.0.0.1", port: port).get()
                try await channel.writeAndFlush(
                    ByteBuffer(string: head + "Content-Length: 9\r\n\r\nx"))
                channels.append(channel)
            }
            try await eventually("all are closed") { !channels.contains(where: \.isActive) }
            let path = "/v1/blobs/\(BlobDigest(hashing: [0]))"
            // Retry, since on a busy machine this upload may also time out as stalled. A leaked
            // upload slot is still detected, because it causes an error reply, which is not
            // retried.
            var status: UInt?
            try await eventually("an upload is answered") {
                status = try? await send(.PUT, path, [0], to: api).status
                return status != nil
            }
            #expect(status == 204)
        }
    }

    @Test func `slots go to waiters, whose number and wait are bounded`() async throws {
        let busy = Refusal(.overloaded, "busy")
        let slots = TransferSlots(count: 1, waitersMax: 1, waitMax: .seconds(600), refusal: busy)
        var held: TransferSlots.Slot? = try await slots.take()
        async let next = slots.take()
        try await eventually("one waits") { slots.waiterCount > 0 }
        await #expect(throws: Refusal.self) { try await slots.take() }
        withExtendedLifetime(held) {}
        held = nil
        _ = try await next
        let none = TransferSlots(count: 0, waitersMax: 1, waitMax: .milliseconds(1), refusal: busy)
        await #expect(throws: Refusal.self) { try await none.take() }
        #expect(none.waiterCount == 0)
    }

    @Test func `every field about files is described, and nothing else`() throws {
        let tree = TreeView(digest: "d", sizeBytes: 1, entries: 1)
        var outputs = OutputsView(files: tree, log: tree, error: "e", lost: true, notices: [])
        (outputs.marks, outputs.remarks) = (tree, [])
        let kept = KeptFilesView(
            name: "d", attempt: 1, node: "n", state: "kept", sizeBytes: 1, entries: 1)
        outputs.kept = kept
        var snapshot = SnapshotRequest(path: "p", attempt: 1, follow: true, inputs: true)
        snapshot.lookups = true
        var blobs = BlobList(digests: [])
        (blobs.software, blobs.home) = (true, true)
        blobs.architectures = []
        let values: [String: any Encodable] = [
            "KeptFiles": kept, "Tree": tree,
            "BlobList": blobs,
            "Snapshot": snapshot,
            "Outputs": outputs,
            "TreeCopy": TreeCopyRequest(ack: "2"),
            "TreeCopyProgress": TreeCopyProgress(bytes: 1, copies: 1, error: "e"),
        ]
        for (name, value) in values {
            let object = try JSONSerialization.jsonObject(with: JSONEncoder().encode(value))
            let keys = Set(try #require(object as? [String: Any]).keys)
            #expect(try keys == APIDescriptionTests().schema(name), "\(name)")
        }
    }
}
