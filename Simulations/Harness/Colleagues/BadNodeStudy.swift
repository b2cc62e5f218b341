import Cluster
package import Model
import NodeInspection

/// Runs single tasks on five nodes, beside a node or a script that fails everything.
package struct BadNodeStudy {
    /// What goes wrong.
    package enum Trouble: Sendable {
        /// Every container fails at once on the first node.
        case node
        /// A colleague submits a script that fails at once on every node.
        case script
    }

    /// How many single tasks of a working program are submitted.
    package static let taskCount = 200

    /// How many of them completed.
    package let completeCount: Int
    /// Their mean wait for a start, in seconds.
    package let meanWait: Double
    /// The nodes that have said that tasks keep failing on them.
    package let blamed: Set<String>
    /// The first violated invariant, if any.
    package let violation: Violation?

    /// Runs the study; the tasks arrive within ten seconds, as from a shell's loop.
    package init(_ trouble: Trouble, seed: UInt64, mutation: NodeMutation? = nil) {
        var scenario = Scenario(seed: seed, nodeCount: 5, taskCount: Self.taskCount)
        (scenario.faultKinds, scenario.isSwarm) = ([], false)
        scenario.mutation = mutation.map(Mutation.node)
        let world = World(scenario)
        world.colleagues.isFirstBroken = trouble == .node
        world.form()
        let good = world.planLoop(of: ["sleep", "4"], by: "ana", count: Self.taskCount)
        if trouble == .script { _ = world.planLoop(of: ["exit", "1"], by: "ben", count: 100) }
        var blamed: Set<String> = []
        let end = world.now + Duration.seconds(600).nanoseconds
        while world.checker.violation == nil, world.now < end,
            good.contains(where: { world.clients.jobs[$0].started == nil })
        {
            world.run(until: world.now + 5_000_000_000)
            blamed.formUnion(world.machines.filter { $0.node?.failsTasks == true }.map(\.name))
        }
        world.run(until: world.now + 10_000_000_000)
        let jobs = good.map { world.clients.jobs[$0] }
        completeCount = jobs.count { world.machines[1].node?.task($0.id)?.state == .complete }
        let waits = jobs.map { Double(($0.started ?? end) - ($0.submitted ?? 0)) / 1e9 }
        meanWait = waits.reduce(0, +) / Double(waits.count)
        (self.blamed, violation) = (blamed, world.checker.violation)
    }
}

extension World {
    /// Plans the submissions of a loop; returns the numbers of its jobs.
    fileprivate func planLoop(of command: [String], by submitter: String, count: Int) -> [Int] {
        (0..<count).map { step in
            let due = now + Int64(step) * 10_000_000_000 / Int64(count)
            var spec = TaskSpec(command: command)
            spec.resources = Resources(cpuMillis: 1_000, memoryBytes: 16 << 20)
            spec.submitter = submitter
            let id = TaskID(at: VirtualClock().wall(at: due), using: &clients.random)
            let number = clients.add(Job(id: id, spec: spec))
            queue.insert(.client(.submit(number)), at: due)
            return number
        }
    }
}
