import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct MalformedTreeTests {
    private let blobs = MemoryBlobs()

    private func put(_ content: [UInt8]) -> BlobDigest {
        let stored = content.withUnsafeBytes { BlobCodec().encode($0) }
        blobs.put(stored, as: BlobDigest(hashing: stored))
        return BlobDigest(hashing: stored)
    }

    /// Builds a tree from a description with one word per entry.
    ///
    /// `f:PATH` is a file, `d:PATH` a folder and `l:PATH` a symlink. `x:SIZE,OFFSET,LENGTH` is an
    /// extent in a blob of SIZE bytes.
    private func tree(_ words: String, extraBytes: Int = 0, extraEntries: Int = 0) -> BlobDigest {
        var page = ManifestPage()
        var (bytes, entries) = (extraBytes, extraEntries)
        for word in words.split(separator: " ") {
            let rest = word.dropFirst(2)
            if word.first == "x" {
                let numbers = rest.split(separator: ",").compactMap { Int($0) }
                let extent = Extent(
                    blob: put([1, 2, 3, 4]), blobSizeBytes: numbers[0], offset: numbers[1],
                    length: numbers[2])
                page.append(.extent(extent))
                bytes += extent.length
                continue
            }
            let entry = TreeEntry(
                path: TreePath(unchecked: Array(rest.utf8)),
                kind: word.first == "d" ? .folder : word.first == "l" ? .link : .file,
                mode: word.first == "s" ? 0o4755 : 0o755, modifiedNanoseconds: .min,
                linkTarget: Array("../outside".utf8))
            page.append(.entry(entry))
            entries += 1
        }
        return put(
            TreeManifest.content(
                pages: [put(page.content)], sizeBytes: UInt64(bytes), entryCount: UInt64(entries)))
    }

    /// The errors from unpacking a tree and from merging it; neither may write outside its folder.
    private func outcomes(_ root: BlobDigest) throws -> [FileTreeError.Code?] {
        let scratch = try Scratch()
        try scratch.shell("mkdir fresh merged outside")
        let codes = [
            failure { try TreeUnpacker.unpack(root, from: blobs, into: scratch["fresh"]) },
            failure { try TreeUnpacker.merge(root, from: blobs, into: scratch["merged"]) },
        ]
        #expect(try scratch.shell("ls -A; ls -A outside") == "fresh\nmerged\noutside\n")
        return codes
    }

    @Test(arguments: [
        "f:../outside/f", "d:.. f:../f", "d:a d:a/.. f:a/../f", "f:/f", "d:.", "f:", "d:a f:a//b",
        "d:a/", "f:a\0b", "l:a f:a/f", "l:a d:a f:a/f", "l:a f:a", "f:b f:a", "f:a/b", "f:a f:a/b",
        "d:a f:a.b f:a/c", "x:4,0,4", "l:a x:4,0,4", "f:a x:4,2,3", "f:a x:9,5,4", "f:a x:4,0,0",
        "s:setuid", "f:" + String(repeating: "n", count: 256),
    ])
    func `a malformed manifest is refused`(words: String) throws {
        #expect(try outcomes(tree(words)) == [.damaged, .damaged])
    }

    @Test func `wrong totals and digests are refused`() throws {
        let words = "d:a f:a/c x:4,1,3 x:4,0,1 l:a.b"
        #expect(try outcomes(tree(words)) == [nil, nil])
        for (bytes, entries) in [(-1, 0), (1, 0), (0, -1), (0, 1), (1 << 41, 0)] {
            let root = tree(words, extraBytes: bytes, extraEntries: entries)
            #expect(try outcomes(root) == [.damaged, .damaged])
            #expect(
                failure { try TreeManifest(root: root, from: blobs).validate(from: blobs) } != nil)
        }
        let root = tree(words)
        blobs[put([1, 2, 3, 4])] = [0, 1, 2, 3, 5]
        #expect(try outcomes(root) == [.damaged, .damaged])
    }

    @Test func `decompression is bounded`() {
        let stored = [UInt8](repeating: 0, count: 1 << 20).withUnsafeBytes {
            BlobCodec().encode($0)
        }
        let codes = [
            failure { try BlobCodec().decode(stored) },
            failure { try BlobCodec().decode(stored, sizeBytesMax: (1 << 20) - 1) },
            failure { try BlobCodec().decode(stored.dropLast()) },
            failure { try BlobCodec().decode([]) }, failure { try BlobCodec().decode([1]) },
        ]
        #expect(stored.count < 200 && codes == [nil, .damaged, .damaged, .damaged, .damaged])
    }

    @Test func `a huge file is spread over small pages`() throws {
        let outlet = BlobOutlet(blobs)
        var writer = ManifestWriter(outlet: outlet)
        let entry = TreeEntry(path: try TreePath("f"), kind: .file, mode: 0, modifiedNanoseconds: 0)
        try writer.append(.entry(entry))
        for number in 0..<5_000 {
            let blob = BlobDigest(hashing: Array("\(number)".utf8))
            try writer.append(
                .extent(Extent(blob: blob, blobSizeBytes: 1 << 20, offset: 0, length: 1 << 20)))
        }
        let root = try writer.finish().digest
        try outlet.finish()
        var sizes: [UInt64] = []
        try TreeManifest(root: root, from: blobs).forEachEntry(from: blobs) {
            sizes.append($0.sizeBytes)
        }
        #expect(sizes == [5_000 << 20])
        #expect(blobs.digests.allSatisfy { blobs[$0]?.count ?? 0 < 64 << 10 })
    }
}
