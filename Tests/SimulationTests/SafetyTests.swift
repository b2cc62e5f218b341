import Cluster
import Gossip
import Lock
import Model
import SimulationHarness
import TestSupport
import Testing

/// Whole-cluster simulations; `Scripts/test --all` runs a hundred more seeds through `simulate`.
@Suite(.slow) struct SafetyTests {
    @Test(arguments: [1, 7, 24] as [UInt64])
    func `a cluster under faults keeps its promises`(seed: UInt64) {
        let report = World.run(Scenario(seed: seed, nodeCount: 5, taskCount: 60))
        #expect(report.violation == nil)
        #expect(report.counts.events > 1_000)
    }

    /// Uses the `lan` profile, since the `local` profile never shortens leases; the simulated
    /// guards are slow.
    @Test func `a fresh cluster keeps its promises while its leases are shortened`() {
        var scenario = Scenario(seed: 58, nodeCount: 4, taskCount: 20)
        (scenario.profile, scenario.livenessLimit, scenario.isSwarm) = (.lan, .seconds(900), false)
        #expect(World.run(scenario).violation == nil)
    }

    /// Regression test from a soak run: an isolated node's writes need to reach all nodes only
    /// after it has reconnected.
    ///
    /// A node of a newer version is cut off, and accepts a task without any peer. A client submits
    /// the same task to another node, and the majority carries on without the newer version's
    /// fields.
    @Test func `an isolated node's writes do not count as lost before it returns`() {
        let report = World.run(SafetyTests.found(4_129))
        #expect(report.violation == nil)
        #expect(report.counts.minorities == 1)
    }

    /// Regression test from a soak run: one packet both unblocked a daemon's pending replies and
    /// made it stop because it was a duplicate.
    @Test func `a stopping daemon first sends the replies that the same event produced`() {
        let report = World.run(SafetyTests.found(100_415))
        #expect(report.violation == nil)
        #expect(report.counts.clonesStopped > 0)
    }

    /// Regression test from a soak run: a duplicate of a joining node requested a join token for
    /// itself, and the simulator sent the reply to a nonexistent machine.
    @Test func `a copy of a node that is no member yet may join`() {
        let report = World.run(SafetyTests.found(202_555))
        #expect(report.violation == nil)
    }

