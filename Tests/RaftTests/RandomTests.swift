import Foundation
import Model
import TestSupport
import Testing

@testable import Raft

/// Random schedules: message loss, duplication and reordering, crashes, slow disks, partitions,
/// membership changes, chunked snapshots and leadership transfers.
@Suite struct RandomTests {
    /// How many schedules are played; `MAGPIE_RAFT_SEEDS=20000` for a long run.
    static let seeds =
        ProcessInfo.processInfo.environment["MAGPIE_RAFT_SEEDS"].flatMap { Int($0) } ?? 120

    /// Seeds that once failed, because only a removed voter could win the election.
    static let found = [530, 575, 882, 1_332]

    @Test(.slow, arguments: Array(0..<seeds) + found.filter { $0 >= seeds })
    func `no schedule breaks safety, and all heals afterwards`(seed: Int) {
        var schedule = RandomSchedule(seed: UInt64(seed))
        schedule.play(steps: 2_500)
        let bench = schedule.bench
        #expect(bench.violations.isEmpty, "seed \(seed): \(bench.violations)")
        let heals = schedule.heals()
        #expect(heals, "seed \(seed): nothing is committed any more\n\(bench.states)")
        #expect(bench.violations.isEmpty, "seed \(seed): \(bench.violations)")
    }

    @Test(arguments: [RaftMutation.votesWithoutLogCheck, .votesTwice, .countsUnpersisted])
    func `a known bug is caught by some schedule`(mutation: RaftMutation) {
        let isCaught = (0..<100).contains { seed in
            var schedule = RandomSchedule(seed: UInt64(seed), mutation: mutation)
            schedule.play(steps: 3_000)
            return !schedule.bench.violations.isEmpty
        }
        #expect(isCaught, "\(mutation) went unnoticed")
    }
}

/// Five nodes, three of which vote at first; what happens next is drawn from the seed.
struct RandomSchedule {
    let bench: RaftBench
    private var proposals: UInt64 = 0
    private var cut: Set<Int> = []

    init(seed: UInt64, mutation: RaftMutation? = nil) {
        bench = RaftBench(seed: seed, mutation: mutation)
        bench.configuration.batchCountMax = 1 + Int(bench.random.next() % 8)
        bench.configuration.inflightMax = 1 + Int(bench.random.next() % 4)
        bench.configuration.chunkSizeBytes = 64
        if seed % 3 == 1 { bench.configuration.quiescenceInterval = .seconds(1) }
        bench.bootstrap([1, 2, 3])
        bench.slowDisks = Set(1...5)
        for number in 4...5 { bench.start(number) }
    }

    mutating func play(steps: Int) {
        for _ in 0..<steps where bench.violations.isEmpty {
            let number = 1 + Int(bench.random.next() % 5)
            let draw = bench.random.next() % 200
            if draw < 156 { transmit(draw, number) } else { act(draw, number) }
        }
    }

    private mutating func transmit(_ draw: UInt64, _ number: Int) {
        switch draw {
        case 0..<110:
            guard !bench.wires.isEmpty else { return }
            // Deliver mostly the oldest message, and a random one in a quarter of the cases.
            let reach = bench.random.next() % 4 == 0 ? bench.wires.count : 1
            let index = Int(bench.random.next() % UInt64(reach))
            let wire = bench.wires[index]
            if cut.contains(wire.from) != cut.contains(wire.to) {
                bench.wires.remove(at: index)
            } else {
                bench.deliver(index)
            }
        case 110..<152: bench.persistOne(number)
        case 152..<154:
            guard !bench.wires.isEmpty else { return }
            bench.wires.remove(at: Int(bench.random.next() % UInt64(bench.wires.count)))
        default:
            guard let wire = bench.wires.randomElement(using: &bench.random) else { return }
            bench.wires.append(wire)
        }
    }

    private mutating func act(_ draw: UInt64, _ number: Int) {
        switch draw {
        case 156..<170: tick(number)
        case 170..<182:
            proposals += 1
            bench.step(number, .propose([UInt8(truncatingIfNeeded: proposals)], context: proposals))
        case 182..<184:
            let pending = bench.writes[number]?.count ?? 0
            bench.crash(number, survivors: Int(bench.random.next() % UInt64(pending + 1)))
            bench.start(number)
        case 184..<187:
            let count = 1 + Int(bench.random.next() % 4)
            let voters = (1...5).shuffled(using: &bench.random).prefix(count).map(RaftBench.id)
            bench.step(number, .proposeMembers(voters: voters))
        case 187..<190:
            guard let engine = bench.engines[number], engine.appliedIndex > 2 else { return }
            let back = bench.random.next() % 3
            let size = 8 + Int(bench.random.next() % 300)
            bench.compact(number, upTo: engine.appliedIndex - min(back, 2), sizeBytes: size)
        case 190..<191:
            let target = RaftBench.id(1 + Int(bench.random.next() % 5))
            bench.step(number, .transferLeadership(target))
        case 191..<192:
            // Occasionally partition the nodes into two groups.
            let isHealed = bench.random.next() % 2 == 0
            cut = isHealed ? [] : Set((1...5).filter { _ in bench.random.next() % 3 == 0 })
        default:
            let isQuiescent = bench.configuration.quiescenceInterval > .zero
            if isQuiescent, draw == 199 { bench.step(number, .doubtLeader) }
            // Send the read to every node in the leader role: one may be a stale leader.
            for number in 1...5 where bench.engines[number]?.role == .leader {
                proposals += 1
                let patience: Duration = isQuiescent && draw > 195 ? .milliseconds(300) : .zero
                bench.step(number, .readIndex(context: proposals, within: patience))
            }
        }
    }

    /// Fires a deadline: usually the earliest, sometimes that of a node whose clock is ahead.
    private mutating func tick(_ number: Int) {
        let due = (1...5).compactMap { number in
            bench.engines[number]?.nextDeadline.map { (number, $0) }
        }
        let first = due.min { $0.1 < $1.1 }?.0
        bench.tick(bench.random.next() % 8 == 0 ? number : first ?? number)
    }

    /// Checks liveness: once faults end, a leader is elected and commits, and all nodes catch up.
    mutating func heals() -> Bool {
        cut = []
        bench.slowDisks = []
        for number in 1...5 {
            while bench.persistOne(number) {}
        }
        let before = bench.checker.commitMax
        for round in 0..<400 {
            bench.now = bench.now + .milliseconds(50)
            for number in 1...5 {
                if let due = bench.engines[number]?.nextDeadline, due <= bench.now {
                    bench.step(number, .deadlineReached)
                }
            }
            bench.exchange(Set(1...5))
            for number in 1...5 where bench.engines[number]?.role == .leader {
                bench.step(number, .propose([UInt8(round & 0xFF)], context: 1))
            }
            bench.exchange(Set(1...5))
            guard let leader = bench.engines.values.first(where: { $0.role == .leader }) else {
                continue
            }
            let isEverywhere = leader.members.everyone.allSatisfy {
                bench.engines[RaftBench.number($0)]?.lastIndex == leader.lastIndex
            }
            if bench.checker.commitMax > before + 3, isEverywhere { return true }
        }
        return false
    }
}
