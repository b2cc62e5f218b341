import Cluster
import Model

/// What can happen to tasks on several nodes; a run counts each.
package enum RankActivity: String, CaseIterable, Sendable {
    /// A rank's program started.
    case rankStarted = "started ranks"
    /// A rank other than 0 started from a checkpoint.
    case rankResumed = "resumed ranks"
    /// A rank was stopped because its rank 0 was lost.
    case rankOrphaned = "orphaned ranks"
    /// Rank 0 gave its claim back before the start.
    case abandoned = "abandoned gatherings"
    /// An attempt ended well on all ranks.
    case complete = "complete attempts"
    /// An attempt failed, and no rank was lost.
    case failed = "failed attempts"
    /// Rank 0 exited with an error because another rank was lost, and the attempt counted as lost.
    case lostBehindExit = "losses behind an exit"
}

/// Makes some tasks run on several nodes, and remembers what their containers did.
///
/// It has its own generator, so that a run without ranks is the same as ever.
struct RankWorkload {
    /// One attempt of such a task, by what the runtimes were told and did.
    struct Attempt {
        /// The roster that the first container was created with.
        let roster: Roster
        /// The ranks whose containers have come to exist.
        var created: Set<Int> = []
        var started: Set<Int> = []
        /// The exit codes of those that ended by themselves.
        var exits: [Int: Int32] = [:]
        /// Those that went with their machine, their lease or their node's drain.
        var lost: Set<Int> = []
    }

    /// How many tasks for each node get ranks, so that they compete and the run still ends in time.
    private static let countPerNode = 3.0
    /// The most ranks of a task.
    private static let countMax = 8

    private(set) var isOn = false
    /// The task of each rank other than 0.
    private(set) var owners: [TaskID: TaskID] = [:]
    /// The tasks and ranks that the lock has granted.
    var granted: Set<TaskID> = []
    /// By rank 0's claim.
    var attempts: [ContainerID: Attempt] = [:]
    var containers: [ContainerID: (attempt: ContainerID, rank: Int)] = [:]
    /// The attempts whose end was counted.
    var counted: Set<ContainerID> = []
    /// What the other ranks of each ended task have left.
    var outputs: [TaskID: [AttemptOutputs]] = [:]
    private var random: SeededGenerator

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7261_6E6B_7321_2121)
    }

    /// Decides whether the run has ranks.
    mutating func draw(for scenario: Scenario) {
        isOn = scenario.features >= .release3 && random.happens(scenario.rankChance)
    }

    /// Gives some tasks ranks, of which many need most of a node.
    mutating func equip(_ job: inout Job, for scenario: Scenario) {
        let share = Self.countPerNode * Double(scenario.nodeCount) / Double(scenario.taskCount)
        guard isOn, job.spec.array == nil, random.happens(min(share, 0.6)) else { return }
        let most = min(Self.nodeCount(for: job.spec, among: scenario.nodeCount), Self.countMax)
        let count = 1 + max(random.index(below: most), random.index(below: most))
        job.spec.ranks = RankSpec(count: count, hasLauncher: random.happens(0.25))
        (job.spec.isPreemptible, job.spec.onPartition) = (false, .rerun)
        if random.happens(0.4) {
            job.spec.resources.cpuMillis = scenario.capacity.cpuMillis / 4 * 3
        }
        if job.spec.command[0] == "sleep", random.happens(0.7) {
            let seconds = min(Double(job.spec.command[1]) ?? 0, scenario.leaseLength.seconds)
            job.spec.command[...1] = ["mpi", "\(seconds)", "\(random.index(below: 4 * count))"]
        }
        for number in 1..<count { owners[RankNames(task: job.id).id(of: number)] = job.id }
    }

    /// How many of so many machines can surely run a task; one may have another architecture.
    static func nodeCount(for spec: TaskSpec, among count: Int) -> Int {
        spec.software?.architecture == nil ? count : max(count - 1, 1)
    }
}
