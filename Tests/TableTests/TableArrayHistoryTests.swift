import CRDT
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

/// Tests how the history's limits treat arrays and the parents of unfinished tasks.
@Suite struct TableArrayHistoryTests {
    enum Limit: CaseIterable { case count, lock, room, pages }

    private func bench(_ change: (inout TableConfiguration) -> Void) -> TableBench {
        var bench = TableBench(seed: 1, count: 1, retention: .seconds(86_400))
        bench.configuration.history.keptAtLeast = .seconds(2)
        change(&bench.configuration)
        bench.restart(0)
        return bench
    }

    /// Submits and ends an array that leaves ten rows in the table: nine failed chunks and one
    /// result page.
    private func endArray(_ number: UInt64, in bench: inout TableBench) {
        bench.submit(number, chunks: 9)
        // Results may arrive after the array's close.
        if number % 2 == 0 { bench.close(number, at: 0) }
        for chunk in 0..<9 { bench.run(chunk, of: number, as: .failed) }
        bench.fold(number)
        bench.close(number, at: 0)
    }

    private func kept(in bench: inout TableBench) -> [UInt64] {
        bench.settle(rounds: 9)
        return bench.replicas[0].table.records.filter { !$0.kind.isFolded }.map(\.id.value.low)
    }

    @Test(arguments: Limit.allCases, [false, true])
    func `each limit counts an array with its parts, and removes the oldest`(
        limit: Limit, restarts: Bool
    ) {
        var bench = bench {
            switch limit {
            case .count: $0.history.countMax = 2
            case .lock: $0.history.lockSizeBytesMax = 2 * (80 + 9 * 151) + 50
            case .room: $0.tasksMax = 24
            case .pages: $0.history.pageSizeBytesMax = 3 * PartCost.emptyPageSizeBytes
            }
        }
        bench.submit(1, at: 0)
        bench.close(1, at: 0)
        for number in 2...5 as ClosedRange<UInt64> {
            endArray(number, in: &bench)
            bench.persistAll(0)
            if restarts { bench.restart(0) }
            bench.settle(rounds: 5)
        }
        // If the exceeded limit is the one on result pages, plain task 1 is kept, since removing it
        // would free no page.
        #expect(kept(in: &bench) == (limit == .pages ? [1, 4, 5] : [4, 5]))
        #expect(bench.replicas[0].table.parts.total.rows == 20)
    }

    @Test(arguments: [false, true])
    func `a parent stays with its parts until its last dependent has a close`(byLimit: Bool) {
        var bench = bench {
            if byLimit { $0.history.countMax = 0 } else { $0.retention = .seconds(2) }
        }
        endArray(1, in: &bench)
        bench.submit(2, after: [1, 1])
        bench.submit(3, chunks: 2, after: [1, 2])
        bench.run(0, of: 3)
        #expect(kept(in: &bench) == [1, 2, 3])
        bench.restart(0)
        let dependents = bench.replicas[0].table.openDependents(of: TableBench.task(1))
        #expect(dependents == [TableBench.task(2), TableBench.task(3)])
        bench.close(2, at: 0)
        #expect(kept(in: &bench) == [1, 2, 3] && bench.replicas[0].table.parts.kept.rows == 10)
        bench.close(3, at: 0)
        #expect(kept(in: &bench) == [] && bench.replicas[0].table.records.isEmpty)
    }

    @Test(arguments: ["table", "half full", "memory", "too large"])
    func `a new array is refused with the cause`(cause: String) {
        var bench = bench {
            if cause == "table" { $0.tasksMax = 11 }
            if cause == "half full" { $0.intervalsMax = 4 }
            if cause == "memory" { $0.history.pageSizeBytesMax = 1_000 }
        }
        var spec = TaskSpec(command: ["run"])
        #expect(bench.replicas[0].table.arrayRefusal(spec, id: TableBench.task(9)) == nil)
        bench.submit(1, chunks: 20)
        for chunk in 0..<20 { bench.run(chunk, as: chunk % 2 == 0 ? .failed : .complete) }
        bench.fold()
        bench.settle(rounds: 3)
        if cause == "too large" {
            spec.command += [String(repeating: "x", count: TaskSpec.sizeBytesMax - 60)]
        }
        let refusal = bench.replicas[0].table.arrayRefusal(spec, id: TableBench.task(9))
        #expect(refusal?.contains(cause) == true)
    }

    @Test func `closes that fill the lock first refuse arrays, then hold chunks back`() {
        var table = bench { _ in }.replicas[0].table
        let spec = TaskSpec(command: ["run"])
        let submission = TaskRecord.Submission(
            birth: BirthDot(origin: BootID(4), sequence: 1), spec: spec,
            submitted: WallTime(milliseconds: 5))
        var record = TaskRecord(id: TableBench.task(1), submission: Box(submission))
        var delta = TaskDelta(id: record.id, dots: [])
        let outcome = TaskOutcome(
            kind: .failed, reason: OutcomeReason(String(repeating: "x", count: 432)))
        delta.close = TaskRecord.Close(outcome: outcome, time: WallTime(milliseconds: 6))
        _ = record.join(delta)
        // Each closed record counts as 512 bytes, so 2,048 make one MiB.
        func add(mebibytes: Int) {
            for _ in 0..<mebibytes * 2_048 { table.closed.add(record, age: .zero, at: .zero) }
        }
        add(mebibytes: 40)
        #expect(table.arrayRefusal(spec, id: record.id)?.contains("lock") == true)
        #expect(table.hasRoomForChunks)
        add(mebibytes: 4)
        #expect(!table.hasRoomForChunks)
    }
}