    /// Regression test from a soak run, in which an operator replaced a frozen machine whose thaw
    /// was still scheduled.
    @Test func `a replaced machine ignores the thaw scheduled for its predecessor`() {
        let report = World.run(SafetyTests.found(300_284, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// Regression tests for two simulator bugs found in soak runs.
    ///
    /// The simulator kept pointing a joiner at the only node that the joiner could not reach. It
    /// also started a node from a copy of an evicted node's disk.
    @Test(arguments: [1_001_748, 1_001_906] as [UInt64])
    func `the simulator treats joiners and disk copies as an operator would`(seed: UInt64) {
        let report = World.run(SafetyTests.found(seed, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// Regression tests for two bugs found in soak runs.
    ///
    /// First, a joiner's sponsor was lost before any other node knew of the joiner. Second, a node
    /// started from a copy of an evicted node's disk never learned of the eviction, because it had
    /// a new address or knew no current voter.
    @Test(arguments: [1_003_126, 1_002_343, 1_006_836] as [UInt64])
    func `joiners and disk copies announce their address, and learn what they need`(seed: UInt64) {
        let report = World.run(SafetyTests.found(seed, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// The scenario in which a soak run found a bug.
    ///
    /// Fault kinds that were added later are left out, since they would change all random draws.
    private static func found(
        _ seed: UInt64, without later: [FaultKind] = [.evict, .leave, .blackout]
    ) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 200)
        scenario.faultKinds.removeAll(where: later.contains)
        scenario.faultKinds.removeAll { $0 == .damage || $0 == .recover }
        scenario.hasBusyTasks = false
        (scenario.fileScale, scenario.arrayShare) = (0, 0)
        (scenario.isRollingUpgrade, scenario.hasTimedWork) = (false, false)
        return scenario
    }

    /// Nodes are evicted during partitions and machine freezes.
    @Test func `no task runs twice when nodes are evicted under faults`() {
        var evictions = 0
        for seed in 11...60 as ClosedRange<UInt64> where seed <= 16 || evictions < 2 {
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 60)
            scenario.faultKinds = [.evict, .partition, .crash, .freeze, .loss]
            scenario.isSwarm = false
            let report = World.run(scenario)
            #expect(report.violation == nil)
            evictions += report.counts.incidents[.evict] ?? 0
        }
        #expect(evictions >= 2)
    }

    /// Nodes leave while links are cut and daemons are killed, and the data on their disks is lost.
    @Test func `no task is lost when nodes leave under faults`() {
        var leaves = 0
        for seed in 11...60 as ClosedRange<UInt64> where seed <= 16 || leaves < 4 {
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 60)
            scenario.faultKinds = [.leave, .partition, .crash, .loss]
            scenario.isSwarm = false
            let report = World.run(scenario)
            #expect(report.violation == nil)
            leaves += report.counts.departures
        }
        #expect(leaves >= 4)
    }

    @Test func `upgraded nodes refuse those two releases behind, and all come up whole`() {
        func runs(with mutation: GossipMutation?) -> [RunReport] {
            (1...4).map { seed in
                var scenario = Scenario(seed: UInt64(seed), nodeCount: 5, taskCount: 40)
                (scenario.faultKinds, scenario.isSwarm) = ([.upgrade, .crash, .loss], false)
                (scenario.isRollingUpgrade, scenario.arrayShare) = (true, 0)
                scenario.mutation = mutation.map { .gossip($0) }
                return World.run(scenario)
            }
        }
        let reports = runs(with: nil)
        #expect(reports.compactMap(\.violation?.message) == [])
        #expect(reports.contains { $0.counts.packetsToOlderNodes > 0 })
        let problems = runs(with: .hearsOldReleases).compactMap(\.violation?.message)
        #expect(problems.contains { $0.contains("too old") })
    }

    @Test func `the same seed plays the same, another one does not`() {
        func hash(_ seed: UInt64) -> UInt64 {
            World.run(Scenario(seed: seed, nodeCount: 3, taskCount: 20)).traceHash
        }
        #expect(hash(5) == hash(5))
        #expect(hash(5) != hash(6))
    }

    @Test(arguments: [LockMutation.repeatsToken, .grantsHeldTasks, .expiresAtOnce])
    func `a broken rule is noticed within fifty seeds`(mutation: LockMutation) {
        let isCaught = (0..<50 as Range<UInt64>).contains { seed in
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 40)
            scenario.mutation = .lock(mutation)
            return World.run(scenario).violation != nil
        }
        #expect(isCaught, "\(mutation) went unnoticed")
    }

    @Test func `a node that steals while its tasks use all its CPU is noticed within fifty seeds`()
    {
        let violations = (0..<50 as Range<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 100)
            scenario.mutation = .node(.ignoresMeasuredUse)
            return World.run(scenario).violation
        }
        #expect(violations.first { _ in true }?.message.contains("use all its CPU") == true)
    }

    @Test(arguments: 0..<8 as Range<UInt64>)
    func `slow start holds under faults, and every task ends`(seed: UInt64) {
        var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
        scenario.namesNoLimits = true
        #expect(World.run(scenario).violation?.message == nil)
    }

    @Test func `a node without slow start is noticed within fifty seeds`() {
        let violations = (0..<50 as Range<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 60)
            (scenario.namesNoLimits, scenario.mutation) = (true, .node(.skipsSlowStart))
            return World.run(scenario).violation
        }
        #expect(violations.first { _ in true }?.message.contains("unmeasured tasks") == true)
    }

    @Test func `a node that fails a task for giving way is noticed within fifty seeds`() {
        let violations = (0..<50 as Range<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 3, taskCount: 100)
            scenario.mutation = .node(.failsDisplacedTasks)
            return World.run(scenario).violation
        }
        #expect(violations.first { _ in true }?.message.contains("no attempt failed") == true)
    }

    @Test(arguments: DriverMutation.allCases)
    func `a broken driver is noticed within two hundred seeds`(mutation: DriverMutation) {
        // The bug needs a badly timed disk failure followed by a crash, which occurs in one seed in
        // twenty. The search begins at such a seed.
        let isCaught = (31..<231 as Range<UInt64>).contains { seed in
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 60)
            scenario.faultKinds = [.slowdisk, .fulldisk, .crash]
            scenario.isSwarm = false
            scenario.mutation = .driver(mutation)
            return World.run(scenario).violation != nil
        }
        #expect(isCaught, "\(mutation) went unnoticed")
    }

    @Test(arguments: [
        (Mutation.table(.acknowledgesWaitingBatch), "disks hold it"),
        (.table(.advertisesWaitingBatch), "its disk lacks it"),
        (.lock(.claimsOnUnstoredLease), "no valid lease on its disk"),
    ])
    func `a write that is put off for too long is noticed within twenty seeds`(
        mutation: Mutation, message: String
    ) {
        let violations = (0..<20 as Range<UInt64>).lazy.compactMap { seed in
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 60)
            (scenario.faultKinds, scenario.isSwarm, scenario.mutation) = ([.crash], false, mutation)
            return World.run(scenario).violation
        }
        #expect(violations.first { _ in true }?.message.contains(message) == true)
    }

    @Test func `mutations have names of their own`() {
        let names = Mutation.all.map(\.name)
        #expect(Set(names).count == names.count)
        #expect(names.allSatisfy { Mutation(name: $0)?.name == $0 })
        #expect(Mutation(name: "none") == nil)
    }
}
