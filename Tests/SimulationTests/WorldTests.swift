import Cluster
import Model
import SimulationHarness
import TestSupport
import Testing

@testable import Reports

@Suite struct WorldTests {
    private func scenario(
        seed: UInt64 = 11, nodes: Int = 3, tasks: Int = 30, faults: [FaultKind]
    ) -> Scenario {
        var scenario = Scenario(seed: seed, nodeCount: nodes, taskCount: tasks)
        scenario.faultKinds = faults
        scenario.isSwarm = false
        scenario.safetyPhase = .seconds(12)
        scenario.arrayShare = 0
        return scenario
    }

    @Test(.slow) func `without faults nothing goes wrong, and no lease lapses`() {
        let report = World.run(scenario(faults: []))
        #expect(report.violation == nil)
        #expect(report.counts.incidents.isEmpty)
        #expect(report.counts.lapses == 0)
        #expect(report.states.values.reduce(0, +) == 30)
    }

    @Test(.slow) func `the lock of a large cluster is checked, too`() {
        var scenario = scenario(nodes: 65, tasks: 3, faults: [])
        scenario.safetyPhase = .seconds(1)
        let report = World.run(scenario)
        #expect(report.violation == nil)
        #expect(report.counts.entries > 0)
    }

    @Test func `a cluster of one keeps its promises, too`() {
        let report = World.run(scenario(nodes: 1, tasks: 12, faults: [.crash, .slowdisk]))
        #expect(report.violation == nil)
    }

    @Test(.slow) func `an answer that comes too late is noticed`() {
        var scenario = scenario(tasks: 10, faults: [])
        #expect(World.run(scenario).violation == nil)
        scenario.answerMax = .microseconds(1)
        #expect(World.run(scenario).violation?.message.contains("answered request") == true)
    }

    /// Regression test for a bug found with `simulate run --nodes 1`.
    ///
    /// After an attempt had ended, the only node released the claim before closing the task, and
    /// never claimed it again to close it.
    @Test(
        .slow,
        arguments: [
            (.guardfreeze, 2), (.guardfreeze, 4), (.guardkill, 2), (.freeze, 4), (.freeze, 5),
        ] as [(FaultKind, UInt64)])
    func `a lone node closes what it has reported`(kind: FaultKind, seed: UInt64) {
        var scenario = scenario(seed: seed, nodes: 1, faults: [kind])
        scenario.safetyPhase = .seconds(30)
        #expect(World.run(scenario).violation == nil)
    }

    @Test(
        .slow,
        arguments: [
            [.crash], [.reboot], [.partition, .oneway, .clog], [.fulldisk, .crash],
            [.freeze, .pause, .drift], [.wipe, .crash], [.guardkill], [.guardfreeze, .crash],
            [.upgrade], [.reordering, .reset], [.clone], [.clone, .partition], [.recover],
        ] as [[FaultKind]])
    func `each kind of fault happens and is survived`(kinds: [FaultKind]) {
        var missing = Set(kinds.filter { !$0.isSteady })
        for seed in 11...40 as ClosedRange<UInt64> where !missing.isEmpty {
            var scenario = scenario(seed: seed, nodes: 4, faults: kinds)
            scenario.safetyPhase = .seconds(30)
            let report = World.run(scenario)
            #expect(report.violation == nil)
            #expect(report.faults.kinds == kinds)
            missing.subtract(report.counts.incidents.keys)
        }
        #expect(missing.isEmpty)
    }

    @Test(.slow) func `disks are lost from the beginning`() {
        let isLost = (1...20 as ClosedRange<UInt64>).contains { seed in
            var scenario = scenario(seed: seed, nodes: 5, faults: [.wipe])
            scenario.safetyPhase = .seconds(10)
            return World.run(scenario).counts.incidents[.wipe] != nil
        }
        #expect(isLost)
    }

