import Cluster
import Model
import NodeInspection

/// The budget of work for an event, and a deep queue to test it with.
extension World {
    private static let deepLabel = "queue=deep"

    /// Checks that an event has visited a bounded number of rows, whatever the table's size.
    func checkBudget(of event: NodeEvent, visits: Int, on machine: Machine) {
        // Forcing a new quorum restores the lock from the whole table, as a start does from the disk.
        if case .request(_, .recoverLock) = event { return }
        counts.visitsMax = max(counts.visitsMax, visits)
        let limit = WorkMeter.visitsMax(sliceSize: scenario.sliceSize)
        guard visits > limit else { return }
        checker.fail(
            "\(machine.name) went over its budget: one event visited \(visits) rows of the table, "
                + "and at most \(limit) are allowed", at: now)
    }

    /// Plans many short tasks that wait for one parent, which succeeds or fails; then cancels them.
    func planDeepQueue() {
        guard scenario.deepQueueCount > 0 else { return }
        var random = SeededGenerator(seed: scenario.seed ^ 0x6465_6570)
        func submit(_ command: [String], after parent: TaskID?, share: Double) -> TaskID {
            let due = now + (scenario.safetyPhase * share).nanoseconds
            var spec = TaskSpec(command: command)
            spec.resources = Resources(cpuMillis: 500, memoryBytes: 16 << 20)
            spec.submitter = "ana"
            if let parent {
                (spec.dependencies, spec.labels) = ([Dependency(on: parent)], [World.deepLabel])
            }
            let id = TaskID(at: VirtualClock().wall(at: due), using: &random)
            queue.insert(.client(.submit(clients.add(Job(id: id, spec: spec)))), at: due)
            return id
        }
        let seconds = "\(scenario.safetyPhase.seconds / 2)"
        let parent = submit(
            ["sleep", seconds, random.happens(0.7) ? "0" : "3"], after: nil, share: 0)
        for _ in 0..<scenario.deepQueueCount {
            _ = submit(["sleep", "0.05"], after: parent, share: 0.1 + 0.3 * random.fraction())
        }
        for share in [0.7, 1.5] {
            let due = now + (scenario.safetyPhase * share).nanoseconds
            queue.insert(.client(.cancelLabel(World.deepLabel)), at: due)
        }
    }
}
