import CRDT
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

/// Tests when an array's chunks get a row in the task table, and when they lose it.
@Suite struct TableChunkTests {
    private let array = TableBench.task(1)
    private let names = PartNames(array: TableBench.task(1))

    /// Replicas that all have array 1.
    private func bench(count: Int = 2, chunks: UInt32 = 600) -> TableBench {
        var bench = TableBench(seed: 3, count: count)
        bench.submit(1, chunks: chunks)
        bench.settle(rounds: 2)
        return bench
    }

    private func tell(_ message: TableMessage, to index: Int, in bench: inout TableBench) {
        bench.step(index, .received(message.encoded, from: TableBench.id(1 - index)))
    }

    private func collected(_ number: Int) -> TableMessage {
        var births = DotSet()
        births.insert(names.birth(ofChunk: number).dot)
        return .collected(DotPage(set: births), wantsReply: false)
    }

    private func records(_ records: [TaskRecord]) -> TableMessage {
        .records(TableDeltas(records.map(TaskDelta.init)), voids: [], isMore: false)
    }

    @Test func `nodes that create the same parts agree, and users see only the array`() {
        var bench = bench()
        for index in 0...1 {
            bench.run(0, at: 0)
            bench.run(300, as: .failed, at: index)
            let stopped = TaskOutcome(kind: .canceled)
            let wall = WallTime(milliseconds: Int64(index))
            bench.step(index, .closeChunk(TableBench.chunk(2), stopped, token: nil, wall: wall))
            bench.run(600, at: index)
            bench.fold(at: index)
        }
        bench.settle(rounds: 6)
        bench.restart(1)
        #expect(bench.isConverged && bench.keepsResult(of: 0, at: 1))
        let table = bench.replicas[1].table
        #expect(table.chunkRows(of: array).map(\.id) == [names.id(ofChunk: 300)])
        #expect(table.pagedChunks(of: array) == [0...0, 300...300] && table.hasResults(of: array))
        let states = [0, 1, 2, 300, 600].map { table.chunk(TableBench.chunk($0))?.state }
        #expect(states == [.complete, .queued, .canceled, .failed, nil])
        #expect(table.chunk(TableBench.chunk(0))?.latestAttempt?.node == TableBench.id(0))
        #expect(table.records.count == 4 && table.stateCounts == [.queued: 1])
        #expect(table.records(from: nil, atMost: 9).records.map(\.id) == [array])
        #expect(table.ids(matching: "0000") == [array] && table.openTasks == [array])
        let id = names.id(ofChunk: 300).description
        #expect([id, String(id.suffix(8))].flatMap(table.ids(matching:)).isEmpty)
    }

    @Test func `a collected chunk gets no row again, and a close from the lock is still kept`() {
        var bench = bench()
        tell(collected(0), to: 0, in: &bench)
        #expect(bench.replicas[0].table.chunk(TableBench.chunk(0))?.state == .queued)
        bench.run(0)
        #expect(bench.keepsResult(of: 0, at: 0))
    }

    @Test func `a chunk stays until the peer has its fold, though later folds follow`() {
        var bench = bench()
        for number in 0...1 { bench.run(number) }
        bench.settle(rounds: 9)
        #expect(bench.replicas[0].table.chunkRows(of: array).count == 2, "nothing is folded yet")
        for number in 2..<100 {
            bench.run(number)
            bench.fold()
            bench.persistAll(0)
            bench.now = bench.now + .milliseconds(200)
            for index in 0...1 { bench.step(index, .deadlineReached) }
            // Deliver the anti-entropy messages that compare replicas, but drop those that carry
            // records.
            while !bench.packets.isEmpty {
                switch try? TableMessage(decoding: bench.packets[0].bytes) {
                case .push, .records: bench.packets.removeFirst()
                default: bench.deliver(0)
                }
            }
        }
        #expect(bench.replicas[0].table.chunkRows(of: array).count == 100)
        bench.settle(rounds: 9)
        #expect(bench.keepsResult(of: 0, at: 1) && bench.replicas[1].table.records.count == 2)
    }

    @Test func `when repair sends collected before the records, the result that was known stays`() {
        var bench = bench()
        bench.run(0)
        bench.settle(rounds: 2)
        var order: [String] = []
        let message = collected(0).encoded
        var replica = bench.replicas[1]
        replica.handle(.received(message, from: TableBench.id(0)), at: bench.now) {
            if case .changed(names.id(ofPage: 0)) = $0 { order.append("page") }
            if case .collected(_, [names.birth(ofChunk: 0)], _) = $0 { order.append("chunk") }
        }
        #expect(order == ["page", "chunk"], "the page names the trees before the chunk goes")
        bench.lose(0)
        tell(collected(0), to: 1, in: &bench)
        bench.persistAll(1)
        bench.restart(1)
        #expect(bench.keepsResult(of: 0, at: 1))
    }

    @Test(arguments: [true, false])
    func `parts wait for their array, and go if it never comes`(arrives: Bool) {
        var source = bench(count: 1)
        source.run(300)
        source.fold()
        source.run(0)
        let all = source.replicas[0].table.records
        var bench = TableBench(seed: 4, count: 1)
        tell(records(all.filter(\.kind.isFolded)), to: 0, in: &bench)
        tell(collected(0), to: 0, in: &bench)
        bench.settle(rounds: 5)
        bench.restart(0)
        bench.settle(rounds: 5)
        #expect(bench.replicas[0].table.records.count == 3)
        if arrives { tell(records(all.filter { !$0.kind.isFolded }), to: 0, in: &bench) }
        bench.now = bench.now + TableConfiguration.stallWait
        bench.settle(rounds: 5)
        #expect([0, 300].allSatisfy { bench.keepsResult(of: $0, at: 0) } == arrives)
        #expect(bench.replicas[0].table.records.count == (arrives ? 3 : 0))
    }