    @Test(.slow, arguments: [[.freeze], [.crash]] as [[FaultKind]])
    func `without guards a task outlives its lease and runs twice`(kinds: [FaultKind]) {
        func violation(_ seed: UInt64, hasGuard: Bool) -> Violation? {
            var scenario = scenario(seed: seed, faults: kinds)
            scenario.safetyPhase = .seconds(20)
            // Use long tasks, since short ones would end by themselves before the lease does.
            scenario.longTaskShare = 0.6
            scenario.hasGuard = hasGuard
            return World.run(scenario).violation
        }
        let caught = (1...20).first { violation($0, hasGuard: false) != nil }
        #expect(caught != nil, "the missing guard went unnoticed")
        if let caught { #expect(violation(caught, hasGuard: true) == nil) }
    }

    @Test(.slow) func `real signatures change packets, and no promise`() {
        var real = scenario(tasks: 10, faults: [.loss, .crash])
        real.signatures = .ed25519
        let report = World.run(real)
        #expect(report.violation == nil)
        real.signatures = .simulated
        #expect(World.run(real).traceHash != report.traceHash)
    }

    @Test(.slow) func `a trace has a line for every event, and does not change the run`() {
        let scenario = scenario(tasks: 5, faults: [.crash])
        var lines: [String] = []
        let traced = World.run(scenario, sink: { lines.append($0) })
        #expect(lines.count > traced.counts.nodeEvents)
        #expect(lines.contains { $0.contains("incident: crash") })
        #expect(lines.contains { $0.contains("join-request") })
        #expect(World.run(scenario).traceHash == traced.traceHash)
    }

    @Test(.slow) func `swarms leave out kinds of faults, differently for each seed`() {
        var seen: Set<[FaultKind]> = []
        for seed in 0..<20 as Range<UInt64> {
            var random = SeededGenerator(seed: seed)
            let faults = Faults(
                drawnFrom: FaultKind.allCases, isSwarm: true, using: &random)
            #expect(Set(faults.kinds).isSubset(of: Set(FaultKind.allCases)))
            seen.insert(faults.kinds)
        }
        #expect(seen.count > 10)
    }

    @Test(.slow) func `outside a fault storm, a majority of machines is always up`() {
        for seed in 1...12 as ClosedRange<UInt64> {
            var scenario = scenario(seed: seed, nodes: 5, faults: [.crash, .reboot, .freeze])
            // An upgrade from two releases behind stops all nodes at once, and is no fault.
            scenario.isRollingUpgrade = false
            var absent: Set<String> = []
            var most = 0
            let report = World.run(scenario) { line in
                let words = line.split(separator: " ")
                guard words.count > 3, words[1] == "**" else { return }
                if words[3] == "crashes;" { absent.insert(String(words[2])) }
                if words[3] == "starts" { absent.remove(String(words[2])) }
                most = max(most, absent.count)
            }
            #expect(report.violation == nil)
            #expect(report.faults.isStorm || most <= 2)
        }
    }

    @Test(.slow) func `an old copy of a disk comes back, and nothing runs twice for it`() {
        var rollbacks = 0
        for seed in 1...4 as ClosedRange<UInt64> {
            var scenario = scenario(seed: seed, nodes: 5, faults: [.rollback, .reordering])
            scenario.safetyPhase = .seconds(50)
            scenario.retention = .seconds(12)
            let report = World.run(scenario)
            #expect(report.violation == nil)
            rollbacks += report.counts.incidents[.rollback] ?? 0
        }
        #expect(rollbacks > 0)
    }

    @Test(.slow, arguments: [2, 82, 98, 247] as [UInt64])
    func `a disk copy starts elsewhere: the duplicate stops, and nothing runs twice`(
        seed: UInt64
    ) {
        // Each of these seeds has found a bug.
        var scenario = scenario(
            seed: seed, nodes: 5, tasks: 100,
            faults: [.clone, .freeze, .partition, .crash, .oneway, .upgrade, .loss, .delay])
        scenario.safetyPhase = .seconds(30)
        let report = World.run(scenario)
        #expect(report.violation == nil)
        #expect(report.counts.incidents[.clone] ?? 0 > 0)
        #expect(report.counts.clonesStopped > 0)
    }

    @Test(.slow) func `second copies of images are checked against the disks`() {
        let report = World.run(scenario(faults: []))
        #expect(report.violation == nil)
        #expect(report.counts.imageCopies >= 3)
    }

    @Test(.slow) func `acknowledgements are checked again after a disk is gone`() {
        var copies = 0
        var checked = 0
        for seed in 1...4 as ClosedRange<UInt64> {
            var scenario = scenario(seed: seed, nodes: 5, tasks: 100, faults: [.clone])
            scenario.safetyPhase = .seconds(40)
            let report = World.run(scenario)
            #expect(report.violation == nil)
            copies += report.counts.incidents[.clone] ?? 0
            checked += report.counts.acknowledgements
        }
        // Expect more duplicate nodes than runs. Some run must then have started a second
        // duplicate, which destroys the first duplicate's disk.
        #expect(copies > 4)
        #expect(checked > 200)
    }

    struct Left: Sendable, CustomTestStringConvertible {
        var state: TaskState
        var isUnconfirmed = false
        var node: UInt64?
        var mayHold: Bool
        var testDescription: String { "\(state) on \(node ?? 0), \(isUnconfirmed)" }
    }

    @Test(arguments: [
        Left(state: .queued, mayHold: true),
        Left(state: .running, node: 1, mayHold: true),
        Left(state: .running, node: 2, mayHold: false),
        Left(state: .running, node: 3, mayHold: true),
        Left(state: .complete, node: 1, mayHold: false),
        Left(state: .complete, isUnconfirmed: true, node: 2, mayHold: true),
    ])
    func `a lost duplicate may hold tasks that it ran or saw as free`(row: Left) {
        func id(_ number: UInt64) -> NodeID { NodeID(Wide128(high: 0, low: number)) }
        let status = TaskStatus(
            id: TaskID(Wide128(high: 0, low: 1)), state: row.state, spec: TaskSpec(command: ["x"]),
            node: row.node.map(id), attempt: 1, isCancelRequested: false,
            isUnconfirmed: row.isUnconfirmed, submitted: WallTime(milliseconds: 0), reason: "")
        #expect(World.mayHold(status, id(1), evicted: [id(3)]) == row.mayHold)
    }

    @Test(.slow) func `a connected majority goes on without the rest, which then comes back`() {
        var minorities = 0
        for seed in 1...12 as ClosedRange<UInt64> where minorities < 2 {
            let report = World.run(
                scenario(seed: seed, nodes: 5, faults: [.partition, .crash]))
            #expect(report.violation == nil)
            minorities += report.counts.minorities
        }
        #expect(minorities > 0)
    }

    @Test func `leaving out a fault leaves the strength of the others alone`() {
        var one = SeededGenerator(seed: 8)
        var two = SeededGenerator(seed: 8)
        let both = Faults(drawnFrom: [.loss, .drift], isSwarm: false, using: &one)
        let drift = Faults(drawnFrom: [.drift], isSwarm: false, using: &two)
        #expect(both.driftPartsPerBillionMax == drift.driftPartsPerBillionMax)
        #expect(drift.conditions.loss == 0)
        #expect(both.conditions.loss > 0)
    }
}
