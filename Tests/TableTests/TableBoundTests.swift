import CRDT
import Model
import NodeInspection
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

/// Tests each of the table's size limits, at the limit and one past it.
@Suite struct TableBoundTests {
    private func task(_ number: UInt64) -> TaskID { TableBench.task(number) }

    @Test func `a burst of changes to one task reaches the peers in readable form`() {
        var bench = TableBench(seed: 1, count: 2)
        bench.submit(1, at: 0)
        bench.settle(rounds: 2)
        bench.attempt(1, token: 1, at: 0)
        bench.packets = []
        for token in 2...400 as ClosedRange<UInt64> { bench.attempt(1, token: token, at: 0) }
        bench.now = bench.now + .milliseconds(5)
        bench.step(0, .deadlineReached)
        #expect(!bench.packets.isEmpty)
        while !bench.packets.isEmpty { bench.deliver(0) }
        #expect(bench.replicas[1].table.record(task(1))?.latestAttempt?.token.index == 400)
    }

    @Test(.slow) func `pending acknowledgements are bounded`() {
        var bench = TableBench(seed: 2, count: 2)
        bench.submit(0, at: 0, copies: 9)
        for number in 1...UInt64(TableConfiguration.acksMax + 100) {
            bench.now = bench.now + .milliseconds(3)
            bench.submit(number, at: 0, copies: 1)
            bench.persistAll(0)
            bench.packets = []
        }
        #expect(bench.replicas[0].push.acks.count <= TableConfiguration.acksMax)
        #expect(bench.replicas[0].push.submissions.count == 1)
    }

    @Test func `resent copies are bounded in bytes, and no task is left out for long`() throws {
        var bench = TableBench(seed: 4, count: 60)
        let ids = (1...6 as ClosedRange<UInt64>).map(task)
        for id in ids {
            let spec = TaskSpec(command: ["run", String(repeating: "x", count: 64 << 10)])
            let wall = WallTime(milliseconds: 1)
            bench.step(0, .submit(spec, id: id, wall: wall, wantedCopies: 31))
        }
        bench.persistAll(0)
        bench.now = bench.now + bench.configuration.pushInterval
        bench.step(0, .deadlineReached)
        var asked: [TaskID: Set<Int>] = [:]
        for _ in 0..<bench.configuration.looksMax {
            bench.packets = []
            bench.now = bench.now + bench.configuration.resendInterval
            bench.step(0, .deadlineReached)
            let pushes = bench.packets.filter { TableReplica.isPush($0.bytes) }
            let size = pushes.reduce(0) { $0 + $1.bytes.count }
            #expect(size <= TableConfiguration.copiesSizeBytesMax)
            for packet in pushes {
                guard case .push(_, _, let deltas) = try TableMessage(decoding: packet.bytes) else {
                    continue
                }
                for delta in deltas.readable { asked[delta.id, default: []].insert(packet.to) }
            }
        }
        #expect(ids.allSatisfy { asked[$0]?.count ?? 0 >= 30 })
    }

    @Test func `a submission that nobody answers is pushed again ever more rarely`() {
        var bench = TableBench(seed: 5, count: 60)
        bench.submit(1, at: 0, copies: 31)
        bench.persistAll(0)
        var looks: [Int] = []
        for look in 1...bench.configuration.looksMax + 1 {
            bench.packets = []
            bench.now = bench.now + bench.configuration.resendInterval
            bench.step(0, .deadlineReached)
            if bench.packets.contains(where: { TableReplica.isPush($0.bytes) }) {
                looks.append(look)
            }
        }
        #expect(looks == [2, 4, 8])
        #expect(bench.replicas[0].push.submissions.isEmpty)
    }

    @Test func `a push that every disk has is not waited for any longer`() {
        var bench = TableBench(seed: 3, count: 2)
        bench.submit(0, at: 0, copies: 9)
        for number in 1...50 as ClosedRange<UInt64> {
            bench.submit(number, at: 0, copies: 2)
            bench.persistAll(0)
            while !bench.packets.isEmpty { bench.deliver(0) }
            bench.persistAll(1)
            bench.now = bench.now + .milliseconds(3)
            bench.step(0, .deadlineReached)
            bench.persistAll(0)
        }
        while !bench.packets.isEmpty { bench.deliver(0) }
        bench.persistAll(1)
        while !bench.packets.isEmpty { bench.deliver(0) }
        #expect(bench.replicas[0].push.submissions.count <= 1)
        #expect(bench.replicas[0].push.acks.count <= 1)
    }

    @Test func `on a disk that does not answer, changes gather in one write`() {
        var bench = TableBench(seed: 4, count: 2)
        for number in 1...2_000 as ClosedRange<UInt64> {
            bench.submit(number % 100 + 1_000 * (number / 1_900), at: 0, unlessKnown: true)
            bench.attempt(number % 100, token: number, at: 0)
        }
        #expect(bench.pending[0].count == TableWrites.underWayMax)
        bench.persistAll(0)
        let known = bench.replicas[0].table.canonicalBytes()
        bench.restart(0)
        #expect(bench.replicas[0].table.canonicalBytes() == known)
    }

