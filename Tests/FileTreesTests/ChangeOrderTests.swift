import TestSupport
import Testing

@testable import FileTrees

/// The newest entry is the newest by ctime too, in a task and at home.
@Suite(.needsCore) struct ChangeOrderTests {
    private let trip: RoundTrip
    private let save = """
        mkdir -p d/{step-9,step-10} many; touch many/{1..3000}; cd d; n=0
        for f in ck8 z ck9 step-9 ck10 step-10 a; do [ -d $f ] || echo $f >$f; touch -d @$((++n)) $f; done
        """

    init() throws { trip = try RoundTrip() }

    /// The names with the latest ctime, for each of three patterns.
    private func newest(in folder: String) throws -> String {
        try trip.scratch.shell(
            """
            cd \(folder)/d
            for glob in 'ck*' 'step*' '*'; do stat -c '%.6Z %n' $glob | sort | tail -n 1 | cut -d' ' -f2; done | xargs
            """)
    }

    @Test func `inputs have that order, and do not count as changed for it`() throws {
        try trip.local(save)
        try trip.send()
        #expect(try newest(in: "node/work") == "ck10 step-10 a\n")
        try trip.local("rm -r d many")
        try trip.fetch()
        #expect(try trip.files == "")
    }

    @Test func `results have that order, and do not count as edits for it`() throws {
        try trip.run(save)
        #expect(try newest(in: "here") == "ck10 step-10 a\n")
        try trip.task("echo new | tee d/ck10 >d/a")
        try trip.fetch()
        #expect(try trip.notes.isEmpty && trip.local("cat d/ck10 d/a") == "new\nnew\n")
    }
}
