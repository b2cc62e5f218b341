import Cluster
import Model

/// Something that happened with an update or a message.
package enum UpdateActivity: String, CaseIterable, Sendable {
    /// A node accepted an update.
    case accepted
    /// A node confirmed a new time limit for a program that ran.
    case confirmed
    /// A program outlived its submitted time limit, and was stopped at a confirmed one.
    case stoppedLater
    /// A task started after it had been held and released.
    case startedAfterHold
    /// An array's `--max-parallel` was raised above the submitted one.
    case throttleRaised
    /// A Slurm job went back through the queue.
    case requeued
    /// A requeued job's next attempt got its files.
    case carried
    /// A service accepted a message.
    case delivered
    /// A message failed, or its answer was lost.
    case undelivered
    /// A message told of an end that an earlier one had told of.
    case repeated
    /// A message told that a task has lost its node, or waits for it.
    case lossTold
}

/// Simulated users who update their tasks through any member during faults.
struct UpdateWorkload {
    /// What the checks know about one container.
    struct Container {
        /// The disk of the machine when the container was created.
        let disk: DiskIdentity
        /// The limit of the timer inside the container, or else of the submitted task.
        var limit: Duration?
        /// Whether `magpie-chunk` times the members.
        let hasTimerInside: Bool
        /// When the program started.
        var started: Int64?
        /// The latest answer that any node has shown as confirmed.
        var confirmed: TimeLimitAnswer?
        /// Whether its node has decided to end it.
        var isEnding = false
    }

    var random: SeededGenerator
    let isOn: Bool
    var containers: [ContainerID: Container] = [:]
    /// Every update that was sent, by the job's number.
    var sent: [Int: [TaskUpdate]] = [:]
    /// For each job and setting, the stamps that nodes have accepted, with their disks.
    var accepted: [Int: [(setting: TaskUpdates.Setting, stamp: WallTime, disk: DiskIdentity)]] = [:]
    /// For each array with a ceiling, the highest `--max-parallel` that it was ever given.
    var highestThrottles: [TaskID: Int] = [:]

    /// The share of tasks that are updated.
    static let taskShare = 0.3
    /// By how many chunks an array's `--max-parallel` can be raised.
    static let headroom = 6

    /// Seeds a separate generator, so that updates do not affect the run's other draws.
    init(_ scenario: Scenario) {
        random = SeededGenerator(seed: scenario.seed ^ 0x7570_6461_7465_2121)
        isOn = random.happens(scenario.updateChance)
    }

    /// Draws a change of one or two settings; time limits are about as long as tasks and faults.
    mutating func drawUpdate(of spec: TaskSpec, timeScale: Duration) -> TaskUpdate {
        var update = TaskUpdate(by: spec.submitter ?? "root")
        for _ in 0...random.index(below: 2) {
            switch random.index(below: 8) {
            case 0: update.priority = Int32(random.index(below: 3) - 1)
            case 1: update.isFirst = random.happens(0.8)
            case 2, 3: update.isHeld = random.happens(0.8)
            case 4 where spec.array != nil, 5 where spec.array != nil:
                update.parallelMax = 1 + random.index(below: spec.gateWidth)
            default:
                let time = Duration.milliseconds(
                    Int(random.duration(upTo: timeScale).seconds * 1_000))
                let limit = random.happens(0.1) ? .zero : time + .milliseconds(500)
                // A Slurm job counts its limit in whole seconds.
                update.timeLimit = spec.timesItself ? .seconds(limit.seconds.rounded(.up)) : limit
            }
        }
        return update
    }
}