    @Test(.slow) func `a disk that refuses for hours holds one batch back`() {
        var bench = TableBench(seed: 5, count: 2)
        bench.submit(1, at: 0)
        guard let record = bench.replicas[0].table.record(task(1)) else {
            Issue.record("the task was just submitted")
            return
        }
        for number in 1...UInt64(TableWrites.acksMax + 10) {
            let push = TableMessage.push(
                ack: number, reach: .none, TableDeltas([TaskDelta(record)]))
            bench.step(0, .received(push.encoded, from: TableBench.id(1)))
            if number % 100 == 0 {
                bench.refuseOne(0)
                bench.now = bench.now + .seconds(1)
                bench.step(0, .deadlineReached)
            }
        }
        while !bench.pending[0].isEmpty { bench.refuseOne(0) }
        #expect(bench.replicas[0].table.writes.refused?.acks.count ?? 0 <= TableWrites.acksMax)
        #expect(bench.replicas[0].table.writes.outstanding.isEmpty)
        bench.now = bench.now + .seconds(2)
        bench.step(0, .deadlineReached)
        bench.persistAll(0)
        bench.restart(0)
        #expect(bench.replicas[0].table.record(task(1)) != nil)
    }

    @Test(.slow) func `a failing disk is retried in small batches, and loses nothing`() {
        var bench = TableBench(seed: 7, count: 2)
        for number in 1...2_000 as ClosedRange<UInt64> { bench.submit(number, at: 0, copies: 1) }
        while !bench.pending[0].isEmpty { bench.refuseOne(0) }
        var rows = 0
        for _ in 0..<60 {
            bench.now = bench.now + .seconds(1)
            bench.step(0, .deadlineReached)
            rows += bench.pending[0].reduce(0) { $0 + $1.writes.count }
            while !bench.pending[0].isEmpty { bench.refuseOne(0) }
            bench.packets = []
        }
        #expect(rows > 0 && rows <= 60 * TableWrites.retriedAtOnceMax)
        #expect(bench.replicas[0].table.writes.durableRevision == 0)
        #expect(bench.replicas[0].table.writes.context.isEmpty)

        // A task that is collected while writes are failing must still be removed from the disk.
        bench.step(0, .collectedElsewhere(task(7)))
        bench.now = bench.now + .seconds(2)
        bench.step(0, .deadlineReached)
        bench.persistAll(0)
        #expect(bench.replicas[0].table.writes.durableRevision == bench.replicas[0].table.revision)
        let known = bench.replicas[0].table.canonicalBytes()
        bench.restart(0)
        #expect(bench.replicas[0].table.records.count == 1_999)
        #expect(bench.replicas[0].table.canonicalBytes() == known)
    }

    @Test func `peers' tasks may exceed the task limit by a quarter at most`() {
        var bench = TableBench(seed: 6, count: 2)
        bench.configuration.tasksMax = 8
        bench.restart(0)
        for number in 1...12 as ClosedRange<UInt64> {
            bench.submit(number, at: 1, copies: 2)
            bench.now = bench.now + .milliseconds(3)
        }
        bench.settle(rounds: 3)
        #expect(bench.replicas[0].table.records.count == 10)
        #expect(bench.replicas[0].table.isFull)
        #expect(bench.copies.values.count { $0 >= 2 } == 10)
        bench.submit(99, at: 0)
        #expect(bench.submitFailures == [task(99)])
    }

    @Test(.slow) func `a table too large for one page converges page by page`() {
        var bench = TableBench(seed: 7, count: 2)
        for index in 0...1 {
            for part in 0..<8 as Range<UInt64> {
                var births = DotSet()
                for number in 0..<1_000 as Range<UInt64> {
                    let origin = Fingerprint.mix(part * 1_000 + number)
                    births.insert(1 + UInt64(index)...1 + UInt64(index), of: origin)
                }
                let page = DotPage(set: births)
                bench.step(
                    index,
                    .received(
                        TableMessage.collected(page, wantsReply: false).encoded,
                        from: TableBench.id(7)))
            }
        }
        #expect(bench.replicas[0].table.collected.intervalCount > DotPage.intervalsMax)
        bench.settle(rounds: 60)
        #expect(bench.isConverged)
        #expect(bench.replicas[0].table.collected.contains(1...2, of: Fingerprint.mix(0)))
    }

    @Test func `births beyond the bound of a record are forgotten by the index, too`() {
        var bench = TableBench(seed: 8, count: 2)
        bench.submit(1, at: 0)
        for origin in (1...200 as ClosedRange<UInt64>).reversed() {
            var delta = TaskDelta(id: task(1), dots: [Dot(origin: 5, sequence: 300 - origin)])
            delta.births = [BirthDot(origin: BootID(origin), sequence: 1)]
            let push = TableMessage.push(ack: 0, reach: .none, TableDeltas([delta]))
            bench.step(0, .received(push.encoded, from: TableBench.id(1)))
        }
        #expect(bench.replicas[0].table.record(task(1))?.births.count == TaskRecord.birthsMax)
        #expect(bench.replicas[0].table.birthIndex.count == TaskRecord.birthsMax)
    }

    @Test func `a spec that could not be decoded again is detected`() {
        var spec = TaskSpec(command: [String](repeating: "a", count: TaskSpec.listCountMax))
        #expect(spec.isReadable)
        spec.command.append("a")
        #expect(!spec.isReadable)
        spec = TaskSpec(command: [String](repeating: "b", count: TaskSpec.textSizeBytesMax + 1))
        #expect(!spec.isReadable)
        #expect(!TaskSpec(command: []).isReadable)
    }
}

extension TableBench {
    /// Submits a task unless the replica knows it.
    mutating func submit(_ number: UInt64, at index: Int, unlessKnown: Bool) {
        guard replicas[index].table.record(TableBench.task(number)) == nil else { return }
        submit(number, at: index)
    }
}
