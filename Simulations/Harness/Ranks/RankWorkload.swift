import Cluster
import Model

/// The events of multi-node tasks that a run counts.
package enum RankActivity: String, CaseIterable, Sendable {
    /// A rank's program started.
    case rankStarted = "started ranks"
    /// A rank other than 0 started from a checkpoint.
    case rankResumed = "resumed ranks"
    /// A rank was stopped because rank 0 of its task was lost.
    case rankOrphaned = "orphaned ranks"
    /// Rank 0 released its claim before the ranks started.
    case abandoned = "abandoned gatherings"
    /// An attempt succeeded on all ranks.
    case complete = "complete attempts"
    /// An attempt failed without any of its ranks being lost.
    case failed = "failed attempts"
    /// Rank 0 exited with an error because another rank was lost, and the attempt counted as lost.
    case lostBehindExit = "losses behind an exit"
}

/// Makes some tasks run on several nodes, and records what their containers did.
///
/// It has its own random generator, so that runs without ranks are unaffected.
struct RankWorkload {
    /// One attempt of a multi-node task, as the container runtimes saw it.
    struct Attempt {
        /// The roster that the first container was created with.
        let roster: Roster
        /// The ranks whose containers were created.
        var created: Set<Int> = []
        var started: Set<Int> = []
        /// The exit codes of the ranks that exited by themselves.
        var exits: [Int: Int32] = [:]
        /// The ranks lost to a machine failure, a lapsed lease or a drain.
        var lost: Set<Int> = []
    }

    /// Multi-node tasks per node: enough to compete for room, but few enough to finish in time.
    private static let countPerNode = 3.0
    /// The maximum number of ranks per task.
    private static let countMax = 8

    private(set) var isOn = false
    /// Maps the ID of each rank other than 0 to its task.
    private(set) var owners: [TaskID: TaskID] = [:]
    /// The tasks and ranks that the lock has granted.
    var granted: Set<TaskID> = []
    /// The attempts, keyed by rank 0's claim.
    var attempts: [ContainerID: Attempt] = [:]
    var containers: [ContainerID: (attempt: ContainerID, rank: Int)] = [:]
    /// The attempts whose end was counted.
    var counted: Set<ContainerID> = []
    /// The outputs of the ranks other than 0, for each ended task.
    var outputs: [TaskID: [AttemptOutputs]] = [:]
    private var random: SeededGenerator

    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7261_6E6B_7321_2121)
    }

    /// Decides whether the run has multi-node tasks.
    mutating func draw(for scenario: Scenario) {
        isOn = random.happens(scenario.rankChance)
    }

    /// Turns some tasks into multi-node tasks; in many of them, each rank needs most of a node's
    /// resources.
    ///
    /// `nodeCount` machines have the same architecture.
    mutating func equip(_ job: inout Job, for scenario: Scenario, nodeCount: Int) {
        let share = Self.countPerNode * Double(scenario.nodeCount) / Double(scenario.taskCount)
        guard isOn, job.spec.array == nil, random.happens(min(share, 0.6)) else { return }
        let most = min(nodeCount, Self.countMax)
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
}
