import Testing

@testable import Raft

/// When a disk is rolled back to an earlier state, Raft guarantees nothing, but the engine must
/// keep running.
@Suite struct RollbackTests {
    @Test func `the same leader resends the entries that a follower's disk lost`() {
        let bench = RaftBench(seed: 1)
        bench.bootstrap([1, 2, 3])
        bench.tick(1)
        bench.exchange([1, 2, 3])
        let copy = bench.disks[3]
        for _ in 0..<5 { bench.step(1, .propose([1], context: 1)) }
        bench.exchange([1, 2, 3])
        let last = bench.engines[1]?.lastIndex ?? 0
        #expect(bench.engines[3]?.lastIndex == last)
        bench.crash(3)
        bench.disks[3] = copy
        bench.start(3)
        #expect((bench.engines[3]?.lastIndex ?? 0) < last)
        bench.step(1, .propose([1], context: 1))
        bench.exchange([1, 2, 3])
        #expect(bench.engines[1]?.role == .leader)
        #expect(bench.engines[3]?.lastIndex == last + 1)
        // Node 3 counts toward the quorum again: node 2 is not needed.
        bench.step(1, .propose([1], context: 1))
        bench.exchange([1, 3])
        #expect(bench.engines[1]?.commitIndex == last + 2)
    }
}
