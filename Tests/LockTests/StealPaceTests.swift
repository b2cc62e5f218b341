import Model
import Testing

@testable import Lock
@testable import LockHarness

/// The leader's choice of the steal factor.
@Suite struct StealPaceTests {
    private struct Leader {
        var pace = StealPace()
        var now = Instant.zero
        private var index: UInt64 = 1

        /// Grants ten tasks a second, each with `lost` denials; returns each second's last factor.
        mutating func serve(_ seconds: Int, lost: Int, commit: Duration, isOld: Bool = false)
            -> [Int]
        {
            (0..<seconds).map { _ in
                for _ in 0..<10 {
                    (now, index) = (now + .milliseconds(100), index + 1)
                    let token = FencingToken(generation: 1, index: index)
                    let held = LockResult.held(LockBench.id(1), isOld ? .zero : token, .none)
                    pace.count([.granted(token, .first)], commitTime: commit, at: now)
                    for _ in 0..<lost { pace.count([held], commitTime: commit, at: now) }
                    _ = pace.review(until: now + .seconds(20), at: now)
                }
                return pace.factor
            }
        }
    }

    @Test(arguments: [(2, 1), (4, 2), (10, 4), (50, 8), (500, 8)])
    func `the factor doubles every two seconds, as far as the commit time warrants`(
        milliseconds: Int, highest: Int
    ) {
        var leader = Leader()
        let factors = leader.serve(10, lost: 100, commit: .milliseconds(milliseconds))
        let expected = [1, 2, 2, 4, 4, 8, 8, 8, 8, 8].map { min($0, highest) }
        #expect(factors == expected)
    }

    @Test func `a slow lock alone, or requests for an absent holder's task, change nothing`() {
        var leader = Leader()
        #expect(leader.serve(10, lost: 2, commit: .milliseconds(50)).last == 1)
        #expect(leader.serve(10, lost: 9, commit: .milliseconds(50), isOld: true).last == 1)
        #expect(leader.serve(2, lost: 3, commit: .milliseconds(50)).last == 2)
    }

    @Test func `one stall of a fast lock changes nothing`() {
        var leader = Leader()
        _ = leader.serve(1, lost: 3, commit: .milliseconds(1))
        leader.now = leader.now + .milliseconds(500)
        for _ in 0..<1_000 {
            leader.pace.count([.done], commitTime: .milliseconds(450), at: leader.now)
        }
        #expect(leader.serve(4, lost: 3, commit: .milliseconds(1)) == [1, 1, 1, 1])
    }

    @Test(arguments: [(1, 50, [8, 8, 8]), (1, 1, [4, 2, 1]), (0, 50, [4, 2, 1])])
    func `the factor halves once a minute if the lock is fast or no claim is lost`(
        lost: Int, milliseconds: Int, expected: [Int]
    ) {
        var leader = Leader()
        _ = leader.serve(6, lost: 100, commit: .milliseconds(50))
        let factors = leader.serve(180, lost: lost, commit: .milliseconds(milliseconds))
        #expect(factors[58] == 8 && [factors[59], factors[119], factors[179]] == expected)
    }

    @Test(arguments: [0, 1, 3, 8, 16] as [UInt8])
    func `only 1, 2, 4 and 8 are read`(factor: UInt8) {
        let message = try? LockMessage(decoding: [21, factor])
        #expect(message == ([1, 8].contains(factor) ? .stealFactor(Int(factor)) : nil))
    }

    @Test func `renewals bring the factor, a new leader keeps it, and it lapses without one`()
        throws
    {
        let bench = LockBench(seed: 1)
        bench.bootstrap(8)
        bench.delay = .milliseconds(20)
        func factors() -> Set<Int> {
            Set(bench.machines.values.compactMap { $0.node?.stealFactor })
        }
        let leader = try #require(bench.machines.values.first { $0.node?.isLeader == true })
        let deaf = try #require((1...8).first { $0 != leader.number })
        bench.filter = { wire, message in
            if case .stealFactor = message, wire.to == deaf { nil } else { message }
        }
        for task in 1...16 {
            for number in 1...8 { bench.acquire(number, [task]) }
            bench.run(for: .milliseconds(500))
        }
        #expect(factors() == [1, 8])
        bench.filter = nil
        bench.run(for: .seconds(3))
        #expect(factors() == [8])
        bench.step(leader.number, .yieldLeadership)
        bench.run(for: .seconds(15))
        #expect(leader.node?.isLeader == false && factors() == [8])
        bench.isolate(leader.number)
        bench.run(for: .seconds(8))
        #expect(leader.node?.stealFactor == 1)
    }
}
