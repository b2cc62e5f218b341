import StateLiterals
import ArgumentParser
import ControlAPI
import Model
import TestSupport
import Testing

@testable import APIClient
@testable import Client
@testable import ClientFixtures
@testable import Submission
@testable import Workspace

/// Selecting and showing tasks by submitter, and `client usage`.
@Suite(.sharesCore, .timeLimit(.minutes(30))) struct SubmitterTests {
    @Test(arguments: [(["--mine"], "ann"), (["--submitter", "b&c"], "b%26c")])
    func `the node filters by submitter`(words: [String], sent: String) async throws {
        try await FakeNode.run { request, _ in
            guard request.path == APIPaths.access else { return .list([], omittedCount: 0) }
            return .whole(200, try FakeNode.text(AccessView(role: .admin, name: "ann")))
        } _: { node, connection in
            _ = try await TaskSelector.parse(words).forEachTask(in: [], connection) { _ in }
            #expect(node.requests.last?.path == "\(APIPaths.tasks)?submitter=\(sent)")
        }
    }

    @Test(arguments: [
        ["cancel", "--mine", "3f9a"], ["list", "--mine", "--submitter", "a"],
        ["cancel", "--submitter", ""], ["events", "--mine", "3f9a"], ["stats", "--mine", "3f9a"],
    ])
    func `a selection that could mean two things is refused`(words: [String]) {
        #expect(throws: (any Error).self) { try ClientCommand.parseAsRoot(words) }
    }

    @Test func `status and events show who submitted a task`() {
        var task = TaskView(id: "i", state: "queued", command: ["a"], submitted: "t")
        (task.submitter, task.priority, task.schedule) = ("ann", -5, "s")
        let page = StatusPage(task: task, now: WallTime(milliseconds: 0))
        let queue: Set = ["Priority:   -5", "Schedule:   s"]
        #expect(queue.union(["Submitter:  ann"]).isSubset(of: page.lines))
        #expect(queue.isSubset(of: page.linesForPipe) && page.linesForPipe[1].hasSuffix("  ann"))
        #expect(TaskEvent.history(of: task)[0].line.hasSuffix("submitted  submitter=ann"))
    }

    @Test(arguments: [
        ("ann", "ann"), ("a,b", #""a,b""#), (#"a"b"#, #""a""b""#), ("a\r\nb", #"a\r\nb"#),
        ("=1+1", "'=1+1"), (" @a", "' @a"), ("-2", "'-2"), ("+\u{301}a", "'+\u{301}a"),
        ("a;=b", #""a;=b""#),
    ])
    func `a CSV cell is one field, and never a formula`(cell: String, field: String) {
        #expect(CSV.record([cell, "1"]) == "\(field),1\r\n")
    }

    @Test func `usage is shown with totals and caveats`() {
        var (ann, nobody) = (SubmitterUsage(submitter: "ann"), SubmitterUsage(submitter: nil))
        (ann.coreHours, ann.cpuHours, ann.memoryGiBHours, ann.gpuHours) = (12.5, 3, 40, 1)
        (ann.reservedCoreHours, ann.reservedMemoryGiBHours) = (11, 39)
        (ann.tasks, ann.missingAttempts) = (["complete": 1_000_000, "lost": 0], 2)
        (nobody.coreHours, nobody.tasks) = (0.001, ["queued": 1])
        let table = UsageTable(
            report: UsageReport(since: nil, until: "", oldestTask: nil, submitters: [ann, nobody]))
        #expect(
            table.lines(isWide: false) == [
                "SUBMITTER  CORE-HOURS  CPU-HOURS  GIB-HOURS  GPU-HOURS  QUEUED  COMPLETE",
                "ann        12.50       3.00       40.00      1.00       0       1000000",
                "-          <0.01       0          0          0          1       0",
                "(total)    12.50       3.00       40.00      1.00       1       1000000",
            ])
        #expect(
            table.csv.hasPrefix(
                "submitter,core_hours,reserved_core_hours,cpu_hours,memory_gib_hours,"
                    + "reserved_memory_gib_hours,gpu_hours,queued,claimed,running,complete,failed,"
                    + "canceled,lost,estimated_attempts,missing_attempts\r\n"
                    + "ann,12.500000,11.000000,3.000000,40.000000,39.000000,1.000000,"
                    + "0,0,0,1000000,0,0,0,0,2\r\n,0.001000,"))
        #expect(table.caveats == ["2 earlier attempts are no longer kept, and are not counted"])
    }
}
