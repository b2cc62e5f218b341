import Glibc
import Model
import TestSupport
import Testing

@testable import FileTrees

@Suite(.needsCore, .timeLimit(.minutes(30))) struct MergeTests {
    private let scratch: Scratch
    private let store = TestStore()

    init() throws {
        scratch = try Scratch()
        try scratch.shell("mkdir task here outside")
    }

    @discardableResult
    private func merge(
        into destination: String = "here", _ adjust: (inout MergeOptions) throws -> Void = { _ in }
    ) throws -> MergeResult {
        var options = MergeOptions()
        try adjust(&options)
        let root = try store.pack(scratch["task"]).tree.digest
        return try TreeUnpacker.merge(
            root, from: store.blobs, into: scratch[destination], options: options)
    }

    @Test(arguments: [
        ("echo T > f", "echo old > f", "", false, "f=T"),
        ("echo T > f", "echo old > f", "echo me > f; touch -d @1 f", false, "f=me f.task=T"),
        ("echo T > f", "", "echo me > f", true, "f=T"),
        ("echo T > f", "", "echo T > f", false, "f=T"),
        ("echo T > f", "", "echo M > f; echo X > f.task", false, "f=M f.task=X f.task.2=T"),
        ("echo T > f", "", "echo M > f; echo T > f.task", false, "f=M f.task=T"),
        ("ln -s T f", "ln -s old f", "", false, "f->T"),
        ("ln -s T f", "", "ln -s me f", false, "f->me f.task->T"),
        ("echo T > f", "mkdir f; echo me > f/g", "", true, "f/ f.task=T f/g=me"),
        ("echo T > f", "ln -s ../absent/f f", "", true, "f->../absent/f f.task=T"),
        (
            "mkdir d; echo T > d/f", "ln -s ../absent d", "", true,
            "d->../absent d.task/ d.task/f=T"
        ),
        ("mkdir d; echo T > d/f", "mkdir d; echo me > d/g", "", false, "d/ d/f=T d/g=me"),
    ])
    func `a merge loses nothing local`(
        task: String, before: String, meanwhile: String, force: Bool, expected: String
    ) throws {
        try scratch.shell("cd task; \(task); cd ../here; \(before)")
        let since = scratch.settle()
        try scratch.shell("cd here; \(meanwhile)")
        var conflicts: [MergeConflict] = []
        try merge {
            ($0.provenance.lineage.submittedNanoseconds, $0.policy.force) = (since, force)
            $0.observer.conflict = { conflicts.append($0) }
        }
        #expect(
            try [scratch.visibleSummary("here"), scratch.summary("outside")] == [expected, ""])
        #expect(conflicts.count == (expected.contains(".task") ? 1 : 0))
        #expect(
            conflicts.allSatisfy { access($0.savedAs, F_OK) == 0 || expected.contains("task->") })
    }

    @Test(arguments: [
        ("d/f", "here", false, "f=1"), ("d/f", "here/g", false, "g=1"),
        ("d/f", "here/g/", false, "g/ g/f=1"), ("d", "here", false, "d/ d/f=1"),
        ("d", "here/e", false, "e/ e/f=1"), ("d", "here", true, "f=1"),
        ("d", "here/e", true, "e/ e/f=1"), (".", "here", false, "d/ d/f=1 dd=2"),
        ("absent", "here/e/", false, "notFound"),
    ])
    func `a part of a tree is named as cp would`(
        subpath: String, destination: String, takesContent: Bool, expected: String
    ) throws {
        try scratch.shell("cd task; mkdir d .git; echo 1 > d/f; echo 2 > dd; echo 3 > .git/config")
        let code = failure {
            try merge(into: destination) {
                ($0.scope.subpath, $0.scope.takesContent) = (try TreePath(subpath), takesContent)
                $0.scope.isExcluded = { $0.description == ".git" }
            }
        }
        #expect(try (code.map { "\($0)" } ?? "") + scratch.summary("here") == expected)
    }

    @Test func `an existing folder keeps its mode, even a read-only one`() throws {
        try scratch.shell("mkdir -m 777 task/d; touch task/d/f; mkdir -m 510 here/d")
        try merge()
        #expect(try scratch.shell("stat -c %a here/d; ls here/d") == "510\nf\n")
    }

    @Test
    func `an edit during the download is kept, and an interruption leaves only a hidden part`()
        throws
    {
        try scratch.shell("head -c 9000000 /dev/zero > task/f; echo old > here/f")
        let since = scratch.settle()
        var written: UInt64 = 0
        let code = failure {
            try merge {
                $0.policy.force = true
                $0.observer.progress = { written = $0.sizeBytes }
                $0.observer.isCanceled = { written > 0 }
            }
        }
        let left = try scratch.summary("here")
        #expect(code == .canceled && left.wholeMatch(of: /\.magpie-\w+\.tmp= f=old/) != nil)
        let result = try merge {
            $0.provenance.lineage.submittedNanoseconds = since
            $0.observer.progress = {
                if $0.sizeBytes == 9_000_000 { _ = try? scratch.shell("echo me > here/f") }
            }
        }
        #expect(try result.conflictCount == 1 && scratch.shell("cat here/f") == "me\n")
        #expect(try scratch.shell("ls -A here") == "f\nf.task\n")
    }

    @Test(.needsRoot)
    func `a full disk leaves no partial file`() throws {
        try scratch.shell(
            "head -c 2000000 /dev/urandom > task/f; mount -t tmpfs -o size=1m none here")
        defer { _ = try? scratch.shell("umount here") }
        let root = try store.pack(scratch["task"]).tree.digest
        let fresh = failure { try TreeUnpacker.unpack(root, from: store, into: scratch["here"]) }
        #expect(try fresh == .noSpace && scratch.summary("here") == "")
        try scratch.shell("echo old > here/f")
        let merged = failure { try merge { $0.policy.force = true } }
        #expect(try merged == .noSpace && scratch.summary("here") == "f=old")
    }
}
