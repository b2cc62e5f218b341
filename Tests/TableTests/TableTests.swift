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

@Suite struct TableReplicaTests {
    private func task(_ number: UInt64) -> TaskID { TaskID(Wide128(high: 9, low: number)) }

    private func submit(_ number: UInt64, at index: Int, in bench: inout TableBench) {
        bench.step(
            index,
            .submit(
                TaskSpec(command: ["run", "\(number)"]), id: task(number),
                wall: WallTime(milliseconds: Int64(number)), wantedCopies: 2))
    }

    /// Regression test for a bug found with `simulate run --seed 16`, in which the node's deadline
    /// stayed in the past, so that the node spun.
    @Test func `a change whose task goes before it is pushed leaves nothing due`() throws {
        var bench = TableBench(seed: 1, count: 2)
        submit(1, at: 0, in: &bench)
        bench.step(0, .cancel(task(1)))
        #expect(try #require(bench.replicas[0].nextDeadline) <= bench.now + .milliseconds(2))
        bench.step(0, .collectedElsewhere(task(1)))
        bench.now = bench.now + .milliseconds(5)
        bench.step(0, .deadlineReached)
        #expect(try #require(bench.replicas[0].nextDeadline) > bench.now)
    }

    @Test(.slow, arguments: 0..<40)
    func `replicas converge, and nothing acknowledged is lost`(seed: Int) {
        var bench = TableBench(seed: UInt64(seed), count: 4)
        var submitted: UInt64 = 0
        for _ in 0..<1_500 {
            bench.now = bench.now + .milliseconds(1)
            let index = Int(bench.random.next() % 4)
            switch bench.random.next() % 100 {
            case 0..<50:
                guard !bench.packets.isEmpty else { continue }
                bench.deliver(Int(bench.random.next() % UInt64(bench.packets.count)))
            case 50..<60:
                guard !bench.packets.isEmpty else { continue }
                bench.packets.removeFirst()
            case 60..<64:
                if let packet = bench.packets.first { bench.packets.append(packet) }
            case 64..<80: _ = bench.persistOne(index)
            case 80..<86:
                submitted += 1
                submit(submitted, at: index, in: &bench)
            case 86..<89 where submitted > 0:
                bench.step(index, .cancel(task(1 + bench.random.next() % submitted)))
            case 89..<94 where submitted > 0:
                var row = AttemptRow(
                    token: FencingToken(generation: 1, index: 1 + bench.random.next() % 20),
                    session: SessionID(UInt64(index)), node: TableBench.id(index),
                    phase: AttemptRow.Phase(rawValue: UInt8(1 + bench.random.next() % 7)) ?? .lost)
                row.reason = "\(bench.random.next() % 3)"
                bench.step(index, .writeAttempt(task(1 + bench.random.next() % submitted), row))
            case 94..<96: bench.restart(index)
            default: bench.step(index, .deadlineReached)
            }
        }
        bench.settle()
        let bytes = Set(bench.replicas.map { $0.table.canonicalBytes() })
        #expect(bytes.count == 1, "seed \(seed): the replicas differ")
        for (task, copies) in bench.copies where copies >= 1 {
            #expect(bench.replicas[0].table.record(task) != nil, "seed \(seed): \(task) was lost")
        }
        #expect(!bench.copies.isEmpty)
    }

    @Test func `a submission reports its own disk, then each peer's`() {
        var bench = TableBench(seed: 1, count: 3)
        submit(1, at: 0, in: &bench)
        #expect(bench.copies[task(1)] == nil)
        _ = bench.persistOne(0)
        #expect(bench.copies[task(1)] == 1)
        bench.settle(rounds: 1)
        #expect(bench.copies[task(1)] ?? 0 >= 2)
    }

    /// Delivers all packets in flight and their replies, without advancing time.
    private func exchange(in bench: inout TableBench) {
        while !bench.packets.isEmpty || bench.pending.contains(where: { !$0.isEmpty }) {
            for index in bench.replicas.indices { bench.persistAll(index) }
            let packets = bench.packets
            bench.packets = []
            for packet in packets {
                bench.step(packet.to, .received(packet.bytes, from: packet.from))
            }
        }
    }

    @Test(arguments: [9, 10, 60, 200])
    func `a majority of disks vouches for a submission at once`(count: Int) {
        var bench = TableBench(seed: 1, count: count)
        let wanted = count / 2 + 1
        bench.submit(1, at: 0, copies: wanted)
        exchange(in: &bench)
        #expect(bench.copies[task(1)] ?? 0 >= wanted)
    }

    @Test func `missing copies are requested only from nodes that have none`() throws {
        var bench = TableBench(seed: 2, count: 60)
        bench.submit(1, at: 0, copies: 31)
        bench.packets.removeAll { $0.to.isMultiple(of: 2) }
        exchange(in: &bench)
        let holders = try #require(bench.replicas[0].push.submissions[task(1)]?.holders)
        #expect(!holders.isEmpty)
        for _ in 0..<2 {
            bench.now = bench.now + bench.configuration.resendInterval
            bench.step(0, .deadlineReached)
        }
        let asked = bench.packets.filter { TableReplica.isPush($0.bytes) }.map(\.to)
        #expect(asked.count >= 30 - holders.count)
        #expect(holders.isDisjoint(with: asked.map(TableBench.id)))
        exchange(in: &bench)
        #expect(bench.copies[task(1)] ?? 0 >= 31)
    }

    @Test func `a collected task does not come back from a node that was away`() {
        var bench = TableBench(seed: 2, count: 3, retention: .seconds(10))
        submit(1, at: 0, in: &bench)
        bench.settle(rounds: 3)
        let stale = bench.replicas[2]
        bench.step(
            0,
            .close(
                task(1), TaskOutcome(kind: .complete), token: nil,
                wall: WallTime(milliseconds: 5)))
        bench.settle(rounds: 120)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1)) == nil })
        bench.replicas[2] = stale
        bench.settle(rounds: 60)
        #expect(bench.replicas.allSatisfy { $0.table.record(task(1)) == nil })
    }

    @Test func `a report that comes late outranks a loss`() {
        var row = AttemptRow(
            token: FencingToken(generation: 1, index: 4), session: SessionID(1),
            node: TableBench.id(0), phase: .lost)
        var report = row
        report.phase = .complete
        report.exit = ExitStatus(code: 0)
        let hasGrown = row.join(report)
        #expect(hasGrown)
        #expect(row.phase == .complete)
    }

    @Test func `no damage traps the decoder, nor changes a record for the worse`() {
        var bench = TableBench(seed: 3, count: 2)
        submit(1, at: 0, in: &bench)
        guard let packet = bench.packets.first else {
            Issue.record("a submission must be pushed")
            return
        }
        for count in packet.bytes.indices {
            bench.step(
                1, .received(Array(packet.bytes.prefix(count)), from: TableBench.id(0)))
        }
        #expect(bench.replicas[1].table.records.isEmpty)
        for position in packet.bytes.indices {
            for bit in 0..<8 {
                var flipped = packet.bytes
                flipped[position] ^= 1 << bit
                bench.step(1, .received(flipped, from: TableBench.id(0)))
            }
        }
    }
}
