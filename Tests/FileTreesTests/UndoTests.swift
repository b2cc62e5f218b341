import Glibc
import Model
import TestSupport
import Testing

@testable import FileTrees

/// The journal of downloads, the versions that it keeps, and taking a download back.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct UndoTests {
    private let trip: RoundTrip

    init() throws { trip = try RoundTrip() }

    @Test(arguments: [
        "echo new > f", "chmod +x f", "touch -d @5 f", "ln -sfn g link",
        "rm f; mkdir f; echo 1 > f/g",
        "rm link; echo 1 > link", "mkdir -p a/b; echo 1 > a/b/c", "seq 400000 > large",
        "echo 1 > $'\\xff\\n'",
    ])
    func `undo restores content, kinds, modes and times`(script: String) throws {
        try trip.local("echo old > f; chmod 640 f; ln -s f link; seq 300000 > large")
        let before = try trip.scratch.inventory("here")
        try trip.run(script)
        #expect(
            try trip.scratch.inventory("here") != before
                && !Files.exists(trip.scratch["here/.magpie"]))
        trip.undo()
        try trip.local("rm -rf .magpie")
        #expect(try trip.scratch.inventory("here") == before)
        #expect(trip.journals.files().isEmpty && trip.journals.stores.own.units.isEmpty)
    }

    @Test func `a file that was extended is kept as a length and a checksum`() throws {
        try trip.run("printf 1 > log")
        try trip.task("printf 2 >> log")
        try trip.fetch()
        #expect(trip.journals.stores.own.units.isEmpty)
        #expect(try trip.undo() == ["restored log"] && trip.files == "log=1")
        #expect(try trip.undo() == ["removed log"] && trip.files == "")
    }

    @Test func `a file that was edited since stays, and its old version is backed up`() throws {
        try trip.local("echo old | tee edited deleted")
        try trip.run("echo new | tee edited deleted")
        try trip.local("echo mine > edited; rm deleted")
        #expect(trip.undo() == ["restored deleted", "changed edited"])
        #expect(try [trip.files, trip.kept] == ["deleted=old edited=mine", "edited=old"])
    }

    @Test func `a download that was taken back can come again`() throws {
        try trip.local("echo old > f")
        try trip.run("echo new > f")
        for _ in 1...3 {
            trip.undo()
            try trip.fetch()
            #expect(try trip.files == "f=new" && trip.notes.isEmpty)
        }
    }

    @Test(arguments: ["echo rows >> db-wal", "echo rows >> db; rm db-wal"])
    func `a database returns with its journal, or not at all`(use: String) throws {
        try trip.local("echo old | tee db db-wal")
        try trip.run("echo new | tee db db-wal")
        trip.scratch.settle()
        try trip.local(use)
        #expect(trip.undo() == ["changed db", "changed db-wal"])
        #expect(try trip.kept == "db-wal=old db=old")
    }

    @Test(arguments: ["db-wal", "db.bai"])
    func `an old companion does not return beside a newer main file`(name: String) throws {
        try trip.local("echo old | tee db \(name)")
        try trip.run("echo new > \(name)")
        trip.scratch.settle()
        try trip.local("echo mine > db; rm \(name)")
        #expect(try trip.undo() == ["changed \(name)"] && trip.files == "db=mine")
    }

    @Test func `undo follows no link that has appeared since`() throws {
        try trip.local("mkdir d; echo old > d/f")
        try trip.run("echo new > d/f")
        try trip.local("mv d/f ../outside; rmdir d; ln -s ../outside d")
        #expect(try trip.undo() == ["changed d/f"] && trip.scratch.summary("outside") == "f=new")
    }

    @Test func `a torn record costs only itself`() throws {
        try trip.local("echo old | tee a b")
        try trip.run("echo new | tee a b")
        try trip.scratch.shell("truncate -s -3 journal/downloads/*")
        #expect(trip.undo() == ["restored a"])
    }

    @Test func `without a journal, an old version becomes a backup, or else stays`() throws {
        try trip.local("echo old > f; touch ../journal")
        try trip.run("echo new > f")
        #expect(try [trip.files, trip.kept] == ["f=new", "f=old"] && trip.notes == ["replaced f"])
        try trip.local("rm -r .magpie; touch .magpie")
        try trip.run("echo newer > f")
        #expect(try trip.files == "f=new f.task=newer" && trip.notes == ["beside f.task"])
    }

    @Test func `only a small backup has a second name`() throws {
        try trip.local("echo old > small; seq 300000 > large; chmod a-w small large")
        try trip.run("rm -f small large; echo new | tee small large")
        #expect(try trip.local("stat -c %h .magpie/replaced/*/{small,large}") == "2\n1\n")
    }

    @Test func `a line names the store each time that it doubles`() throws {
        var notes: [String] = []
        for turn in 0...14 {
            // Blocks count, but the zeros need not travel.
            try trip.local("rm -f model; fallocate -l 10M model")
            try trip.run("echo \(turn) > model")
            notes += trip.notes
        }
        #expect(notes == ["grown to 70", "grown to 130"])
    }

    @Test func `undo spares a file that is open for writing`() throws {
        try trip.local("echo old | tee log other")
        try trip.run("echo new | tee log other")
        var log = Descriptor(path: trip.scratch["here/log"], O_WRONLY | O_APPEND)
        #expect(trip.undo() == ["open log", "restored other"] && log?.status != nil)
        #expect(try trip.files == "log=new other=old")
        log = nil
        #expect(try trip.undo() == ["restored log"] && trip.files == "log=old other=old")
    }

    @Test(arguments: ["ck9 ck10", "ck9"])
    func `undo keeps the order by ctime`(replaced: String) throws {
        try trip.local("echo old > ck9")
        trip.scratch.settle()
        try trip.local("echo old > ck10")
        try trip.run("echo new | tee \(replaced)")
        trip.scratch.settle()
        trip.undo()
        #expect(
            try trip.local("stat -c '%.9Z %n' ck* | sort -sn -k1,1 | cut -d' ' -f2")
                == "ck9\nck10\n")
        try trip.fetch()
        #expect(trip.notes.isEmpty)
    }

    @Test func `the journal of a long run stays short`() throws {
        _ = trip.journals.lock("/") { _ in }
        let file = trip.journals.newFile(of: "task")
        var log = JournalLog(file, JournalHeader())
        var entry = JournalEntry(
            path: try TreePath("log"), after: Files.status("/").map { FileStatus($0) })
        for size in 0..<UInt64(JournalLog.staleCountMax + 10) {
            entry.after?.sizeBytes = size
            log.add(entry)
        }
        #expect(file.entries == [entry.path: entry] && file.status?.sizeBytes ?? .max < 1_000)
    }

    @Test func `a destination is locked against other downloads, and no other destination is`()
        throws
    {
        try trip.newJournal().locked {
            #expect(throws: CancellationError.self) {
                try trip.newJournal().locked { _ in
                    throw CancellationError()
                } _: {
                }
            }
            try ChangeJournal(in: trip.journals).locked { _ in
                throw CancellationError()
            } _: {
            }
        }
    }

    @Test(arguments: [
        (6, "restored large restored small"), (8, "expired large restored small"), (91, ""),
    ])
    func `versions last a week, and small ones 90 days`(days: Int, outcome: String) throws {
        try trip.local("echo old > small; seq 300000 > large")
        try trip.run("echo new | tee small large")
        try trip.scratch.shell("touch -d '\(days) days ago' journal/downloads/*")
        StoreSurvey(trip.journals).expire()
        #expect(
            trip.undo().joined(separator: " ") == outcome && trip.journals.stores.own.units.isEmpty)
    }

    /// Each row has the versions' sizes from the latest download on, the free space, and what goes, in GiB.
    @Test(
        arguments: [
            ([1, 4, 5], 900, []), ([2, 4, 5], 900, [5]), ([6, 1, 4], 900, [4]),
            ([12, 1], 900, [1]), ([1, 1, 3], 25, [3]), ([4, 1], 25, [1]), ([30], 10, []),
        ] as [([UInt64], UInt64, [UInt64])])
    func `the largest versions go first, but never the latest download's`(
        sizes: [UInt64], free: UInt64, gone: [UInt64]
    ) {
        let units = sizes.enumerated().map {
            VersionStore.Unit(name: "\($0).1", sizeBytes: $1 << 30)
        }
        let ages = Dictionary(
            uniqueKeysWithValues: sizes.indices.map { ("\($0)", Duration.seconds($0)) })
        #expect(
            VersionStore.surplus(of: units, ages: ages, freeBytes: free << 30).map {
                $0.sizeBytes >> 30
            } == gone)
    }

    /// No hard link leads out of a bind mount.
    @Test(.needsRoot) func `without hard links, a download copies, and backs up what is too large`()
        throws
    {
        let size = KeptVersions.copiedSizeBytesMax + 1
        try trip.local("mkdir d; mount --bind d d; echo d > .gitignore")
        defer { _ = try? trip.local("umount d") }
        try trip.run("mkdir -p d; echo old > d/small; truncate -s \(size) d/large")
        try trip.run("mkdir -p d; echo new | tee d/small d/large")
        #expect(trip.notes == ["replaced d/large", "new store .magpie/undo"])
        #expect(trip.undo() == ["restored d/large", "restored d/small"])
        #expect(try trip.local("stat -c %s d/large; cat d/small") == "\(size)\nold\n")
    }
}
