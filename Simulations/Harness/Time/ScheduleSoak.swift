import Cluster
import Cron
import Model

/// Simulates every run of a per-minute schedule, and measures how much state the nodes keep.
///
/// All wall clocks are put forward by a minute as soon as a run has ended, so a year takes a few
/// hours on the nodes' monotonic clocks. The history's limits are scaled to match.
package struct ScheduleSoak {
    /// For each named measure of state size, its largest value on any node.
    package typealias Sizes = [(name: String, size: Int)]

    /// How often sizes are sampled in each tenth of the soak.
    ///
    /// One sample would not do, since the lock's log grows and shrinks with compaction.
    private static let samplesPerPart = 16
    /// The leak check lets each component gain at least this many in-memory values.
    ///
    /// Some growth is normal: some queues are compacted only now and then, and the queue for
    /// priority ageing takes days to fill.
    private static let valuesMargin = 1_000
    /// The minimum length of a soak.
    ///
    /// Each scheduled run sets a ten-minute timer, and the earliest of those timers must fire
    /// before the soak is half over.
    private static let checkTimeMin: Duration = .seconds(1_500)
    /// How long a run may take.
    private static let runTimeMax: Duration = .seconds(10)
    /// Ended runs are kept for `retention`, or only for `keptAtLeast` if the history is full.
    ///
    /// The production values, a week and an hour, are scaled down so that a short soak reaches a
    /// steady state.
    private static let retention: Duration = .seconds(300)
    private static let keptAtLeast: Duration = .seconds(6)

    private let world: World
    private let schedule = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))
    /// How many runs have completed.
    private var runCount = 0

    /// Forms a cluster without faults, and adds the schedule.
    package init(nodeCount: Int) {
        var scenario = Scenario(seed: 1, nodeCount: nodeCount, taskCount: 0)
        scenario.faultKinds = []
        world = World(scenario)
        world.isStudy = true
        world.clients.retention = ScheduleSoak.retention
        world.clients.historyCap = (HistoryLimits().countMax ?? .max, ScheduleSoak.keptAtLeast)
        world.form()
        var spec = TaskSpec(command: ["exit", "0"])
        (spec.name, spec.schedule) = ("each-minute", ScheduleSpec(cron: "* * * * *"))
        let request = ScheduleRequest.add(spec, id: schedule, ack: .majority, zone: .utc)
        world.ask(world.machines[0], schedule: request, for: .meddle)
        world.run(until: world.now + 2_000_000_000)
    }

    /// Simulates `total` scheduled runs in ten equal batches, and reports the peak sizes of the
    /// nodes' state in each batch.
    ///
    /// - Throws: If a run does not start exactly once and complete, or if a size is clearly larger
    ///   in the last five batches than in the first five. Steady growth would double it.
    package mutating func check(runCount total: Int, report: (Int, Sizes) -> Void)
        throws(Violation)
    {
        var halves: [[String: Int]] = [[:], [:]]
        for part in 0..<10 {
            var largest: [String: Int] = [:]
            for _ in 0..<ScheduleSoak.samplesPerPart {
                try run(
                    count: total / 10 / ScheduleSoak.samplesPerPart,
                    eachAtLeast: ScheduleSoak.checkTimeMin / total)
                for machine in world.machines {
                    largest.merge(StateSize.stored(on: machine), uniquingKeysWith: max)
                }
            }
            var components: [String: Int] = [:]
            for machine in world.machines {
                components.merge(StateSize.inMemory(on: machine), uniquingKeysWith: max)
            }
            largest["values in memory"] = components.values.reduce(0, +)
            report(runCount, largest.sorted { $0.key < $1.key }.map { ($0.key, $0.value) })
            halves[part / 5].merge(
                largest.merging(components, uniquingKeysWith: max), uniquingKeysWith: max)
        }
        let valuesMargin = max(ScheduleSoak.valuesMargin, total / 100)
        let growth = halves[1].sorted { $0.key < $1.key }.compactMap { name, after in
            let before = halves[0][name] ?? 0
            let margin = before / 4 + (name.hasPrefix("values") ? valuesMargin : 1)
            return after > before + margin ? "\(name) grew from \(before) to \(after)" : nil
        }
        guard !growth.isEmpty else { return }
        throw Violation(message: growth.joined(separator: "; "), time: world.now)
    }

    private mutating func run(count: Int, eachAtLeast pace: Duration) throws(Violation) {
        for _ in 0..<count {
            let next = world.now + pace.nanoseconds
            // Jump to the middle of the next minute, so that no other minute begins during the run.
            let shown = world.machines[0].clock.wall(at: world.now).milliseconds
            let due = shown / 60_000 + 1
            for machine in world.machines {
                machine.clock.wallSkew += .milliseconds(due * 60_000 + 30_000 - shown)
            }
            for machine in world.machines {
                world.tell(machine, .wallClock(machine.clock.wall(at: world.now)))
            }
            try finish(RunNames(schedule: schedule).id(due: LocalMinute(due)))
            world.run(until: next)
        }
    }

    private mutating func finish(_ run: TaskID) throws(Violation) {
        let end = world.now + ScheduleSoak.runTimeMax.nanoseconds
        while world.checker.violation == nil, world.now < end,
            !world.machines.allSatisfy({ $0.node?.hasEnded(run) == true })
        {
            world.run(until: world.now + 20_000_000)
        }
        runCount += 1
        if world.counts.starts != runCount || world.machines[0].node?.task(run)?.state != .complete
        {
            world.checker.fail("run \(runCount) did not start once and complete", at: world.now)
        }
        if let violation = world.checker.violation { throw violation }
        // Reset the simulator's own records, which would otherwise grow to gigabytes.
        (world.checker, world.log) = (Checker(), StudyLog())
    }
}
