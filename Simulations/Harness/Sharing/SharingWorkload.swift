import Cluster
import Model

/// The kept-room and preemption events that a run counts.
package enum SharingActivity: String, CaseIterable, Sendable {
    /// A node requested claims while it kept room for a large task.
    case claimBesideKeptRoom = "claims beside kept room"
    /// A lower-priority task was started in kept room.
    case backfill = "backfills"
    /// A task was preempted by a higher-priority task.
    case priorityPreemption = "preemptions by priority"
    /// A task was preempted for a submitter with a smaller share.
    case sharePreemption = "preemptions by share"
    /// A backfilled task was preempted by the task that the room was kept for.
    case keptRoomPreemption = "preemptions in kept room"
    /// A chunk of an array was preempted, for any reason.
    case chunkPreemption = "preempted chunks"
}

/// Fills the nodes with large and long tasks, of which many are preemptible.
struct SharingWorkload {
    /// A preemption of one submitter's task in favour of a submitter with a smaller share.
    struct Turn {
        let stopped: String?
        let winner: String?
        /// The tasks that run after the preemption, for both submitters involved in it.
        var tasks: Set<TaskID>
    }

    private(set) var isOn = false
    /// The spec of each container that was created.
    var specs: [ContainerID: TaskSpec] = [:]
    /// For each machine, the task that it kept room for when it last asked for claims.
    var kept: [Int: TaskID] = [:]
    /// For each granted claim, the task that the holder was keeping room for when it requested the
    /// claim.
    var keptAtClaim: [ContainerID: TaskID] = [:]
    /// The last preemption in favour of a submitter with a smaller share, and its preemptor.
    var lastTurn: (task: TaskID, turn: Turn)?
    /// Whether all tasks have the same priority, so that only shares and age order them.
    private var isLevel = false
    private var random: SeededGenerator

    /// How many tasks per node are made large and long; few enough for the run to end in time.
    private static let largeCountPerNode = 8.0

    /// Seeds a separate generator, so that runs without preemption are unaffected.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7072_6565_6D70_7421)
    }

    /// Decides whether the run has preemptible tasks.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.preemptionChance)
        isLevel = random.happens(0.5)
    }

    /// Makes a task or an array preemptible, large, both or neither.
    mutating func equip(_ spec: inout TaskSpec, for scenario: Scenario) {
        guard isOn, spec.retried.isEmpty else { return }
        spec.isPreemptible = spec.restart != .never && random.happens(0.6)
        if isLevel { spec.priority = 0 }
        let share = Self.largeCountPerNode * Double(scenario.nodeCount) / Double(scenario.taskCount)
        guard spec.array == nil, spec.command.first == "sleep", random.happens(min(share, 0.6))
        else { return }
        let seconds = (0.5 + 2 * random.fraction()) * scenario.leaseLength.seconds
        spec.command[1] = "\(seconds)"
        let quarters = [1, 2, 2, 2, 4][random.index(below: 5)] as UInt32
        spec.resources.cpuMillis = scenario.capacity.cpuMillis / 4 * quarters
        if spec.timeout == nil, random.happens(0.5) {
            spec.timeout = .seconds(1 + Int(2 * seconds))
        }
    }

    /// Shortens the scheduler's waits for kept room and preemption, since a simulation lasts only
    /// seconds.
    func equip(_ configuration: inout NodeConfiguration) {
        guard isOn else { return }
        configuration.preemption.roomWait = .seconds(1)
        configuration.preemption.priorityWait = .milliseconds(200)
        configuration.preemption.peerWait = .seconds(2)
        configuration.preemption.shareWait = .seconds(1)
        configuration.preemption.runTimeMin = .seconds(1)
        configuration.preemption.truce = .seconds(2)
        configuration.preemption.shareInterval = .milliseconds(500)
    }
}
