import Model
import Testing

@testable import Administration
@testable import Cluster
@testable import ClusterHarness
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// An attempt's end time is when its program exited, not when its node noticed.
@Suite struct EndTimeTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 31))

    private func start(
        _ onPartition: PartitionPolicy, in rig: inout NodeRig
    ) throws -> (id: ContainerID, started: WallTime) {
        var spec = TaskSpec(command: ["true"])
        spec.onPartition = onPartition
        let made = rig.submit(spec, id: EndTimeTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        return (id, try #require(rig.node.task(EndTimeTests.task)?.started))
    }

    struct Found: Sendable, CustomTestStringConvertible {
        /// The exit time that the adopted container has recorded, relative to the program's start.
        var noted: Duration?
        /// The end time that the task's status shows, relative to the program's start.
        var shown: Duration
        var testDescription: String { "\(noted, default: "unknown")" }
    }

    /// The daemon was down from 2 s until 10 s after the program's start.
    @Test(arguments: [
        Found(noted: .seconds(3), shown: .seconds(3)),
        Found(noted: nil, shown: .seconds(10)),
        // The wall clock was changed, so the recorded exit times are impossible.
        Found(noted: .seconds(-3), shown: .zero),
        Found(noted: .seconds(1_000), shown: .seconds(10)),
    ])
    func `a program that exited while its daemon was down keeps its exit time`(row: Found) throws {
        var rig = try NodeRig()
        let (id, started) = try start(.wait, in: &rig)
        rig.run(for: .seconds(2))
        rig.sleep(for: .seconds(8))
        var found = rig.found(id, .exited(ExitStatus(code: 0)))
        found.ended = row.noted.map { started + $0 }
        try rig.restart(finding: [found])
        let ended = try #require(rig.node.task(EndTimeTests.task)?.attempts.first?.ended)
        #expect(ended == started + row.shown)
    }

    /// Scenario: the node wakes long after its lease ended and the guard killed all its containers.
    @Test(arguments: [nil, .seconds(1)] as [Duration?])
    func `a frozen node's attempt ends with the lease at the latest`(noted: Duration?) throws {
        var rig = try NodeRig()
        let (id, started) = try start(.rerun, in: &rig)
        let begin = rig.now
        let lease = try #require(rig.guardDeadline)
        rig.sleep(for: .seconds(20))
        if let noted { rig.step(.container(id, .stopped(at: started + noted))) }
        rig.step(.container(id, .vanished("its guard died")))
        let ended = try #require(rig.node.task(EndTimeTests.task)?.attempts.first?.ended)
        // Both times are truncated to whole milliseconds.
        #expect(abs((ended - started - (noted ?? lease - begin)).seconds) < 0.002)
    }

    /// Scenario: the task is canceled, and the clock is set back by a minute before the program
    /// exits.
    @Test func `setting the clock back does not turn a cancel into a success`() throws {
        var rig = try NodeRig()
        let (id, started) = try start(.wait, in: &rig)
        rig.run(for: .seconds(5))
        _ = rig.ask(.cancel(EndTimeTests.task))
        rig.run(for: .seconds(1))
        let ended = started + .seconds(6 - 60)
        rig.step(.wallClock(ended))
        rig.step(.container(id, .stopped(at: ended)))
        rig.step(.container(id, .exited(ExitStatus(code: 0))))
        rig.run(for: .seconds(1))
        #expect(rig.node.task(EndTimeTests.task)?.state == .canceled)
    }

    /// The moment when the node misses the container is no valid end time: the task's next attempt
    /// may have run on another node before then.
    @Test func `an attempt whose container has vanished has no end time`() throws {
        var rig = try NodeRig()
        _ = try start(.wait, in: &rig)
        rig.sleep(for: .seconds(60))
        try rig.restart(finding: [])
        rig.run(for: .seconds(1))
        let attempt = try #require(rig.node.task(EndTimeTests.task)?.attempts.first)
        #expect(attempt.phase == .lost && attempt.ended == nil)
    }
}
