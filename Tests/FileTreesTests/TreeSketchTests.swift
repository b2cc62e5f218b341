import FileTrees
import Model
import Testing

/// If two trees share most of their bytes, their sketches share most of their blobs.
@Suite struct TreeSketchTests {
    @Test func `samples follow the bytes, and not the number of files`() throws {
        let (scratch, store) = (try Scratch(), TestStore())
        func samples() throws -> [UInt32] {
            let tree = try store.pack(scratch.path + "/tree").tree
            let sketch = try TreeManifest(root: tree.digest, from: store).sketch(from: store)
            #expect(sketch.tree == tree.digest)
            return sketch.samples
        }
        func shared(with old: [UInt32]) throws -> Int { try samples().count(where: old.contains) }
        try scratch.shell("mkdir tree")
        #expect(try samples().isEmpty)
        try scratch.write(noise(3 << 20, seed: 1), to: "tree/data")
        try scratch.shell("for n in $(seq 200); do echo $n >tree/$n.py; done")
        let first = try samples()
        #expect(first.count == TreeSketch.sampleCount)
        try scratch.shell("for n in $(seq 200); do echo changed >>tree/$n.py; done")
        #expect(try shared(with: first) == TreeSketch.sampleCount)
        try scratch.write(noise(3 << 20, seed: 2), to: "tree/data")
        #expect(try shared(with: first) == 0)
    }
}
