import Cluster
import Cron
import Lock
import Model

/// Goes through every run of a per-minute schedule, and measures what nodes keep.
///
/// All wall clocks are put forward by a minute as soon as a run has ended, so a year takes a few
/// hours on the nodes' monotonic clocks. The history's limits are scaled to match.
package struct ScheduleSoak {
    /// The largest of each size on any node, by name.
    package typealias Sizes = [(name: String, size: Int)]

    /// How often sizes are measured in each part; the lock's log grows and is compacted in turns.
    private static let samplesPerPart = 4
    /// How long a run may take.
    private static let runTimeMax: Duration = .seconds(10)
    /// Instead of a week, and instead of an hour: about as many runs end in these times.
    private static let retention: Duration = .seconds(1_000)
    private static let keptAtLeast: Duration = .seconds(6)

    private let world: World
    private let schedule = TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63))
    /// How many runs have completed.
    private var runCount = 0

    /// Forms a cluster without faults, and adds the schedule.
    package init(nodeCount: Int, mutation: Mutation? = nil) {
        var scenario = Scenario(seed: 1, nodeCount: nodeCount, taskCount: 0)
        scenario.faultKinds = []
        scenario.mutation = mutation
        world = World(scenario)
        world.isStudy = true
        world.clients.retention = ScheduleSoak.retention
        world.clients.historyCap = (HistoryLimits().countMax ?? .max, ScheduleSoak.keptAtLeast)
        world.form()
        var spec = TaskSpec(command: ["exit", "0"])
        (spec.name, spec.schedule) = ("each-minute", ScheduleSpec(cron: "* * * * *"))
        let request = ScheduleRequest.add(spec, id: schedule, ack: .majority, zone: .utc)
        world.ask(world.machines[0], .schedule(request), for: .meddle)
        world.run(until: world.now + 2_000_000_000)
    }

    /// Goes through runs in ten parts, and reports the largest sizes in each.
    ///
    /// - Throws: When a run does not start exactly once and complete, or a size is clearly larger in
    ///   the second half than in the first. Steady growth would double it.
    package mutating func check(runCount total: Int, report: (Int, Sizes) -> Void) throws(Violation)
    {
        var parts: [Sizes] = []
        for _ in 0..<10 {
            var largest = sizes.map { (name: $0.name, size: 0) }
            for _ in 0..<ScheduleSoak.samplesPerPart {
                try run(count: total / 10 / ScheduleSoak.samplesPerPart)
                largest = zip(largest, sizes).map { ($0.name, max($0.size, $1.size)) }
            }
            parts.append(largest)
            report(runCount, largest)
        }
        for (index, (name, _)) in parts[0].enumerated() {
            let (first, second) = (
                parts[..<5].map { $0[index].size }, parts[5...].map { $0[index].size }
            )
            guard let before = first.max(), let after = second.max(),
                after > before + before / 4 + 2
            else { continue }
            throw Violation(message: "\(name) grew from \(before) to \(after)", time: world.now)
        }
    }

    private mutating func run(count: Int) throws(Violation) {
        for _ in 0..<count {
            // The middle of the next minute, so that no other one begins during the run.
            let shown = world.machines[0].clock.wall(at: world.now).milliseconds
            let due = shown / 60_000 + 1
            for machine in world.machines {
                machine.clock.wallSkew += .milliseconds(due * 60_000 + 30_000 - shown)
            }
            for machine in world.machines {
                world.tell(machine, .wallClock(machine.clock.wall(at: world.now)))
            }
            try finish(RunNames(schedule: schedule).id(due: LocalMinute(due)))
        }
    }

    /// What the nodes keep at this moment.
    private var sizes: Sizes {
        func largest(_ size: (Machine, RunningNode) -> Int) -> Int {
            world.machines.map { machine in machine.node.map { size(machine, $0) } ?? 0 }.max() ?? 0
        }
        return [
            ("table bytes", largest { $1.tableBytes().count }),
            ("lock bytes", largest { $1.lockState.bytes.count }),
            ("collected intervals", largest { $1.lockReplica.collectedIntervalCount }),
            (
                "disk bytes",
                largest { machine, _ in ScheduleSoak.sizeBytes(of: machine.disk.image) }
            ),
            ("logs", largest { machine, _ in machine.logs.count + machine.logCopies.count }),
            ("values in memory", largest { $1.ask { ScheduleSoak.valueCount(in: $0) } }),
        ]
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
        // The simulator's own records would take gigabytes.
        (world.checker, world.log) = (Checker(), StudyLog())
    }

    private static func sizeBytes(of image: DurableImage) -> Int {
        DurableSpace.allCases.flatMap { image[$0] }.reduce(0) { $0 + $1.key.count + $1.value.count }
    }

    /// Counts by reflection, so that no component's state is left out.
    private static func valueCount(in value: Any) -> Int {
        if value is [UInt8] || value is Wide128 { return 1 }
        return Mirror(reflecting: value).children.reduce(1) { $0 + valueCount(in: $1.value) }
    }
}
