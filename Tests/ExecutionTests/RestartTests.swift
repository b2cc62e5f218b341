import Model
import TestSupport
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

/// Restart policies on one node: which tasks run again, when, and what their status shows.
@Suite struct RestartTests {
    private static let task = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | 5))

    private func spec(_ restart: RestartPolicy, attemptsMax: UInt32? = nil) -> TaskSpec {
        var spec = TaskSpec(command: ["true"])
        spec.restart = restart
        spec.attemptsMax = attemptsMax
        return spec
    }

    /// Submits a task and ends each attempt with the next event in `ends`, until the task no longer
    /// restarts; returns the number of attempts.
    private func run(
        _ spec: TaskSpec, ending ends: [ContainerEvent], in rig: inout NodeRig
    ) throws -> Int {
        _ = rig.submit(spec, id: RestartTests.task)
        var count = 0
        for end in ends {
            rig.run(for: .seconds(61))
            guard let id = rig.creates(of: RestartTests.task).dropFirst(count).first else { break }
            count += 1
            rig.step(.container(id, .created))
            rig.step(.container(id, .started))
            rig.step(.container(id, end))
        }
        rig.run(for: .seconds(61))
        return rig.creates(of: RestartTests.task).count
    }

    private static let failure = ContainerEvent.exited(ExitStatus(code: 3))
    private static let success = ContainerEvent.exited(ExitStatus(code: 0))
    private static let loss = ContainerEvent.vanished("gone")

    @Test func `on-failure restarts up to its limit, and then the task fails`() throws {
        var rig = try NodeRig()
        let ends = Array(repeating: RestartTests.failure, count: 5)
        #expect(try run(spec(.onFailure(restartsMax: 2)), ending: ends, in: &rig) == 3)
        let status = try #require(rig.node.task(RestartTests.task))
        #expect(status.state == .failed)
        #expect(status.attempt == 3)
        #expect(status.exit?.code == 3)
        #expect(status.attempts.map(\.number) == [1, 2, 3])
        #expect(status.attempts.allSatisfy { $0.phase == .failed && $0.exit?.code == 3 })
        #expect(status.attempts.allSatisfy { $0.claimed != nil && $0.ended != nil })
    }

    @Test func `on-failure does not count losses among its restarts`() throws {
        var rig = try NodeRig()
        let ends = [
            RestartTests.loss, RestartTests.failure, RestartTests.loss, RestartTests.failure,
            RestartTests.failure,
        ]
        #expect(try run(spec(.onFailure(restartsMax: 1)), ending: ends, in: &rig) == 4)
        #expect(rig.node.task(RestartTests.task)?.state == .failed)
    }

    @Test func `always runs again after success, until it is canceled`() throws {
        var rig = try NodeRig()
        let ends = Array(repeating: RestartTests.success, count: 4)
        #expect(try run(spec(.always), ending: ends, in: &rig) == 5)
        _ = rig.ask(.cancel(RestartTests.task))
        let last = try #require(rig.creates(of: RestartTests.task).last)
        rig.step(.container(last, .failed(ContainerFailure(code: 125, message: "killed"))))
        rig.run(for: .seconds(2))
        #expect(rig.node.task(RestartTests.task)?.state == .canceled)
        rig.run(for: .seconds(120))
        #expect(rig.creates(of: RestartTests.task).count == 5)
    }

    @Test(arguments: [
        (RestartTests.success, TaskState.complete), (RestartTests.failure, .failed),
        (RestartTests.loss, .lost),
    ])
    func `a task ends at its attempt limit`(end: ContainerEvent, state: TaskState) throws {
        var rig = try NodeRig()
        let ends = Array(repeating: end, count: 4)
        #expect(try run(spec(.always, attemptsMax: 2), ending: ends, in: &rig) == 2)
        #expect(rig.node.task(RestartTests.task)?.state == state)
        #expect(rig.node.task(RestartTests.task)?.isUnconfirmed == false)
    }

    @Test func `a time-out is a failure`() throws {
        var rig = try NodeRig()
        var wanted = spec(.onFailure(restartsMax: 1))
        wanted.timeout = .seconds(2)
        _ = rig.submit(wanted, id: RestartTests.task)
        for number in 1...2 {
            rig.run(for: .seconds(5))
            let id = try #require(rig.creates(of: RestartTests.task).last)
            #expect(rig.creates(of: RestartTests.task).count == number)
            rig.step(.container(id, .created))
            rig.step(.container(id, .started))
            rig.run(for: .seconds(3))
            #expect(rig.wasTold(id, .stop(nil)))
            rig.step(.container(id, .exited(ExitStatus(code: 143))))
        }
        rig.run(for: .seconds(5))
        let status = try #require(rig.node.task(RestartTests.task))
        #expect(status.state == .failed)
        #expect(status.reason.contains("run time"))
    }

    /// Scenario: the program exits with 0 on the stop signal while the disk is full, and then the
    /// daemon restarts.
    @Test func `a timeout that never reached the disk is no success`() throws {
        var rig = try NodeRig()
        var wanted = spec(.never)
        wanted.timeout = .seconds(2)
        let made = rig.submit(wanted, id: RestartTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        rig.run(for: .seconds(3))
        #expect(rig.wasTold(id, .stop(nil)))
        rig.refusesWrites = true
        rig.step(.container(id, RestartTests.success))
        rig.refusesWrites = false
        let left = AdoptedContainer(id: id, state: RestartTests.success)
        try rig.restart(finding: rig.wasTold(id, .remove) ? [] : [left])
        rig.run(for: .seconds(4))
        #expect(rig.node.task(RestartTests.task)?.state == .lost)
    }

    @Test func `a restart of the daemon gives a program no more time`() throws {
        var rig = try NodeRig()
        var wanted = spec(.onNodeLoss)
        wanted.timeout = .seconds(10)
        let made = rig.submit(wanted, id: RestartTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        rig.run(for: .seconds(7))
        try rig.restart(finding: [AdoptedContainer(id: id, state: .started)])
        rig.run(for: .seconds(2))
        #expect(!rig.wasTold(id, .stop(nil)))
        rig.run(for: .seconds(2))
        #expect(rig.wasTold(id, .stop(nil)))
    }

    /// Scenario: the clock was 30 hours behind or ahead when the program started, and has been
    /// corrected since.
    @Test(arguments: [-30, 30])
    func `changing the clock neither shortens nor extends a timeout`(hours: Int) throws {
        var rig = try NodeRig()
        var wanted = spec(.onNodeLoss)
        wanted.timeout = .seconds(10)
        let made = rig.submit(wanted, id: RestartTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        rig.step(.wallClock(WallTime(milliseconds: 1_000_000) + .seconds(3_600 * hours)))
        rig.step(.container(id, .started))
        rig.run(for: .seconds(7))
        try rig.restart(finding: [AdoptedContainer(id: id, state: .started, age: .seconds(7))])
        rig.run(for: .seconds(2))
        #expect(!rig.wasTold(id, .stop(nil)))
        rig.run(for: .seconds(2))
        #expect(rig.wasTold(id, .stop(nil)))
    }

    /// Scenario: the daemon died after starting the program, but before writing the attempt's row.
    @Test func `a program whose start the daemon missed runs, and gets its full timeout`() throws {
        var rig = try NodeRig()
        var wanted = spec(.onNodeLoss)
        wanted.timeout = .seconds(10)
        let made = rig.submit(wanted, id: RestartTests.task)
        let id = try #require(made)
        rig.step(.container(id, .created))
        try rig.restart(finding: [AdoptedContainer(id: id, state: .started)])
        let status = try #require(rig.node.task(RestartTests.task))
        #expect(status.state == .running && status.started != nil)
        rig.run(for: .seconds(7))
        try rig.restart(finding: [AdoptedContainer(id: id, state: .started)])
        rig.run(for: .seconds(2))
        #expect(!rig.wasTold(id, .stop(nil)))
        rig.run(for: .seconds(2))
        #expect(rig.wasTold(id, .stop(nil)))
    }

    @Test(arguments: [true, false])
    func `the backoff grows with quick failures, up to its limit`(isMade: Bool) throws {
        var rig = try NodeRig()
        _ = rig.submit(spec(.onFailure(restartsMax: nil)), id: RestartTests.task)
        var backoffs: [Int64] = []
        for number in 1...9 {
            let id = try #require(rig.creates(of: RestartTests.task).last)
            if isMade {
                rig.step(.container(id, .created))
                rig.step(.container(id, .started))
                rig.step(.container(id, RestartTests.failure))
            } else {
                rig.step(.container(id, .vanished("its image can't be had")))
            }
            let begin = rig.now
            for _ in 0..<700 where rig.creates(of: RestartTests.task).count == number {
                rig.run(for: .milliseconds(100))
            }
            backoffs.append((rig.now - begin).nanoseconds / 1_000_000_000)
        }
        #expect(backoffs == [1, 2, 4, 8, 16, 32, 60, 60, 60])
    }

    /// Without the backoff, a broken node (with an unwritable disk, say) would claim and fail one
    /// task after another.
    @Test func `a node that failed to create a container backs off from claiming`() throws {
        var rig = try NodeRig()
        let ids = (1...4).map { TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | $0)) }
        func fail(_ index: Int) throws {
            let id = try #require(rig.creates(of: ids[index]).last)
            rig.step(.container(id, .vanished("its disk takes nothing in")))
        }
        _ = rig.submit(spec(.onNodeLoss), id: ids[0])
        for (index, backoff) in [1, 2].enumerated() {
            try fail(index)
            _ = rig.ask(.submit(spec(.onNodeLoss), id: ids[index + 1], ack: .copies(1)))
            rig.run(for: .seconds(backoff) - .milliseconds(100))
            #expect(rig.creates(of: ids[index + 1]).isEmpty)
            rig.run(for: .milliseconds(200))
            #expect(rig.creates(of: ids[index + 1]).count == 1)
        }
        try fail(2)
        // A container is created successfully, which ends the node's backoff.
        let made = try #require(rig.creates(of: ids[0]).last)
        rig.step(.container(made, .created))
        _ = rig.ask(.submit(spec(.onNodeLoss), id: ids[3], ack: .copies(1)))
        rig.run(for: .milliseconds(100))
        #expect(rig.creates(of: ids[3]).count == 1)
    }

    /// The idle node cannot create containers.
    ///
    /// It normally requests claims before the busy node, so it could win and fail the task again
    /// after every backoff.
    @Test(.slow, arguments: [RestartPolicy.onNodeLoss, .never])
    func `a task that fails on an idle node goes to a busy one`(restart: RestartPolicy) throws {
        var pair = try JoiningPair.working { index, configuration in
            if index == 1 { configuration.labels = ["at=there"] }
        }
        var work = TaskSpec(command: ["sleep", "1000"])
        work.constraints = ["at=there"]
        work.resources = Resources(cpuMillis: 900, memoryBytes: 1 << 20)
        pair.askBootstrapNode(.submit(work, id: TaskID(Wide128(high: 1, low: 1)), ack: .copies(1)))
        pair.run(for: .seconds(10))
        pair.unableToMake = [0]
        var small = spec(restart)
        small.resources = Resources(cpuMillis: 10, memoryBytes: 1 << 20)
        let ids = (2...5).map { TaskID(Wide128(high: 1, low: $0)) }
        for id in ids { pair.askBootstrapNode(.submit(small, id: id, ack: .copies(1))) }
        pair.run(for: .seconds(10))
        for id in ids {
            let status = try #require(pair.nodes[0].task(id))
            #expect(status.state == .running && status.nodeName == "node1", "\(status)")
        }
        // The idle node has tried each task at most once, and logged a warning.
        let counts = ids.compactMap { pair.nodes[0].task($0)?.attempts.count }
        #expect(counts.max() == 2)
        #expect(pair.warnings[0]?.contains { $0.contains("no runtime") } == true)
    }

    @Test func `other nodes derive a task's backoff from the table`() throws {
        for (ends, backoff) in [(1, 1), (2, 2), (3, 4)] {
            var rig = try NodeRig()
            _ = rig.submit(spec(.always), id: RestartTests.task)
            for _ in 0..<ends {
                rig.run(for: .seconds(61))
                let id = try #require(rig.creates(of: RestartTests.task).last)
                rig.step(.container(id, .created))
                rig.step(.container(id, .started))
                rig.step(.container(id, RestartTests.success))
            }
            let record = try #require(rig.node.table.record(RestartTests.task))
            #expect(RestartBackoff.delay(before: record) == .seconds(backoff))
        }
        var rig = try NodeRig()
        #expect(try run(spec(.never), ending: [RestartTests.failure], in: &rig) == 1)
        let record = try #require(rig.node.table.record(RestartTests.task))
        #expect(RestartBackoff.delay(before: record) == .zero)
    }

    /// The record of a task whose program has exited seven times in a row; the lock has not yet
    /// closed the last attempt.
    private func record(
        _ restart: RestartPolicy, started: Int64 = 10, ended: Int64 = 20
    ) throws -> TaskRecord {
        var bench = TableBench(seed: 1, count: 1)
        bench.step(
            0,
            .submit(
                spec(restart), id: RestartTests.task, wall: WallTime(milliseconds: 1),
                wantedCopies: 1))
        var row = AttemptRow(
            token: FencingToken(generation: 1, index: 9), session: SessionID(3),
            node: TableBench.id(0), phase: .complete)
        row.count = AttemptCount(used: 7, failures: 0)
        row.exit = ExitStatus(code: 0)
        row.started = WallTime(milliseconds: started)
        row.ended = WallTime(milliseconds: ended)
        bench.step(0, .writeAttempt(RestartTests.task, row))
        return try #require(bench.replicas[0].table.record(RestartTests.task))
    }

    @Test func `a task that only needs closing has no backoff`() throws {
        let again = try record(.always)
        #expect(
            again.state == .queued && RestartBackoff.delay(before: again) == RestartBackoff.delayMax
        )
        let ended = try record(.onNodeLoss)
        #expect(ended.state == .complete && ended.outcome == nil)
        #expect(RestartBackoff.delay(before: ended) == .zero)
    }

    @Test func `absurd times from a peer still give a bounded backoff`() throws {
        let long = try record(.always, started: .min, ended: .max)
        #expect(RestartBackoff.delay(before: long) == RestartBackoff.delayMin)
        let backward = try record(.always, started: .max, ended: .min)
        #expect(RestartBackoff.delay(before: backward) == RestartBackoff.delayMax)
    }

    @Test func `a container that never ran does not count as an attempt`() throws {
        var rig = try NodeRig()
        _ = rig.submit(spec(.onNodeLoss, attemptsMax: 1), id: RestartTests.task)
        for _ in 0..<3 {
            let id = try #require(rig.creates(of: RestartTests.task).last)
            rig.step(.container(id, .vanished("no guard")))
            rig.run(for: .seconds(61))
        }
        #expect(rig.creates(of: RestartTests.task).count == 4)
        let id = try #require(rig.creates(of: RestartTests.task).last)
        rig.step(.container(id, .created))
        rig.step(.container(id, .started))
        rig.step(.container(id, RestartTests.success))
        rig.run(for: .seconds(1))
        #expect(rig.node.task(RestartTests.task)?.state == .complete)
        #expect(rig.node.task(RestartTests.task)?.attempt == 1)
    }
}
