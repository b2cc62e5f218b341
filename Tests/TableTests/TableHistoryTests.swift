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

@Suite struct TableHistoryTests {
    /// Replicas that keep every ended task for ten minutes, and the newest three for up to a day.
    private func bench(
        count: Int = 1, _ change: (inout TableConfiguration) -> Void = { _ in }
    ) -> TableBench {
        var bench = TableBench(seed: 1, count: count, retention: .seconds(86_400))
        bench.configuration.history.countMax = 3
        bench.configuration.history.keptAtLeast = .seconds(600)
        change(&bench.configuration)
        for index in 0..<count { bench.restart(index) }
        return bench
    }

    private func submit(_ number: UInt64, retention: Duration? = nil, in bench: inout TableBench) {
        var spec = TaskSpec(command: ["true"])
        spec.retention = retention
        let wall = WallTime(milliseconds: 1)
        bench.step(0, .submit(spec, id: TableBench.task(number), wall: wall, wantedCopies: 1))
    }

    private func close(
        _ number: UInt64, time: Int64, reason: String = "", at index: Int = 0,
        in bench: inout TableBench
    ) {
        let outcome = TaskOutcome(kind: .complete, reason: OutcomeReason(reason))
        let wall = WallTime(milliseconds: time)
        bench.step(index, .close(TableBench.task(number), outcome, token: nil, wall: wall))
    }

    /// Submits and closes tasks, with close times in the order of their numbers.
    private func end(
        _ numbers: ClosedRange<UInt64>, retention: Duration? = nil, reason: String = "",
        in bench: inout TableBench
    ) {
        for number in numbers {
            submit(number, retention: retention, in: &bench)
            close(number, time: Int64(number), reason: reason, in: &bench)
        }
    }

    /// The tasks that every replica has after some time, or `nil` if the replicas differ.
    private func kept(after seconds: Int, in bench: inout TableBench) -> [UInt64]? {
        bench.settle(rounds: 5)
        bench.now = bench.now + .seconds(seconds)
        bench.settle(rounds: 15)
        return bench.isConverged ? bench.replicas[0].table.records.map(\.id.value.low) : nil
    }

    @Test func `the cap keeps the newest tasks, young ones and those with their own retention`() {
        var bench = bench()
        end(1...1, retention: .seconds(200_000), in: &bench)
        end(2...2, retention: .seconds(60), in: &bench)
        end(3...7, in: &bench)
        #expect(kept(after: 540, in: &bench) == [1, 3, 4, 5, 6, 7])
        #expect(kept(after: 60, in: &bench) == [1, 5, 6, 7])
        end(8...8, in: &bench)
        #expect(kept(after: 0, in: &bench) == [1, 6, 7, 8])
        #expect(kept(after: 85_000, in: &bench) == [1, 6, 7, 8])
        #expect(kept(after: 2_000, in: &bench) == [1])
        #expect(kept(after: 120_000, in: &bench) == [])
        #expect(bench.replicas[0].table.closed.endedCount == 0)
    }

    @Test func `nodes that saw the ends in opposite orders keep the same tasks`() {
        var bench = bench(count: 2)
        for number in 1...6 as ClosedRange<UInt64> { submit(number, in: &bench) }
        bench.settle(rounds: 3)
        // The task that was submitted first ends last.
        for number in 1...6 as ClosedRange<UInt64> {
            close(number, time: 100 - Int64(number), at: 0, in: &bench)
            close(7 - number, time: 93 + Int64(number), at: 1, in: &bench)
            bench.now = bench.now + .seconds(1)
        }
        #expect(kept(after: 600, in: &bench) == [1, 2, 3])
    }

    @Test func `a task that two nodes closed at different times is counted once`() {
        var bench = bench(count: 2)
        submit(9, retention: .seconds(60), in: &bench)
        submit(8, in: &bench)
        bench.settle(rounds: 3)
        close(8, time: -5, at: 0, in: &bench)
        close(8, time: 50, at: 1, in: &bench)
        end(1...3, in: &bench)
        let left = kept(after: 600, in: &bench)
        // Task 8 was closed at two different times. Both replicas must sort their history by
        // whichever time the merge keeps.
        let isNewest =
            bench.replicas[0].table.record(TableBench.task(8))?.closed?.milliseconds == 50
        #expect(left == (isNewest ? [2, 3, 8, 9] : [1, 2, 3, 9]))
    }

    @Test func `a restart neither shortens the safe time nor begins it again`() {
        var bench = bench { $0.history.keptAtLeast = .seconds(3_600) }
        end(1...5, in: &bench)
        #expect(kept(after: 2_400, in: &bench) == [1, 2, 3, 4, 5])
        bench.now = bench.now + .seconds(86_400)
        bench.restart(0)
        #expect(kept(after: 1_000, in: &bench) == [1, 2, 3, 4, 5])
        #expect(kept(after: 400, in: &bench) == [3, 4, 5])
    }

    @Test func `the lock's budget cuts ordinary tasks first and own retention last`() {
        let reason = String(repeating: "x", count: 420)
        var bench = bench {
            $0.history.countMax = nil
            $0.history.lockSizeBytesMax = 2_000
        }
        end(1...2, retention: .seconds(200_000), reason: reason, in: &bench)
        end(3...6, reason: reason, in: &bench)
        #expect(kept(after: 500, in: &bench) == [1, 2, 3, 4, 5, 6])
        #expect(kept(after: 100, in: &bench) == [1, 2, 5, 6])
        end(7...9, retention: .seconds(200_000), reason: reason, in: &bench)
        #expect(kept(after: 0, in: &bench) == [2, 7, 8, 9])
    }

    @Test func `history gives way to submissions before the table is full`() {
        var bench = bench {
            $0.history.countMax = nil
            $0.tasksMax = 10
        }
        end(1...9, in: &bench)
        #expect(kept(after: 600, in: &bench)?.count == 9)
        for number in 10...17 as ClosedRange<UInt64> {
            submit(number, in: &bench)
            bench.settle(rounds: 3)
        }
        #expect(bench.submitFailures.isEmpty)
        #expect(kept(after: 0, in: &bench) == Array(9...17))
    }
}
