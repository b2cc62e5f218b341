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

/// A collected task never returns, whichever replica or packet still has it.
@Suite struct TableCollectionTests {
    private func task(_ number: UInt64) -> TaskID { TableBench.task(number) }

    private func gone(_ number: UInt64, in bench: TableBench) -> Bool {
        bench.replicas.allSatisfy { $0.table.record(task(number)) == nil }
    }

    /// Three replicas, ten seconds of retention, and one task that all of them know.
    private func bench(seed: UInt64) -> TableBench {
        var bench = TableBench(seed: seed, count: 3, retention: .seconds(10))
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        return bench
    }

    @Test func `an ended task goes once its retention is over, and not before`() {
        var bench = bench(seed: 1)
        bench.close(1, at: 0)
        bench.settle(rounds: 8)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1))?.outcome != nil })
        bench.settle(rounds: 30)
        #expect(gone(1, in: bench))
        #expect(bench.replicas.allSatisfy { $0.table.collected.intervalCount == 1 })
    }

    @Test func `a task's own retention outranks the node's`() {
        var bench = bench(seed: 2)
        var spec = TaskSpec(command: ["true"])
        spec.retention = .seconds(60)
        bench.step(
            0,
            .submit(
                spec, id: task(2), wall: WallTime(milliseconds: 1), wantedCopies: 1))
        bench.close(1, at: 0)
        bench.close(2, at: 0)
        bench.settle(rounds: 40)
        #expect(gone(1, in: bench))
        #expect(bench.replicas.allSatisfy { $0.table.record(task(2)) != nil })
        bench.settle(rounds: 60)
        #expect(gone(2, in: bench))
    }

    @Test func `a task that a member in reach may lack is kept`() {
        var bench = bench(seed: 3)
        bench.close(1, at: 0)
        // Replica 2 receives nothing, but is not considered dead.
        for _ in 0..<200 {
            bench.now = bench.now + .seconds(1)
            for index in 0...1 { bench.step(index, .deadlineReached) }
            while let packet = bench.packets.first {
                if packet.to == 2 { bench.packets.removeFirst() } else { bench.deliver(0) }
            }
            for index in 0...1 { bench.persistAll(index) }
        }
        #expect(bench.replicas[0].table.record(task(1)) != nil)
        #expect(bench.replicas[1].table.record(task(1)) != nil)
        bench.settle(rounds: 40)
        #expect(gone(1, in: bench))
    }

    @Test func `a stale node that comes back after the collection brings nothing back`() {
        var bench = bench(seed: 4)
        let stale = bench.replicas[2]
        let disk = bench.disks[2]
        bench.close(1, at: 0)
        bench.settle(rounds: 40)
        #expect(gone(1, in: bench))
        bench.now = bench.now + .seconds(100_000)
        bench.replicas[2] = stale
        bench.disks[2] = disk
        bench.attempt(1, token: 7, at: 2)
        bench.settle(rounds: 10)
        #expect(gone(1, in: bench))
        bench.restart(2)
        #expect(bench.replicas[2].table.record(task(1)) == nil)
    }

    @Test func `a restored old disk brings nothing back`() {
        var bench = bench(seed: 5)
        let old = bench.disks[2]
        bench.close(1, at: 0)
        bench.settle(rounds: 40)
        bench.disks[2] = old
        bench.restart(2)
        #expect(bench.replicas[2].table.record(task(1)) != nil)
        bench.settle(rounds: 10)
        #expect(gone(1, in: bench))
    }

    @Test func `all packets ever sent, replayed, bring nothing back`() {
        var bench = TableBench(seed: 6, count: 3, retention: .seconds(10))
        bench.submit(1, at: 0)
        var all: [TableBench.Packet] = []
        func run(_ rounds: Int) {
            for _ in 0..<rounds {
                bench.now = bench.now + .seconds(1)
                for index in bench.replicas.indices { bench.step(index, .deadlineReached) }
                while !bench.packets.isEmpty {
                    all.append(bench.packets[0])
                    bench.deliver(0)
                }
                for index in bench.replicas.indices { bench.persistAll(index) }
            }
        }
        run(3)
        bench.attempt(1, token: 3, at: 1)
        bench.close(1, at: 0)
        run(60)
        #expect(gone(1, in: bench))
        for packet in all {
            for index in bench.replicas.indices {
                bench.step(index, .received(packet.bytes, from: packet.from))
            }
        }
        #expect(gone(1, in: bench))
        bench.settle(rounds: 5)
        #expect(gone(1, in: bench) && bench.isConverged)
    }

    @Test func `a task accepted twice is collected under both births`() {
        var bench = TableBench(seed: 7, count: 3, retention: .seconds(10))
        // The client retries at replica 1, which has not seen the first submission.
        bench.submit(1, at: 0)
        bench.submit(1, at: 1)
        bench.persistAll(1)
        let stale = bench.replicas[1]
        bench.settle(rounds: 5)
        #expect(bench.isConverged)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1))?.births.count == 2 })
        bench.close(1, at: 0)
        bench.settle(rounds: 60)
        #expect(gone(1, in: bench))
        bench.replicas[1] = stale
        bench.settle(rounds: 10)
        #expect(gone(1, in: bench))
    }

    @Test func `a task that comes back under a birth that nobody knew is collected, too`() {
        var bench = TableBench(seed: 7, count: 3, retention: .seconds(10))
        let before = bench.replicas[1]
        // The client retries at replica 1, which is cut off from then on.
        bench.submit(1, at: 1)
        bench.persistAll(1)
        let away = bench.replicas[1]
        bench.replicas[1] = before
        bench.packets = []
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        bench.close(1, at: 0)
        bench.settle(rounds: 60)
        #expect(gone(1, in: bench))
        bench.replicas[1] = away
        #expect(!gone(1, in: bench))
        bench.settle(rounds: 10)
        #expect(gone(1, in: bench))
        #expect(bench.isConverged)
    }

    @Test func `a task that the lock calls collected goes, and no other`() {
        var bench = bench(seed: 12)
        bench.submit(2, at: 0)
        bench.step(0, .collectedElsewhere(task(1)))
        bench.settle(rounds: 10)
        #expect(gone(1, in: bench))
        #expect(!gone(2, in: bench))
    }

    @Test func `a crash between the collection and its write brings nothing back`() {
        for survivors in 0...3 {
            var bench = bench(seed: 8)
            bench.close(1, at: 0)
            bench.settle(rounds: 8)
            for _ in 0..<30 where bench.replicas[0].table.record(task(1)) != nil {
                bench.now = bench.now + .seconds(1)
                for index in bench.replicas.indices { bench.step(index, .deadlineReached) }
                while !bench.packets.isEmpty { bench.deliver(0) }
                for index in 1...2 { bench.persistAll(index) }
                for _ in 0..<survivors { _ = bench.persistOne(0) }
            }
            bench.restart(0)
            bench.settle(rounds: 60)
            #expect(gone(1, in: bench), "\(survivors) writes survived")
        }
    }

    @Test func `a member that is dead holds up nothing`() {
        var bench = bench(seed: 9)
        bench.lose(2)
        bench.close(1, at: 0)
        bench.settle(rounds: 40)
        #expect(bench.replicas[0].table.record(task(1)) == nil)
        #expect(bench.replicas[1].table.record(task(1)) == nil)
    }

    /// Advances time in half-minute steps; with `lastRefuses`, the last replica's writes fail.
    private func pass(_ span: Duration, in bench: inout TableBench, lastRefuses: Bool) {
        let end = bench.now + span
        while bench.now < end {
            for pause in [.seconds(30), .milliseconds(3)] as [Duration] {
                bench.now = bench.now + pause
                for index in bench.replicas.indices { bench.step(index, .deadlineReached) }
                while !bench.packets.isEmpty { bench.deliver(0) }
                for index in 0...1 { bench.persistAll(index) }
                while !bench.pending[2].isEmpty {
                    if lastRefuses { bench.refuseOne(2) } else { _ = bench.persistOne(2) }
                }
            }
        }
    }

    @Test func `a member whose disk refuses writes holds up the collection for a while only`() {
        var bench = bench(seed: 10)
        // Hours in which there is nothing to write must not count as a stalled disk.
        pass(TableConfiguration.stallWait * 2, in: &bench, lastRefuses: false)
        bench.close(1, at: 0)
        pass(TableConfiguration.stallWait * 0.9, in: &bench, lastRefuses: true)
        #expect((0...1).allSatisfy { bench.replicas[$0].table.record(task(1)) != nil })
        #expect(bench.stalls.isEmpty)
        pass(TableConfiguration.stallWait * 0.3, in: &bench, lastRefuses: true)
        #expect((0...1).allSatisfy { bench.replicas[$0].table.record(task(1)) == nil })
        // The disk is now known to be stalled, so later tasks are collected without the long wait.
        bench.submit(2, at: 0)
        bench.close(2, at: 0)
        pass(.seconds(600), in: &bench, lastRefuses: true)
        #expect((0...1).allSatisfy { bench.replicas[$0].table.record(task(2)) == nil })
        #expect(!bench.stalls.isEmpty)
        #expect(bench.stalls.values.allSatisfy { $0 == [TableBench.id(2)] })

        // The disk recovers, so collection waits for that node again.
        bench.submit(3, at: 0)
        pass(.seconds(600), in: &bench, lastRefuses: false)
        #expect(bench.isConverged)
        bench.close(3, at: 0)
        pass(.seconds(600), in: &bench, lastRefuses: true)
        #expect((0...1).allSatisfy { bench.replicas[$0].table.record(task(3)) != nil })
    }

    // MARK: Restarts

    /// Three replicas that keep ended tasks for an hour, and a task that has ended on all of them.
    private func benchWithEnded(seed: UInt64, wall: WallTime = WallTime(milliseconds: 5))
        -> TableBench
    {
        var bench = TableBench(seed: seed, count: 3)
        bench.submit(1, at: 0)
        bench.settle(rounds: 3)
        let outcome = TaskOutcome(kind: .complete)
        bench.step(0, .close(task(1), outcome, token: nil, wall: wall))
        bench.settle(rounds: 3)
        return bench
    }

    /// Runs all nodes for `span`, then restarts them after a day of downtime.
    private func live(_ span: Duration, in bench: inout TableBench) {
        pass(span, in: &bench, lastRefuses: false)
        bench.now = bench.now + .seconds(86_400)
        for index in bench.replicas.indices { bench.restart(index) }
    }

    @Test func `a retention longer than any one uptime still ends, and not early`() {
        var bench = benchWithEnded(seed: 13)
        for _ in 0..<2 { live(.seconds(1_300), in: &bench) }
        pass(.seconds(900), in: &bench, lastRefuses: false)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1)) != nil })
        for _ in 0..<2 { live(.seconds(1_300), in: &bench) }
        #expect(gone(1, in: bench))
    }

    @Test(arguments: [-1, 1] as [Int64])
    func `a wall clock that is a year off collects nothing early`(years: Int64) {
        let now: Int64 = 1_800_000_000_000
        let wall = WallTime(milliseconds: now + years * 365 * 86_400_000)
        var bench = benchWithEnded(seed: 14, wall: wall)
        live(.seconds(1_700), in: &bench)
        pass(.seconds(1_700), in: &bench, lastRefuses: false)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1)) != nil })
    }

    @Test func `tasks that ended before nodes tracked uptime are collected on time too`() throws {
        var bench = benchWithEnded(seed: 15)
        let record = try #require(bench.replicas[0].table.record(task(1)))
        for index in bench.replicas.indices {
            bench.disks[index][.task] = [task(1).value.bytes: TaskDelta(record).encoded]
            bench.restart(index)
        }
        #expect(bench.replicas.allSatisfy { $0.table.damagedRows == 0 })
        for _ in 0..<2 { live(.seconds(1_300), in: &bench) }
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1)) != nil })
        for _ in 0..<2 { live(.seconds(1_300), in: &bench) }
        #expect(gone(1, in: bench))
    }

    @Test
    func `tracking uptime costs few writes, and none without an ended task`() {
        for hasEnded in [false, true] {
            var bench = TableBench(seed: 16, count: 1, retention: .seconds(30 * 86_400))
            bench.submit(1, at: 0)
            if hasEnded { bench.close(1, at: 0) }
            bench.settle(rounds: 3)
            var count = 0
            for _ in 0..<1_440 {
                bench.now = bench.now + .seconds(60)
                bench.step(0, .deadlineReached)
                count += bench.pending[0].count
                bench.persistAll(0)
            }
            #expect(hasEnded ? (10...30).contains(count) : count == 0, "\(count) writes in a day")
        }
    }
}