    @Test func `parts go with their array as one interval, and none comes back`() {
        var bench = bench()
        for number in 0..<6 { bench.run(number * 99, as: number % 2 == 0 ? .lost : .complete) }
        bench.fold()
        bench.settle(rounds: 6)
        let (old, late) = (bench.disks[1], bench.replicas[1].table.records)
        #expect(late.count == 1 + 3 + 2)
        bench.close(1, at: 0)
        bench.now = bench.now + .seconds(3_600)
        bench.settle(rounds: 3)
        bench.now = bench.now + .seconds(3_600)
        bench.settle(rounds: 9)
        tell(records(late), to: 0, in: &bench)
        bench.disks[1] = old
        bench.restart(1)
        bench.settle(rounds: 4)
        bench.submit(1, chunks: 600)
        #expect(bench.submitFailures == [array])
        for table in bench.replicas.map(\.table) {
            #expect(table.records.isEmpty && table.collected.intervalCount == 2)
            #expect(table.parts.total == PartCost() && table.closed.endedParts == PartCost())
        }
    }

    @Test func `a part under another ID or birth than its own is refused`() throws {
        var bench = bench()
        let chunk = TaskDelta(try #require(bench.replicas[0].table.chunk(TableBench.chunk(0))))
        var (moved, reborn) = (chunk, chunk)
        moved.id = TableBench.task(2)
        reborn.submission?.birth.sequence = 2
        tell(.push(ack: 0, reach: .none, TableDeltas([moved, reborn])), to: 0, in: &bench)
        #expect(bench.replicas[0].table.records.count == 1)
    }

    @Test func `a node that leaves waits until a peer has summary and pages, also of ended arrays`()
    {
        var bench = bench()
        bench.run(0)
        bench.fold()
        bench.close(1, at: 0)
        bench.persistAll(0)
        bench.packets = []
        bench.step(0, .handOver)
        #expect(bench.replicas[0].unsharedCount == 2)
        bench.settle(rounds: 4)
        #expect(
            bench.replicas[0].unsharedCount == 0 && bench.replicas[1].table.hasResults(of: array))
    }

    @Test func `a recovered lock learns of the chunks that only the summary knows`() {
        var bench = bench(count: 1)
        for number in 0..<4 { bench.run(number, as: number == 2 ? .failed : .complete) }
        bench.fold()
        let settled = bench.replicas[0].table.settledChunks.map { $0.first.sequence...$0.last }
        #expect(settled == [1...2, 4...4])
    }

    /// Runs chunks continuously, with packets and writes delayed by one tick, so that the replicas
    /// are never in sync.
    ///
    /// - Returns: The most rows that a replica had.
    private func load(_ bench: inout TableBench, ticks: Int, chunksEach: Int) -> Int {
        var most = 0
        for tick in 0..<ticks {
            let (packets, writes) = (bench.packets.count, bench.pending.map(\.count))
            bench.now = bench.now + .milliseconds(100)
            for number in tick * chunksEach..<(tick + 1) * chunksEach {
                bench.run(number, at: number % bench.replicas.count)
            }
            bench.fold()
            for _ in 0..<packets { bench.deliver(0) }
            for index in bench.replicas.indices {
                for _ in 0..<writes[index] { _ = bench.persistOne(index) }
                bench.step(index, .deadlineReached)
                most = max(most, bench.replicas[index].table.tasks.count)
            }
        }
        return most
    }

    @Test(.slow) func `chunks are collected while every peer lags behind a steady load`() {
        var bench = bench(count: 3, chunks: 1_800)
        #expect(load(&bench, ticks: 600, chunksEach: 3) < 400)
        bench.settle(rounds: 2)
        bench.fold()
        bench.settle(rounds: 12)
        #expect(bench.isConverged && bench.replicas[2].table.pagedChunks(of: array) == [0...1_799])
    }

    @Test func `100,000 chunks leave their pages, one run and one interval`() {
        var bench = bench(count: 1, chunks: 100_000)
        let pages = 100_000 / ResultPage.chunkCount + 1
        #expect(load(&bench, ticks: 500, chunksEach: 200) < pages + 4_000)
        bench.settle(rounds: 3)
        let table = bench.replicas[0].table
        #expect(table.tasks.count == 1 + pages && bench.disks[0][.task]?.count == 1 + pages)
        #expect(table.collected.intervalCount == 1 && table.writes.context.intervalCount == 1)
        #expect(table.record(array)?.summary.chunks(.complete) == [0...99_999])
        #expect(table.hasResults(of: array) && bench.keepsResult(of: 77_777, at: 0))
        #expect(table.index.count < 4 * pages && table.parts.total.lockSizeBytes == 0)
    }
}

extension TaskTable {
    /// The chunks of an array that are listed on a result page, in ascending order.
    fileprivate func pagedChunks(of array: TaskID) -> [ClosedRange<Int>] {
        let count = record(array)?.spec.array?.chunkCount ?? 0
        var ranges: [ClosedRange<Int>] = []
        func add(_ first: Int, _ last: Int) {
            guard first < count else { return }
            let isNext = ranges.last?.upperBound == first - 1
            let lower = isNext ? ranges.removeLast().lowerBound : first
            ranges.append(lower...min(last, count - 1))
        }
        for (number, page) in resultPages(of: array) {
            let first = number * ResultPage.chunkCount
            guard page.count < ResultPage.chunkCount else {
                add(first, first + ResultPage.chunkCount - 1)
                continue
            }
            for position in 0..<ResultPage.chunkCount where page.contains(position) {
                add(first + position, first + position)
            }
        }
        return ranges
    }
}
