import Cluster
import Lock
import Model
import SimulationHarness
import TestSupport
import Testing

/// Seeds of the whole thing; `Scripts/test --all` runs a hundred more through `simulate`.
@Suite(.slow) struct SafetyTests {
    @Test(arguments: [1, 7, 24] as [UInt64])
    func `a cluster under faults keeps its promises`(seed: UInt64) {
        let report = World.run(Scenario(seed: seed, nodeCount: 5, taskCount: 60))
        #expect(report.violation == nil)
        #expect(report.counts.events > 1_000)
    }

    /// The profile `local` has one length of lease, so this takes `lan`, with guards that are slow to follow.
    @Test func `a fresh cluster keeps its promises while its leases are shortened`() {
        var scenario = Scenario(seed: 58, nodeCount: 4, taskCount: 20)
        (scenario.profile, scenario.livenessLimit, scenario.isSwarm) = (.lan, .seconds(900), false)
        #expect(World.run(scenario).violation == nil)
    }

    /// Found by a soak: what a newer node wrote is demanded of all once it is back, and not before.
    ///
    /// Nobody hears the newer node; it acknowledges a task by itself, a client asks another node for
    /// the same task, and a majority without the newer one goes on.
    @Test func `what a node that is away alone wrote is not lost before it is back`() {
        let report = World.run(SafetyTests.found(4_129))
        #expect(report.violation == nil)
        #expect(report.counts.minorities == 1)
    }

    /// Found by a soak: a packet that proves the other life, and what was held until then, are one event.
    @Test func `a daemon that stops answers first what the same event has brought about`() {
        let report = World.run(SafetyTests.found(100_415))
        #expect(report.violation == nil)
        #expect(report.counts.clonesStopped > 0)
    }

    /// Found by a soak: the copy of a newcomer asked for a token of its own, and the answer was meant for
    /// a machine that there is not.
    @Test func `a copy of a node that is no member yet may join`() {
        let report = World.run(SafetyTests.found(202_555))
        #expect(report.violation == nil)
    }

    /// Found by a soak: a machine that stood still was replaced by a person, and was to go on later.
    @Test func `a machine that was replaced is not woken from its former sleep`() {
        let report = World.run(SafetyTests.found(300_284, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// Found by a soak: a newcomer was sent to the one member that it could not reach, for ever; and a copy
    /// of a disk whose node was shut out was to start.
    @Test(arguments: [1_001_748, 1_001_906] as [UInt64])
    func `newcomers and copies are treated as a person would`(seed: UInt64) {
        let report = World.run(SafetyTests.found(seed, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// Found by a soak: a newcomer that nobody knew but its inviter, which was gone; and a copy of an
    /// evicted node's disk, that nobody told since it was elsewhere, or by no voter that it knew.
    @Test(arguments: [1_003_126, 1_002_343, 1_006_836] as [UInt64])
    func `newcomers and copies show where they are, and hear what they need`(seed: UInt64) {
        let report = World.run(SafetyTests.found(seed, without: [.leave, .blackout]))
        #expect(report.violation == nil)
    }

    /// What a soak played when there were no such faults yet: another kind changes all draws.
    private static func found(
        _ seed: UInt64, without later: [FaultKind] = [.evict, .leave, .blackout]
    ) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 200)
        scenario.faultKinds.removeAll(where: later.contains)
        scenario.faultKinds.removeAll { $0 == .damage || $0 == .recover }
        scenario.hasBusyTasks = false
        scenario.features = .initial
        return scenario
    }

    /// Nodes are shut out while links are cut and machines stand still.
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

    /// Nodes leave while links are cut and daemons are killed; each takes its disk with it.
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
        // It takes a disk that fails at the wrong moment, and then a crash: one seed in twenty has both.
        // The search begins at such a seed.
        let isCaught = (31..<231 as Range<UInt64>).contains { seed in
            var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: 60)
            scenario.faultKinds = [.slowdisk, .fulldisk, .crash]
            scenario.isSwarm = false
            scenario.mutation = .driver(mutation)
            return World.run(scenario).violation != nil
        }
        #expect(isCaught, "\(mutation) went unnoticed")
    }

    @Test func `mutations have names of their own`() {
        let names = Mutation.all.map(\.name)
        #expect(Set(names).count == names.count)
        #expect(names.allSatisfy { Mutation(name: $0)?.name == $0 })
        #expect(Mutation(name: "none") == nil)
    }
}
