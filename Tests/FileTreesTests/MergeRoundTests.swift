import TestSupport
import Testing

@testable import FileTrees

/// Repeated downloads from one running task are consistent, and lose none of the user's edits.
@Suite(.needsCore, .timeLimit(.minutes(30))) struct MergeRoundTests {
    private let trip: RoundTrip
    private let history: ChangeJournal

    init() throws {
        trip = try RoundTrip()
        history = trip.newJournal()
        try trip.local("echo 0 > f")
        try trip.send()
    }

    private func save(_ script: String) throws {
        try trip.task(script)
        try trip.fetch(after: history)
    }

    @Test func `a locally edited file gets one conflict copy, however often it is saved`() throws {
        try save("echo 1 > f")
        try trip.local("echo mine > f")
        for number in 2...5 { try save("echo \(number) > f") }
        try trip.fetch(after: history, isWhole: true)
        #expect(try [trip.files, trip.kept] == ["f=mine f.task=5", ""])
    }

    @Test(arguments: [false, true])
    func `editing a downloaded file is no conflict`(isWhole: Bool) throws {
        try save("echo 1 > f; echo 1 > g")
        try trip.local("echo mine > f")
        try trip.task("echo 2 > g")
        try trip.fetch(after: history, isWhole: isWhole)
        #expect(try [trip.files, trip.kept] == ["f=mine g=2", ""])
    }

    @Test func `an unchanged file is not written again`() throws {
        try save("mkdir d; seq 200000 > d/large")
        let describe = "stat -c '%i %z' d d/large"
        let before = try trip.local(describe)
        try save("echo 1 > f")
        #expect(try trip.local(describe) == before)
    }

    @Test(arguments: ["mv f.task f", "cat f.task > f; rm f.task"])
    func `taking the task's version resolves the conflict`(settling: String) throws {
        try trip.local("echo mine > f")
        try save("echo 1 > f")
        try trip.local(settling)
        try save("echo 2 > f")
        #expect(try [trip.files, trip.kept] == ["f=2", ""])
    }

    @Test func `a conflict copy that was edited too is kept`() throws {
        try trip.local("echo mine > f")
        try save("echo 1 > f")
        try trip.local("echo x > f.task")
        for number in 2...3 { try save("echo \(number) > f") }
        #expect(try trip.files == "f=mine f.task=x f.task.2=3")
    }

    @Test func `a folder whose name is taken gets one conflict copy`() throws {
        try trip.local("echo mine > d")
        for number in 1...3 { try save("mkdir -p d; echo \(number) > d/g") }
        #expect(try trip.files == "d=mine d.task/ d.task/g=3 f=0")
    }

    @Test func `a file that the task removes moves aside, unless it was edited`() throws {
        try trip.local("mkdir own")
        try save("mkdir own d e; echo 1 | tee own/a d/b e/c draft edited")
        try trip.local("echo mine | tee e/mine edited")
        try save("rm -r own d e edited; mv draft final")
        #expect(try trip.files == "e/ e/mine=mine edited=mine f=0 final=1 own/")
        #expect(try trip.kept == "d/b=1 draft=1 e/c=1 own/a=1")
        #expect(trip.notes.contains("withdrawn draft"))
    }
}
