package import Cluster
import Lock
package import Model

/// The parameters of one simulated run; with the seed they determine every step.
package struct Scenario: Sendable {
    /// Which signatures packets carry.
    package enum Signatures: String, Sendable, CaseIterable {
        /// A cheap, insecure stand-in for real signatures.
        case simulated
        /// Real Ed25519 signatures.
        case ed25519
    }

    /// The seed of all random choices in the run.
    package var seed: UInt64
    /// How many machines there are, 1 or more.
    package var nodeCount: Int
    /// How many tasks are submitted while faults are injected.
    package var taskCount: Int
    /// The kinds of fault that may be injected.
    package var faultKinds: [FaultKind] = Faults.standardKinds
    /// Whether each seed leaves out some kinds of fault (swarm testing).
    package var isSwarm = true
    /// How long faults are injected, in virtual time.
    package var safetyPhase: Duration = .seconds(30)
    /// How long the cluster may take to converge after the faults, in virtual time.
    package var livenessLimit: Duration = .seconds(240)
    /// The timeout for replies to clients under the profile `local`, in virtual time.
    ///
    /// A log search, a full disk and a frozen daemon together can delay a reply by half a minute.
    package var answerMax: Duration = .seconds(45)
    /// Timing of the nodes.
    package var profile: TimingProfile = .local
    /// The multiplier for the intervals of probes, lease renewals, repairs and housekeeping.
    package var probeScale = 1
    /// The steal policy of all nodes.
    package var policy: StealPolicy = .proportional()
    /// The resources that each node offers to tasks.
    package var capacity = Resources(cpuMillis: 2_000, memoryBytes: 2 << 30)
    /// Whether some tasks set no resource limits and use more than they reserve.
    package var hasBusyTasks = true
    /// Whether all tasks and arrays omit resource limits, so that nodes ramp them up (slow start).
    package var namesNoLimits = false
    /// Whether a dashboard polls each node for the measured resource usage of all nodes.
    package var hasDashboards = false
    /// Per-node capacities; nodes beyond the end of the list have `capacity`.
    package var capacities: [Resources] = []
    /// Whether all nodes allow the host network, which tasks on several nodes need.
    package var allowsHostNetwork = false
    /// How long nodes keep ended tasks; `nil` picks a time at random, usually an hour but sometimes
    /// only seconds.
    package var retention: Duration?
    /// The share of tasks that may outlive a lease, 0…1; `nil` draws it from the seed.
    package var longTaskShare: Double?
    /// The multiplier for the default share of tasks that have files or write a log.
    package var fileScale = 1.0
    /// Whether the blob budget is so small that nodes must drop some trees; `nil` decides at
    /// random.
    package var isBudgetTight: Bool?
    /// Whether disks are so small that nodes must delete unfetched results; `nil` decides at
    /// random.
    package var hasSmallDisks: Bool?
    /// Whether the cluster starts two releases behind, and is upgraded first node by node and then
    /// as a whole; `nil` decides at random.
    package var isRollingUpgrade: Bool?
    /// Whether the run continues until nodes have deleted all unneeded trees; `nil` decides at
    /// random.
    package var awaitsCleanup: Bool?
    /// The fraction of plain tasks that are replaced by array chunks and dependent tasks, 0…1;
    /// `nil` picks it at random.
    package var arrayShare: Double?
    /// Whether an array has more chunks than fit in one result page; `nil` decides at random.
    package var hasLargeArray: Bool?
    /// Whether an array of a million members is submitted and canceled; `nil` decides at random.
    package var hasHugeArray: Bool?
    /// Whether clients resubmit the incomplete members of arrays, and download the retries' files.
    package var hasRetries = false
    /// Whether there are schedules and start times; `FaultKind.skew` then also makes clocks jump.
    package var hasTimedWork = false
    /// How likely it is that nodes have GPUs and licences that tasks ask for, 0…1.
    package var deviceChance = 0.0
    /// The chance that tasks ask for parts of GPUs, in a run that has GPUs, 0…1.
    package var partChance = 0.0
    /// The chance that some tasks upload software that not every machine can run, 0…1.
    package var softwareChance = 0.0
    /// How likely it is that some tasks have checkpoints, 0…1.
    package var checkpointChance = 0.0
    /// The share of tasks with checkpoints, in a run that has any, 0…1.
    package var checkpointShare = 0.2
    /// Whether some checkpoint folders are too large to be stored.
    package var hasOversizedCheckpoints = false
    /// How likely it is that an operator drains and resumes nodes during the faults, 0…1.
    package var drainChance = 0.0
    /// How likely it is that an admin limits submitters during the faults, 0…1.
    package var limitChance = 0.0
    /// The chance that tasks use their submitters' UIDs, which differ on one machine.
    package var accountChance = 0.0
    /// How likely it is that users update their tasks during the faults, 0…1.
    package var updateChance = 0.0
    /// The probability that a run has Slurm jobs that requeue themselves.
    package var requeueChance = 0.0
    /// Whether users hold those jobs while they run, which random updates seldom hit.
    package var holdsRunningJobs = false
    /// How likely it is that some submitters get messages, 0…1.
    package var messageChance = 0.0
    /// The chance that a run has data sets.
    package var dataChance = 0.0
    /// How likely it is that large tasks fill the nodes, and that many tasks are preemptible, 0…1.
    package var preemptionChance = 0.0
    /// How likely it is that some tasks run on several nodes, 0…1.
    package var rankChance = 0.0
    /// How likely it is that many tasks pause in an outage, 0…1.
    package var pauseChance = 0.0
    /// The chance that a run has `start` and `member` dependencies and node exclusions, 0…1.
    package var memberChance = 0.0
    /// Whether some programs leave processes behind, and some outputs list deleted inputs.
    package var hasLeftovers = false
    /// Whether some programs exit with 0 although their results are not those of a local run.
    package var hasWrongResults = false
    /// Whether schedules and arrays with one chunk at a time are sequences, and steps take the files of arrays that fail.
    package var hasSequences = false
    /// Whether power may fail between storing outputs and reporting them to the node.
    package var losesPowerWhileStoring = false
    /// Whether machines may lose mounts, be busy with other programs, or cause array members to
    /// fail.
    package var hasBadMachines = false
    /// The rows in a slice of a node's work.
    package var sliceSize = WorkBudget.sliceSize
    /// How many more tasks wait for one parent, and are then canceled in bulk.
    package var deepQueueCount = 0
    /// Whether the run measures what each node spends; see `measureCosts`.
    var measuresCosts = false
    /// The deliberate bug to enable, if any.
    package var mutation: Mutation?
    /// Which signatures packets carry.
    package var signatures: Signatures = .simulated
    /// Whether containers die with their guard; `false` injects a bug.
    package var hasGuard = true

    /// Makes a scenario with every other setting at its default.
    package init(seed: UInt64, nodeCount: Int, taskCount: Int) {
        self.seed = seed
        self.nodeCount = nodeCount
        self.taskCount = taskCount
    }

    /// The length of a lease under the profile.
    ///
    /// Only a fault that lasts longer tests the invariants about lease expiry.
    var leaseLength: Duration { LockConfiguration(profile: profile).leaseLength }

    /// The factor that scales fault durations from the profile `local` to this run's profile.
    ///
    /// It ensures that some faults outlast a lease in every profile.
    package var absenceScale: Double {
        leaseLength / LockConfiguration(profile: .local).leaseLength
    }
}
