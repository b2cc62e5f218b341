import Model
import TestSupport
import Testing

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct LayerTests {
    /// A test case: two scripts that each create a tree, and the expected files after both trees
    /// are unpacked into one folder.
    struct Row: Sendable, CustomTestStringConvertible {
        var first: String
        var second: String
        var path = ""
        var suffix: String? = ".2"
        var expected: String
        /// What the unpacker reports as renamed or displaced.
        var clashes: String?
        var testDescription: String { expected }
    }

    @Test(arguments: [
        Row(
            first: "echo 1 | tee f g >h", second: "echo 2 | tee f >g; echo 1 >h",
            expected: "f=1 f.2=2 g=1 g.2=2 h=1", clashes: "'f.2' and 1 more"),
        Row(
            first: "echo 1 | tee f >f.2", second: "echo 2 >f", expected: "f=1 f.2=1 f.2.2=2",
            clashes: "'f.2.2'"),
        Row(
            first: "mkdir d; echo 1 >d/f; chmod 500 d", second: "mkdir d; echo 2 >d/g",
            expected: "d/ d/f=1 d/g=2"),
        Row(
            first: "mkdir d; echo 1 >d/f", second: "echo 2 >d", expected: "d/ d.2=2 d/f=1",
            clashes: "'d.2'"),
        Row(
            first: "ln -s ../outside d", second: "mkdir d; echo 2 >d/kept",
            expected: "d->../outside d.2/ d.2/kept=2", clashes: "'d.2'"),
        Row(
            first: "ln -s ../outside/kept f", second: "echo 2 >f",
            expected: "f->../outside/kept f.2=2", clashes: "'f.2'"),
        Row(
            first: "echo 1 | tee d f >g", second: "mkdir d; echo 2 | tee d/f e >f; echo 1 >g",
            suffix: nil, expected: "d=1 e=2 f=1 g=1", clashes: "'d' and 1 more"),
        Row(
            first: "echo 1 >f", second: "mkdir d; echo 2 | tee f d/f d/ff >d/g", path: "d/f",
            expected: "d/ d/f=2 f=1"),
        Row(first: "echo 1 >d", second: "mkdir d; echo 2 >d/g", path: "d/f", expected: "d=1"),
        Row(
            first: "echo 1 >f", second: "mkdir d; echo 2 | tee d/f >d/g; ln -s d/f best",
            path: "best", expected: "best->d/f d/ d/f=2 f=1"),
    ])
    func `the first tree wins a name, clashes are reported, and all counts as input`(row: Row)
        throws
    {
        let (first, second) = (row.first, row.second)
        let (scratch, store) = (try Scratch(), TestStore())
        try scratch.shell(
            "mkdir 1 2 work outside; echo k >outside/kept; (cd 1; \(first)); cd 2; \(second)")
        var options = UnpackOptions()
        options.baselinePath = scratch["baseline"]
        let layers = LayeredUnpacker(into: scratch["work"], options: options)
        for (name, path) in [("1", ""), ("2", row.path)] {
            let tree = try TreeManifest(root: store.pack(scratch[name]).tree.digest, from: store)
            try layers.add(tree, below: TreePath(path), suffix: row.suffix, from: store)
        }
        try layers.finish()
        #expect(
            try scratch.summary("work") + " " + scratch.summary("outside") == row.expected
                + " kept=k")
        #expect((row.suffix == nil ? layers.displaced : layers.renamed).text == row.clashes)
        try scratch.shell("echo 3 >work/new")
        let changed = try store.pack(scratch["work"]) {
            $0.selection = .changed(baseline: scratch["baseline"])
        }
        #expect(try store.paths(changed) == "new")
    }
}
