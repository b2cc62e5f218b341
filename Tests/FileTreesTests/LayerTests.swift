import Model
import Testing

@testable import FileTrees

@Suite(.timeLimit(.minutes(5))) struct LayerTests {
    @Test(arguments: [
        ("echo 1 >f; echo 1 >g", "echo 2 >f", "", "f=2 g=1"),
        ("mkdir d; echo 1 >d/f; chmod 500 d", "mkdir d; echo 2 >d/g", "", "d/ d/f=1 d/g=2"),
        ("mkdir -p d/e; ln -s ../../../outside d/e/l; chmod 500 d/e", "echo 2 >d", "", "d=2"),
        ("ln -s ../outside d", "mkdir d; echo 2 >d/kept", "", "d/ d/kept=2"),
        ("ln -s ../outside/kept f", "echo 2 >f", "", "f=2"),
        ("echo 1 >f", "ln -s g f", "", "f->g"),
        ("echo 1 >f", "mkdir d; echo 2 | tee f d/f d/ff >d/g", "d/f", "d/ d/f=2 f=1"),
        ("echo 1 >d", "mkdir d; echo 2 >d/g", "d/f", "d=1"),
    ])
    func `a later tree replaces an earlier one, and all counts as input`(
        first: String, second: String, path: String, expected: String
    ) throws {
        let (scratch, store) = (try Scratch(), TestStore())
        try scratch.shell(
            "mkdir 1 2 work outside; echo k >outside/kept; (cd 1; \(first)); cd 2; \(second)")
        var options = UnpackOptions()
        options.baselinePath = scratch["baseline"]
        let layers = LayeredUnpacker(into: scratch["work"], options: options)
        for (name, path) in [("1", ""), ("2", path)] {
            let tree = try TreeManifest(root: store.pack(scratch[name]).tree.digest, from: store)
            try layers.add(tree, below: TreePath(path), from: store)
        }
        try layers.finish()
        #expect(
            try scratch.summary("work") + " " + scratch.summary("outside") == expected + " kept=k")
        try scratch.shell("echo 3 >work/new")
        let changed = try store.pack(scratch["work"]) {
            $0.selection = .changed(baseline: scratch["baseline"])
        }
        #expect(try store.paths(changed) == "new")
    }
}
