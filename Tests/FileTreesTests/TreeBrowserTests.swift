import Model
import Synchronization
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct TreeBrowserTests {
    /// A tree with many manifest pages: `a/` has 4,000 files, and the file `big` has 3,000 extents.
    private func sample() throws -> (root: BlobDigest, blobs: MemoryBlobs) {
        let blobs = MemoryBlobs()
        let outlet = BlobOutlet(blobs)
        var writer = ManifestWriter(outlet: outlet)
        let data = try outlet.put(Array("0123456789".utf8))
        func add(_ path: String, _ kind: TreeEntryKind, extents: Int = 0) throws {
            let entry = TreeEntry(
                path: try TreePath(path), kind: kind, mode: 0o700, modifiedNanoseconds: 0)
            try writer.append(.entry(entry))
            for number in 0..<extents {
                let extent = Extent(blob: data, blobSizeBytes: 10, offset: number % 10, length: 1)
                try writer.append(.extent(extent))
            }
        }
        try add("a", .folder)
        for number in 1_000..<5_000 { try add("a/\(number)", .file, extents: 1) }
        try add("a.txt", .file, extents: 3)
        try add("big", .file, extents: 3_000)
        try add("empty", .folder)
        try add("z", .file)
        let root = try writer.finish().digest
        try outlet.finish()
        return (root, blobs)
    }

    @Test func `folders are listed and files read without fetching most pages`() async throws {
        let (root, blobs) = try sample()
        let fetches = Atomic(0)
        let tree = try await TreeBrowser(root: root) { digest in
            fetches.add(1, ordering: .relaxed)
            return try blobs.blob(digest)
        }
        func list(_ path: String, after: String? = nil, limit: Int = 9) async throws -> [String] {
            var browser = tree
            return try await browser.entries(
                in: TreePath(path), after: after.map { Array($0.utf8) }, limit: limit
            ).map { "\($0.path) \($0.sizeBytes)" }
        }
        #expect(try await list("a", after: "4997") == ["a/4998 1", "a/4999 1"])
        let pageCount = try TreeManifest(root: root, from: blobs).pages.count
        #expect(fetches.load(ordering: .relaxed) < pageCount / 2)
        #expect(try await list("") == ["a 0", "a.txt 3", "big 3000", "empty 0", "z 0"])
        #expect(try await list("", after: "big", limit: 1) == ["empty 0"])
        #expect(try await list("empty") == [])
        #expect(try await list("a", limit: 9_999) == (1_000..<5_000).map { "a/\($0) 1" })
        let files = [
            ("big", String(repeating: "0123456789", count: 300)), ("a/1000", "0"), ("a/3456", "0"),
            ("a.txt", "012"), ("z", ""), ("b", nil), ("zz", nil),
        ]
        for (path, text) in files {
            var (browser, content) = (tree, [UInt8]())
            let entry = try await browser.find(TreePath(path))
            while entry != nil, let piece = try await browser.nextContent() { content += piece }
            #expect(entry.map { _ in String(decoding: content, as: UTF8.self) } == text)
            #expect(entry.map { Int($0.sizeBytes) } == text?.count)
        }
    }
}
