import Model
import Testing

@testable import ClusterHarness
@testable import Table

/// A node writes other nodes' changes in batches, and at once what anybody waits for.
@Suite struct BatchedWriteTests {
    private let task = TableBench.task(1)
    private static let sliceSize = 16
    private let encodedMax = TableWrites.slicesEncodedMax * BatchedWriteTests.sliceSize

    /// Two replicas with one task, and a change by replica 0 that waits in replica 1's memory.
    private func waiting() -> TableBench {
        var bench = TableBench(seed: 1, count: 2)
        bench.submit(1, at: 0)
        bench.settle(rounds: 2)
        bench.attempt(1, token: 1, at: 0)
        bench.persistAll(0)
        pass(.milliseconds(5), &bench)
        #expect(bench.replicas[1].table.record(task)?.state == .running)
        #expect(bench.pending[1].isEmpty)
        return bench
    }

    /// Lets time pass, and delivers packets; no write ends.
    private func pass(_ time: Duration, _ bench: inout TableBench) {
        bench.now = bench.now + time
        for index in bench.replicas.indices
        where bench.replicas[index].nextDeadline.map({ $0 <= bench.now }) == true {
            bench.step(index, .deadlineReached)
        }
        while !bench.packets.isEmpty { bench.deliver(0) }
    }

    @Test func `a batch is written after a second, however often it grows`() {
        var bench = waiting()
        for token in 2...10 as ClosedRange<UInt64> {
            bench.attempt(1, token: token, at: 0)
            pass(.milliseconds(110), &bench)
        }
        #expect(bench.pending[1].isEmpty)
        pass(.milliseconds(10), &bench)
        #expect(bench.pending[1].count == 1)
    }

    enum Cause: CaseIterable {
        case ownChange, acknowledgement, repeatedSubmission, heldTask, cancel, stop, handover
    }

    @Test(arguments: Cause.allCases)
    func `a batch is written whole and at once if something depends on it`(cause: Cause) {
        var bench = waiting()
        switch cause {
        case .ownChange: bench.submit(2, at: 1)
        case .acknowledgement: bench.submit(2, at: 0)
        case .repeatedSubmission: bench.step(1, .secure(task, wantedCopies: 1))
        case .heldTask:
            let row = AttemptRow(
                token: FencingToken(generation: 1, index: 2), session: SessionID(1),
                node: TableBench.id(1), phase: .running)
            bench.step(0, .writeAttempt(task, row))
        case .cancel: bench.step(0, .cancel(task))
        case .stop: bench.step(1, .flush)
        case .handover: bench.step(1, .handOver)
        }
        pass(.milliseconds(5), &bench)
        #expect(bench.pending[1].count == 1)
        bench.persistAll(1)
        bench.restart(1)
        #expect(bench.replicas[1].table.record(task)?.state == .running)
    }

    @Test(arguments: [true, false])
    func `only the collection of an unfetched result is written at once`(hasResult: Bool) {
        var bench = TableBench(seed: 1, count: 2, retention: HistoryLimits.defaultRetention)
        bench.end(1, leaving: hasResult ? FileCluster.tree(1) : nil, retention: .seconds(3_600))
        bench.settle(rounds: 15)
        pass(.seconds(3_599) - (bench.now - Instant.zero), &bench)
        for _ in 0..<1_000 where bench.replicas[0].table.record(task) != nil {
            for index in 0..<2 { bench.persistAll(index) }
            pass(.milliseconds(500), &bench)
        }
        #expect(bench.replicas[0].table.record(task) == nil)
        bench.persistAll(0)
        bench.restart(0)
        #expect((bench.replicas[0].table.record(task) == nil) == hasResult)
    }

    @Test func `peers restore a batch that a crash has lost`() {
        var bench = waiting()
        bench.restart(1)
        #expect(bench.replicas[1].table.record(task)?.state == .queued)
        bench.settle(rounds: 4)
        bench.restart(1)
        #expect(bench.replicas[1].table.record(task)?.state == .running && bench.isConverged)
    }

    @Test(arguments: [0, 1], [false, true])
    func `a probe during a batch's wait resends only what was lost`(prober: Int, isLost: Bool) {
        var bench = waiting()
        if isLost {
            bench.submit(2, at: 0)
            bench.persistAll(0)
            bench.packets = []
        }
        // A node ignores the probe of a peer that it has just asked itself.
        bench.now = bench.now + .milliseconds(300)
        let question = bench.replicas[prober].digestBytes
        bench.step(1 - prober, .compared(question, with: TableBench.id(prober), isAnswer: false))
        var resent: [TaskID] = []
        func exchange() {
            while let packet = bench.packets.first {
                if case .records(let deltas, _, _)? = try? TableMessage(decoding: packet.bytes) {
                    resent += deltas.readable.map(\.id)
                }
                bench.deliver(0)
            }
        }
        exchange()
        #expect(bench.pending[1].isEmpty)
        bench.flush(1)
        exchange()
        #expect(resent == (isLost ? [TableBench.task(2)] : []))
    }

    /// Up to nine nodes, every peer acknowledges a submission, which takes one write.
    @Test(arguments: [(3, 20), (9, 20), (30, 15)])
    func `a bystander writes at most once for each task`(count: Int, writesMax: Int) {
        var bench = TableBench(seed: 2, count: count)
        var writes = 0
        for number in 1...20 as ClosedRange<UInt64> {
            for step in 0..<5 as Range<UInt64> {
                switch step {
                case 0: bench.submit(number, at: 0)
                case 4: bench.close(number, at: 1)
                default: bench.attempt(number, token: step, at: 1)
                }
                for time in [0, 5, 95] {
                    pass(.milliseconds(time), &bench)
                    writes += bench.pending[2].count
                    for index in 0..<count { bench.persistAll(index) }
                }
                #expect(bench.copies[TableBench.task(number)] ?? 0 >= 2)
            }
        }
        #expect(writes <= writesMax)
    }

    /// One replica with a write in flight, and `count` cancels that make up the next one.
    private func canceling(_ count: Int) -> TableBench {
        var bench = TableBench(seed: 3, count: 1)
        bench.configuration.sliceSize = Self.sliceSize
        bench.restart(0)
        for number in 1...UInt64(count) {
            bench.submit(number, at: 0, copies: 1)
            bench.persistAll(0)
        }
        bench.submit(0, at: 0, copies: 1)
        bench.step(0, .cancelAll((1...UInt64(count)).map(TableBench.task)))
        return bench
    }

    @Test(arguments: [0, 1])
    func `a large batch is encoded in slices, and is still one write`(excess: Int) {
        let count = encodedMax + excess
        var bench = canceling(count)
        #expect(bench.pending[0].count == 2 - excess && bench.replicas[0].table.isStoring(task))
        pass(.milliseconds(1), &bench)
        #expect(bench.pending[0].count == 2 && bench.pending[0][1].writes.count > count)
    }

    @Test func `a write that fails while the next is encoded loses no change`() {
        var bench = canceling(encodedMax + 1)
        bench.refuseOne(0)
        pass(.milliseconds(1), &bench)
        bench.persistAll(0)
        #expect(bench.replicas[0].table.writes.durableRevision < bench.replicas[0].table.revision)
        bench.settle(rounds: 4)
        let before = bench.replicas[0].table.digest
        bench.restart(0)
        #expect(bench.replicas[0].table.digest == before)
    }
}
