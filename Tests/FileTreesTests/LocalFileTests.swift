import Glibc
import Model
import TestSupport
import Testing

@testable import FileTrees

/// What a download does to the files that are on the user's machine.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct LocalFileTests {
    private let trip: RoundTrip

    init() throws {
        trip = try RoundTrip()
        try trip.local("echo 'x*' > .gitignore")
    }

    @Test func `only content that exists nowhere else is kept when it is replaced`() throws {
        try trip.local("mkdir x; echo mine | tee sent x/own x/same; ln -s mine x/link")
        let script =
            "mkdir -p x; echo $N | tee sent x/own x/new; echo mine > x/same; ln -s . x/link"
        try trip.run("N=1; " + script)
        #expect(try trip.files == "sent=1 x/ x/link->. x/new=1 x/own=1 x/same=mine")
        #expect(trip.notes == ["replaced x/link", "replaced x/own"])
        try trip.run("N=2; " + script)
        #expect(trip.notes.isEmpty)
        try trip.local("echo edit > x/new")
        try trip.run("N=3; " + script)
        #expect(trip.notes == ["replaced x/new"])
        #expect(try trip.kept == "x/link->mine x/new=edit x/own=mine")
    }

    @Test func `a file that only an earlier run sent is kept`() throws {
        try trip.local("echo mine > data")
        try trip.run("true")
        try trip.local("echo data > .gitignore")
        try trip.run("echo T > data")
        #expect(try trip.kept == "data=mine")
    }

    @Test func `force keeps the old version too`() throws {
        try trip.send()
        try trip.task("echo T > f")
        try trip.local("echo edit > f")
        try trip.fetch { $0.policy.force = true }
        #expect(try [trip.files, trip.kept] == ["f=T", "f=edit"])
    }

    @Test func `a file is not replaced if its old version cannot be kept`() throws {
        try trip.local("echo mine > x; ln -s ../outside .magpie")
        #expect(throws: FileTreeError.self) { try trip.run("echo T > x") }
        #expect(try [trip.files, trip.scratch.summary("outside")] == ["x=mine", ""])
    }

    @Test(.needsRoot)
    func `an old version on another file system is copied`() throws {
        try trip.local("mkdir x; mount -t tmpfs none x; echo mine > x/f; ln -s mine x/l")
        defer { _ = try? trip.local("umount x") }
        try trip.run("mkdir -p x; echo T > x/f; ln -s f x/l")
        #expect(try [trip.files, trip.kept] == ["x/ x/f=T x/l->f", "x/f=mine x/l->mine"])
    }

    @Test func `a repeated download replaces the last, but another task's does not`() throws {
        try trip.send()
        for step in 1...3 {
            try trip.task("echo \(step) | tee a b")
            try trip.fetch()
            if step == 1 { try trip.local("echo edit > b") }
        }
        #expect(try trip.files == "a=3 b=edit b.task=3")
        try trip.task("echo other > a; rm b")
        try trip.fetch { $0.provenance.lineage.author = "a task that ran at the same time" }
        #expect(try [trip.files, trip.kept] == ["a=3 a.task=other b=edit b.task=3", ""])
    }

    @Test(arguments: [
        ("x", "pyvenv.cfg", "virtualEnvironment"), ("x", "conda-meta/history", "condaEnvironment"),
        ("x/deep", "CMakeCache.txt", "build"), ("x", "CACHEDIR.TAG", "cache"),
        ("x/__pycache__", "m.pyc", "cache"), ("x/.git", "HEAD", "repository"),
    ])
    func `a machine-specific folder is untouched, unless it is named or was downloaded`(
        folder: String, marker: String, kind: String
    ) throws {
        func fill(_ text: String) -> String {
            "mkdir -p $(dirname \(folder)/\(marker)); echo \(text) > \(folder)/\(marker)"
        }
        try trip.local(fill("mine"))
        let before = try trip.scratch.inventory("here/\(folder)")
        try trip.run(fill("T") + "; touch \(folder)/new")
        #expect(try trip.scratch.inventory("here/\(folder)") == before)
        #expect(trip.notes == ["\(kind) \(folder)"])

        try trip.fetch { $0.scope.namedPaths = [try TreePath(folder)] }
        #expect(try trip.kept == "\(folder)/\(marker)=mine")
        try trip.run(fill("later"))
        #expect(try trip.notes.isEmpty && trip.local("cat \(folder)/\(marker)") == "later\n")
    }

    @Test func `a build folder that was sent comes back`() throws {
        try trip.local("mkdir b; echo 1 > b/CMakeCache.txt")
        try trip.run("echo 2 > b/CMakeCache.txt")
        #expect(try trip.notes.isEmpty && trip.files == "b/ b/CMakeCache.txt=2")
    }

    @Test func `links are followed if the user named them, or if they stay inside`() throws {
        try trip.local(
            """
            ln -s ../outside x; ln -s $PWD/../outside/g xg; echo mine > x/g
            mkdir d; ln -s $PWD/d xd; ln -s . x/same
            """)
        trip.namedLinks = ["x", "xg"]
        try trip.run("mkdir -p x/same xd; echo 1 > x/a; echo 2 > x/same/b; echo 3 | tee xg xd/c")
        #expect(try trip.scratch.summary("outside") == "a=1 b=2 g=3 same->.")
        #expect(try trip.kept == "xg=mine" && trip.local("cat d/c") == "3\n")
        #expect(try trip.local("find . -type l | wc -l") == "3\n")
    }

    @Test(arguments: [
        ("ln -s ../outside x", "x", "x.task/f"), ("ln -s $PWD/../outside x", "x", "x.task/f"),
        ("mkdir -p d/e; ln -s ../../../outside d/e/x", "d/e/x", "d/e/x.task/f"),
        ("ln -s ../outside xa; ln -s xa x", "x", "x.task/f"),
        ("ln -s .. x", "x/outside", "x.task/outside/f"),
        ("mkdir d; ln -s ../../outside d/xa; ln -s d x", "x/xa", "d/xa.task/f"),
        ("mkdir x; ln -s ../../outside/f x/f", "x", "x/f.task"),
        ("mkdir x; ln -s ../../outside/new x/f", "x", "x/f.task"),
        ("mkdir ../big; ln -s ../outside ../big/in; ln -s ../big xn", "xn/in", "xn/in.task/f"),
    ])
    func `no other link leads a download out of its folder`(
        links: String, folder: String, saved: String
    ) throws {
        try trip.local("echo mine > ../outside/f; \(links)")
        trip.namedLinks = ["xn"]
        let before = try trip.scratch.inventory("outside")
        try trip.send()
        try trip.task("mkdir -p \(folder); seq 300000 > \(folder)/f")
        for force in [false, true] {
            try trip.fetch { $0.policy.force = force }
            #expect(try trip.scratch.inventory("outside") == before)
            #expect(try trip.local("tail -n 1 \(saved)") == "300000\n")
            #expect(trip.notes.map { $0.prefix(6) } == ["unfoll", "beside"])
        }
    }

    @Test func `a link does not lead a download into the repository`() throws {
        try trip.send()
        try trip.local("mkdir -p .git/hooks; ln -s .git/hooks x; ln -s .git/config xc")
        try trip.task("mkdir x; echo T | tee x/pre-commit xc")
        try trip.fetch()
        #expect(try trip.scratch.summary("here/.git") == "hooks/")
    }

    @Test(arguments: ["../outside", "$PWD/../outside", "../absent"])
    func `an outward link that the task replaced is kept, and not followed even if named`(
        target: String
    ) throws {
        try trip.local("echo mine > ../outside/f; ln -s \(target) out")
        trip.namedLinks = ["out"]
        try trip.run("rm out; mkdir out; echo T > out/f")
        #expect(try [trip.files, trip.scratch.summary("outside")] == ["out/ out/f=T", "f=mine"])
        #expect(try trip.notes == ["replaced out"] && trip.kept.hasPrefix("out->"))
    }

    @Test func `a link that the task had and replaced is not followed`() throws {
        try trip.local("mkdir d; echo 0 > d/f; ln -s d last; ln -s d/f g")
        try trip.run("rm last g; mkdir last; echo 1 > last/f; echo 2 > g")
        #expect(try trip.files == "d/ d/f=0 g=2 last/ last/f=1")
    }

    @Test(arguments: [
        "true", "rm ../ledger/*", "mv x y; cp -a y x; rm y", "mv x xx; ln -s xx x",
    ])
    func `a task's link is never followed`(meanwhile: String) throws {
        for script in ["mkdir x; echo T > x/f", "echo T > x"] {
            try trip.local("rm -rf x*")
            try trip.run("ln -s ../outside\(script.hasPrefix("mkdir") ? "" : "/f") x")
            try trip.local(meanwhile)
            try trip.run(script)
            #expect(try trip.scratch.summary("outside") == "")
            #expect(try trip.files.hasSuffix("=T") || trip.files.contains("=T "))
        }
    }

    @Test func `a link into the task's folder works locally, and a dangling link is reported`()
        throws
    {
        try trip.run("mkdir -p a/b; echo T > a/f; ln -s /work/a/f a/b/l; ln -s absent d")
        #expect(try trip.files == "a/ a/b/ a/b/l->../f a/f=T d->absent")
        #expect(trip.notes == ["dangling d"])
    }

    @Test(arguments: [
        ("echo > x; chmod 600 x", "echo T > x", "600"),
        ("echo > x; chmod 664 x", "echo T > x", "664"),
        ("echo > x; chmod 640 x", "echo T > x; chmod +x x", "750"),
        ("echo > x", "echo T > x; chmod 600 x", "600"), ("true", "echo T > x; chmod 666 x", "666"),
        ("echo > f; chmod 600 f", "echo T > f", "600"),
        ("echo > f; chmod 666 f", "echo T > f", "666"),
        ("echo > f", "chmod 400 f", "400"), ("chmod g+s .", "mkdir -m 700 x", "2700"),
    ])
    func `a file has the mode that the program would have left`(
        before: String, script: String, mode: String
    ) throws {
        try trip.local(before)
        try trip.run(script)
        #expect(try trip.local("stat -c %a [xf]") == mode + "\n")
    }

    @Test func `outputs built before a local edit stay older than the edit`() throws {
        try trip.local("echo 1 | tee source other run.log")
        try trip.send()
        try trip.local("echo 2 > run.log")
        try trip.task("touch -d '1 hour' ahead")
        try trip.fetch()
        #expect(trip.notes.isEmpty)
        try trip.local("sleep 0.02; echo 2 > source; [ source -nt ahead ]")
        try trip.task("sleep 0.02; touch object; sleep 0.07; touch program")
        try trip.fetch()
        try trip.local("[ source -nt program -a program -nt object -a object -nt other ]")
        #expect(trip.notes.contains("backdated"))
    }

    @Test func `sparse files stay sparse in both directions`() throws {
        let script =
            "truncate -s 40M $F; for at in 5 20000001; do printf x | dd of=$F bs=1 seek=$at conv=notrunc status=none; done"
        try trip.local("F=in; " + script)
        try trip.run("F=out; \(script); cmp in out; [ $(stat -c %b in) -lt 100 ]")
        try trip.local("cmp in out; [ $(stat -c %b out) -lt 100 ]")
    }

    @Test func `the ledger keeps its newest records, within its bound and after a torn write`()
        throws
    {
        func status(_ number: Int) -> FileStatus {
            FileStatus(
                kind: .file, mode: 0, sizeBytes: UInt64(number), modifiedNanoseconds: 0,
                changedNanoseconds: 0, inode: 1)
        }
        let (folder, count) = (trip.scratch["ledger"], DownloadLedger.shardSizeBytesMax / 16)
        let ledger = DownloadLedger(folder: folder)
        for number in 0..<count { ledger.add(status(number), author: 1) }
        ledger.save()
        #expect(DownloadLedger(folder: folder).author(of: status(0)) == 1)
        for number in count...count + 1 {
            ledger.add(status(number), author: 2)
            ledger.save()
            try trip.scratch.shell("for file in ledger/*; do printf abc >> $file; done")
        }
        let authors = [0, count - 1, count, count + 1].map(status)
            .map(DownloadLedger(folder: folder).author)
        #expect(authors == [nil, 1, 2, 2])
    }

    @Test(arguments: [
        ("best", "best steps steps/7 steps/7/m steps/7/up"),
        ("best/m", "best steps steps/7 steps/7/m"),
        ("abs", "abs best steps steps/7 steps/7/m"), ("data", "data input"),
        ("out", "best out out/in out/last steps steps/7 steps/7/m"), ("loop", "loop"),
        ("etc", "etc"),
    ])
    func `a selected link brings its target`(pattern: String, expected: String) throws {
        try trip.local("echo > input")
        try trip.send()
        try trip.task(
            """
            mkdir -p steps/{6,7} out; touch steps/7/m; ln -s .. steps/7/up; ln -s steps/7 best
            ln -s /work/best/m abs; ln -s input data; ln -s loop loop; ln -s /etc etc
            ln -s ../input out/in; ln -s ../best/m out/last
            """)
        let (folder, store) = (trip.scratch["node/work"], TestStore())
        let selection = try LinkTargets(
            in: folder, changes: .changed(baseline: trip.scratch["baseline"])
        )
        .adding(to: .matching(try DownloadGlobs([pattern])))
        #expect(try store.paths(store.pack(folder) { $0.selection = selection }) == expected)
    }
}
