import Glibc
import Model
import TestSupport
import Testing
import TreeFixtures

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct RoundTripTests {
    private let scratch: Scratch
    private let store = TestStore()

    init() throws {
        scratch = try Scratch()
    }

    @Test func `the hash is SHA-256, at once or in pieces`() {
        var hasher = BlobHasher()
        hasher.update(Array("a".utf8))
        #expect(hasher.digest() == BlobDigest(hashing: Array("a".utf8)))
        hasher.update(Array("bc".utf8))
        #expect(
            hasher.digest().hex
                == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
    }

    @Test func `names, modes, times, links and content survive both ways of unpacking`() throws {
        try scratch.shell(
            #"""
            mkdir -p fresh in/{a/b,a.b,empty,locked,many}; cd in
            for name in $'new\nline' $'\xff\xfe' ' ' -rf ... é 'a b' 'back\slash' $(printf %0255d 1)
            do echo "$name" > "./$name"; done
            : > a/nothing; seq 500000 > a/b/text; head -c 9000000 /dev/zero > zeros
            for i in $(seq 4000); do echo $i > many/$i; done
            echo x > locked/secret; ln locked/secret hard; echo y > run; chmod 751 run
            ln -s /etc/shadow absolute; ln -s a to-folder; ln -s $'../\xff' a/dangling
            touch -d '1960-01-01 00:00:00.25' run; touch -h -d @1000000000.123456789 absolute a/b
            chmod 400 hard; chmod 1777 empty; chmod 555 locked
            """#)
        try scratch.write(noise(6 << 20, seed: 1), to: "in/noise")
        var progress = TreeProgress()
        let tree = try store.pack(scratch["in"]) { $0.progress = { progress = $0 } }.tree
        #expect(try TreePacker.measure([PackSource(path: scratch["in"])]) == progress)
        #expect([progress.sizeBytes, progress.entryCount] == [tree.sizeBytes, tree.entryCount])
        #expect(store.takeCounts().newBytes < 8 << 20)

        try TreeUnpacker.unpack(tree.digest, from: store, into: scratch["fresh"])
        let blobCount = store.blobs.digests.count
        #expect(store.takeCounts().reads == blobCount && blobCount < 60)
        try TreeUnpacker.merge(tree.digest, from: store, into: scratch["new/merged"])
        let original = try scratch.inventory("in")
        // A merge marks each symlink that comes from a task by setting the sub-millisecond digits
        // of its mtime to 794600.
        let marked = original.replacing(/( l 777 \d+\.\d{3})\d{6}/) { "\($0.1)794600" }
        let copies = try [
            scratch.inventory("fresh") == original, scratch.inventory("new/merged") == marked,
        ]
        #expect(copies == [true, true])

        let manifest = try TreeManifest(root: tree.digest, from: store)
        var listed = Set([tree.digest] + manifest.pages)
        try manifest.forEachDataBlob(from: store) { listed.insert($0) }
        #expect(listed.sorted() == store.blobs.digests)
        var tail: [UInt8] = []
        try manifest.readFile(TreePath("noise"), offset: 5 << 20, from: store) {
            tail += $0
            return true
        }
        let isTail = tail == Array(noise(6 << 20, seed: 1)[(5 << 20)...])
        #expect(isTail)
        #expect(try !manifest.readFile(TreePath("empty"), from: store) { _ in true })
    }

    @Test(arguments: [
        (".:. ../x:d/e/x ../d:d", "d d/e d/e/x d/f d/g job link"),
        ("../x:p/q/x ../x:p/y ../d:o", "o o/g p p/q p/q/x p/y"),
        (".:. job:job d:d", "d d/f job link"),
        (".:. link:link", "d d/f job link link/g"),
        (".:. ../x:job", "clash"), (".:. ../x:d", "clash"), (".:. ../x:link/x", "clash"),
        ("../x:a job:a/b", "clash"), ("absent:a", "notFound"), ("job:.", "invalidPath"),
    ])
    func `sources merge into one tree, or clash`(sources: String, expected: String) throws {
        try scratch.shell("mkdir -p in/d d; touch x d/g in/job in/d/f; ln -s ../d in/link")
        let list = try sources.split(separator: " ").map { $0.split(separator: ":") }.map {
            PackSource(path: scratch["in/\($0[0])"], destination: try TreePath(String($0[1])))
        }
        var outcome = ""
        let code = failure { outcome = try store.paths(TreePacker.pack(list, into: store)) }
        #expect(code.map { "\($0)" } ?? outcome == expected)
    }

    @Test func `a task's folder is read without following links or blocking`() throws {
        try scratch.shell(
            """
            mkdir -p in/b outside; echo secret > outside/f; ln -s in link; cd in
            touch a b/f c d; mkfifo pipe; chmod 6755 a
            """)
        // Replace each entry after the packer has listed it, but before the packer opens it.
        let swaps = [
            "b": "mv in/b gone; ln -s ../outside in/b", "c": "ln -sf ../outside/f in/c",
            "d": "rm in/d; mkfifo in/d",
        ]
        let result = try store.pack(scratch["in"]) {
            $0.isUntrusted = true
            $0.filter = { path, _ in
                _ = try? swaps[path.description].map(scratch.shell)
                return .include
            }
        }
        #expect(try store.entries(result).map { "\($0.path) \($0.mode >> 9)" } == ["a 0", "b 0"])
        #expect(result.skipped.map(\.description) == ["pipe"] && result.tree.sizeBytes == 0)
        #expect(
            failure { try store.pack(scratch["link"]) { $0.isUntrusted = true } } == .invalidPath)
    }

    @Test(arguments: ["truncate -s 2000000 f", "printf x 1<> f"], [false, true])
    func `a file that changes while it is read fails only an upload`(
        edit: String, isUntrusted: Bool
    ) throws {
        try scratch.shell("head -c 6000000 /dev/zero > f")
        scratch.settle()
        let code = failure {
            try store.entries(
                store.pack(scratch.path) {
                    $0.isUntrusted = isUntrusted
                    $0.progress = { _ in _ = try? scratch.shell(edit) }
                })
        }
        #expect(code == (isUntrusted ? nil : .changed))
    }

    @Test func `limits, cancellation and a failing sink stop the packer`() throws {
        struct FullSink: BlobSink {
            func put(_ bytes: [UInt8], as digest: BlobDigest) throws {
                throw FileTreeError(.noSpace, "full")
            }
        }
        try scratch.shell(
            """
            mkdir -p few huge deep/$(printf 'd/%.0s' {1..300}); echo text | tee few/{a,b,c}
            truncate -s 1025G huge/f
            """)
        let codes = [
            failure { try store.pack(scratch["deep"]) },
            failure { try store.pack(scratch["huge"]) },
            failure { try store.pack(scratch["few"]) { $0.entryCountMax = 2 } },
            failure { try store.pack(scratch["few"]) { $0.sizeBytesMax = 14 } },
            failure {
                try store.pack(scratch["few"]) { ($0.entryCountMax, $0.sizeBytesMax) = (3, 15) }
            },
            failure { try store.pack(scratch["few"]) { $0.isCanceled = { true } } },
            failure { try TreePacker.pack([PackSource(path: scratch["few"])], into: FullSink()) },
        ]
        #expect(codes == [.limit, .limit, .limit, .limit, nil, .canceled, .noSpace])
    }

    @Test func `a baseline finds exactly what is new or changed`() throws {
        try scratch.shell(
            """
            mkdir -p work in/{same,edited,mode,emptied}; cd in; ln -s a link; ln -s a relinked
            echo old | tee same/f edited/{f,g} emptied/f zz; touch -d @5 zz
            """)
        var options = UnpackOptions()
        options.baselinePath = scratch["baseline"]
        if geteuid() == 0 { options.owner = FileOwner(user: 1_234, group: 99) }
        let root = try store.pack(scratch["in"]).tree.digest
        try TreeUnpacker.unpack(root, from: store, into: scratch["work"], options: options)
        // Edit a file right after unpacking, keeping its size and mtime. The edit shows in the
        // ctime alone, provided that the unpacker waited for the next clock tick.
        try scratch.write("new\n".utf8, to: "work/zz")
        utimensat(AT_FDCWD, scratch["work/zz"], FileClock.times(modified: 5_000_000_000), 0)
        let owners = try scratch.shell("find work -mindepth 1 -printf '%U:%G\\n' | sort -u")
        #expect(options.owner == nil || owners == "1234:99\n")
        try scratch.shell(
            "cd work; echo new > edited/f; chmod 700 mode; rm emptied/f; mkdir made; ln -sf b relinked"
        )
        let outputs = try store.pack(scratch["work"]) {
            $0.selection = .changed(baseline: scratch["baseline"])
        }
        #expect(try store.paths(outputs) == "edited edited/f made mode relinked zz")
        let below = PackSelection.below(try TreePath("/work/edited/g"))
        #expect(
            try store.paths(store.pack(scratch["work"]) { $0.selection = below })
                == "edited edited/g")
    }
}
