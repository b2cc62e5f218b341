import Model
import TestSupport
import Testing

@testable import FileTrees

/// Uploads of a folder that other programs are changing, or that has symlinks that lead out of it.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct LiveFolderTests {
    private let scratch: Scratch
    private let store = TestStore()

    init() throws {
        scratch = try Scratch()
        try scratch.shell("mkdir in out")
    }

    /// Uploads, and runs a script once the first bytes are read.
    private func upload(during script: String, cache: UploadCache? = nil) throws -> PackResult {
        var pending: String? = script
        return try store.pack(scratch["in"]) {
            $0.cache = cache
            $0.progress = { _ in _ = try? pending.take().map(scratch.shell) }
        }
    }

    @Test(arguments: [100, 900_000])
    func `a growing file is sent in part, and read again next time`(lines: Int) throws {
        try scratch.shell("seq \(lines) | tee before > in/log")
        scratch.settle()
        let cache = UploadCache(path: scratch["cache"])
        let first = try upload(during: "echo more >> in/log", cache: cache)
        try TreeUnpacker.unpack(first.tree.digest, from: store, into: scratch["out"])
        try scratch.shell("cmp before out/log")
        let second = try store.upload(scratch["in"], cache: cache)
        #expect(second.reusedSizeBytes == 0 && second.tree.sizeBytes == first.tree.sizeBytes + 5)
    }

    @Test(arguments: [100, 900_000])
    func `a file that is rewritten and grows is refused`(lines: Int) throws {
        try scratch.shell("seq \(lines) > in/log")
        #expect(failure { try upload(during: "seq 2 \(lines + 9) > in/log") } == .changed)
    }

    @Test(arguments: [100, 900_000])
    func `a project's ignored file is skipped if it is rewritten`(lines: Int) throws {
        try scratch.shell("cd in; seq \(lines) > +db; echo +db > .gitignore")
        var source = PackSource(path: scratch["in"], usesIgnoreRules: true)
        source.ignoreContext = IgnoreContext(environment: [:], projectPaths: []) { _ in }
        var (options, pending) = (PackOptions(), Optional("seq 2 \(lines + 9) > in/+db"))
        options.progress = { _ in _ = try? pending.take().map(scratch.shell) }
        let result = try TreePacker.pack([source], into: store, options: options)
        #expect(result.unsteady.text == "'+db'" && result.tree.entryCount == 1)
    }

    @Test func `a file that is deleted is reported, and one that is replaced is sent`() throws {
        try scratch.shell("cd in; echo 1 | tee a b c; mkdir d; touch d/e")
        let result = try upload(during: "cd in; rm -r b d; echo longer > new; mv new c")
        try TreeUnpacker.unpack(result.tree.digest, from: store, into: scratch["out"])
        #expect(try scratch.summary("out") == "a=1 c=longer")
        #expect(result.vanished.map(\.description) == ["b", "d"] && result.vanishedCount == 2)
    }

    @Test(arguments: [false, true])
    func `downloads' backups and temporary files are never sent`(usesIgnoreRules: Bool) throws {
        let temporary = FileName.temporary().text.dropLast().map { UInt8(truncatingIfNeeded: $0) }
        try scratch.shell(
            """
            cd in; mkdir -p {.,d}/.magpie/replaced replaced; echo '!*' > .magpieignore
            touch {.,d}/{.magpie/replaced/f,\(String(decoding: temporary, as: UTF8.self))}
            touch d/.magpie/mine .magpie-notes.tmp
            """)
        let source = PackSource(path: scratch["in"], usesIgnoreRules: usesIgnoreRules)
        #expect(
            try store.paths(TreePacker.pack([source], into: store))
                == ".magpie-notes.tmp .magpieignore d d/.magpie d/.magpie/mine replaced")
    }

    @Test func `links are reported if their targets exist locally but are not sent`() throws {
        try scratch.shell(
            """
            touch out/f; cd in; mkdir d skipped; touch d/f; echo skipped > .magpieignore
            ln -s ../out outer; ln -s "$PWD/d" absolute; ln -s ../skipped d/ignored
            ln -s d/../d/f inner; ln -s outer/f chained; ln -s ../absent broken
            """)
        var options = PackOptions()
        options.auditsLinks = true
        let source = PackSource(path: scratch["in"], usesIgnoreRules: true)
        let links = try TreePacker.pack([source], into: store, options: options).looseLinks
        #expect(links.map(\.path.description) == ["absolute", "d/ignored", "outer"])
    }
}
