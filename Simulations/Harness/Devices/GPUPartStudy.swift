import Cluster
import Model
import NodeInspection

/// Runs small and whole-card tasks on two nodes with two GPUs of 80 GB each, with the real core.
package struct GPUPartStudy {
    /// Completion times of one kind of task, from submission to end, in seconds.
    package struct Times {
        /// The mean over the tasks.
        package let mean: Double
        /// The longest.
        package let longest: Double
    }

    /// How many small tasks are submitted at once.
    package static let smallCount = 40
    /// How many whole-card tasks a colleague submits, one a minute.
    package static let wholeCount = 6

    /// The small tasks, which need 8 GB for a minute.
    package let small: Times
    /// The whole-card tasks, which run for two minutes.
    package let whole: Times
    /// The first violated invariant, if any.
    package let violation: Violation?

    /// Runs the study; the small tasks take whole cards if `slowdown` is `nil`.
    ///
    /// Otherwise they take parts, and run that many times as long, since they share a card's time.
    package init(slowdown: Double?, seed: UInt64) {
        var scenario = Scenario(seed: seed, nodeCount: 2, taskCount: 0)
        (scenario.faultKinds, scenario.isSwarm, scenario.profile) = ([], false, .lan)
        scenario.capacity = Resources(cpuMillis: 32_000, memoryBytes: 256 << 30)
        let world = World(scenario)
        (world.devices.fixed, world.parts.isOn) = (Array(DeviceWorkload.installed[1...2]), true)
        world.form()
        world.run(until: world.now + 5_000_000_000)
        let small = (0..<Self.smallCount).map {
            world.plan(
                "ana", seconds: 60 * (slowdown ?? 1), part: slowdown == nil ? 0 : 8 << 10,
                after: .milliseconds(50 * $0))
        }
        let whole = (0..<Self.wholeCount).map {
            world.plan("ben", seconds: 120, part: 0, after: .seconds(10 + 60 * $0))
        }
        let end = world.now + Duration.seconds(7_200).nanoseconds
        while world.checker.violation == nil, world.now < end,
            world.clients.jobs.contains(where: { $0.started == nil })
        {
            world.run(until: world.now + 10_000_000_000)
        }
        func times(_ numbers: [Int]) -> Times {
            let all = numbers.map { number -> Double in
                let job = world.clients.jobs[number]
                let waited = (job.started ?? end) - (job.submitted ?? 0)
                let seconds: Double = Double(job.spec.command[1]) ?? 0
                return Double(waited) / 1e9 + seconds
            }
            return Times(mean: all.reduce(0, +) / Double(all.count), longest: all.max() ?? 0)
        }
        (self.small, self.whole, violation) = (times(small), times(whole), world.checker.violation)
    }
}

extension World {
    /// Plans a task with a part of this many MiB, or else a whole GPU; returns its job's number.
    fileprivate func plan(_ submitter: String, seconds: Double, part: UInt32, after: Duration)
        -> Int
    {
        var spec = TaskSpec(command: ["sleep", "\(seconds)"])
        spec.resources = Resources(cpuMillis: 1_000, memoryBytes: 1 << 30)
        spec.resources.gpuMebibytes = part
        spec.resources.counts[ResourceCounts.gpu] = part == 0 ? 1 : 0
        spec.submitter = submitter
        let due = now + after.nanoseconds
        let id = TaskID(at: VirtualClock().wall(at: due), using: &clients.random)
        let number = clients.add(Job(id: id, spec: spec))
        queue.insert(.client(.submit(number)), at: due)
        return number
    }
}
