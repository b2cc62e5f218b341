import AsyncHTTPClient
import Cluster
import ControlAPI
import FileTrees
import Foundation
import Model
import NIOHTTP1
import Runner
import TestSupport
import Testing
import TreeFixtures

@testable import Daemon

/// The node that accepts a task computes sketches of its large trees.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct SketchAPITests {
    @Test(arguments: [TreeSketch.sizeBytesMin - 1, TreeSketch.sizeBytesMin])
    func `a large tree gets a sketch, which the API does not show`(sizeBytes: UInt64) async throws {
        let file = FileManager.default.temporaryDirectory.path + "/magpie-file-\(UUID())"
        try Data(count: Int(sizeBytes)).write(to: URL(fileURLWithPath: file))
        defer { try? FileManager.default.removeItem(atPath: file) }
        let blobs = MemoryBlobs()
        let source = PackSource(path: file, destination: try TreePath("file"))
        let tree = try TreePacker.pack([source], into: blobs).tree
        let view = String(decoding: try JSONEncoder().encode(TreeView(tree)), as: UTF8.self)
        try await TestAPI.run { api in
            for digest in blobs.digests {
                try await api.driver.blobs.store.put(blobs[digest] ?? [], as: digest)
            }
            _ = try await api.ask(.POST, APIPaths.trees, view)
            let body = #"{"spec":{"command":["true"],"files":{"inputs":\#(view)}}}"#
            let answer = try await api.ask(.POST, APIPaths.tasks, body)
            #expect(answer.status == 201 && !answer.text.contains("sketch"), "\(answer.text)")
            let sketch = try await api.driver.read { $0.sketch(of: tree.digest) }
            #expect(sketch?.samples.count == (sizeBytes < TreeSketch.sizeBytesMin ? nil : 8))
        }
    }
}
