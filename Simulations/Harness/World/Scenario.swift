package import Cluster
import Lock
package import Model

/// What one simulated run is made of; with the seed it fixes every step.
package struct Scenario: Sendable {
    /// Which signatures packets carry.
    package enum Signatures: String, Sendable, CaseIterable {
        /// A cheap stand-in.
        case simulated
        /// The real thing.
        case ed25519
    }

    /// Every random choice of the run descends from it.
    package var seed: UInt64
    /// How many machines there are, 1 or more.
    package var nodeCount: Int
    /// How many tasks are submitted in the safety phase.
    package var taskCount: Int
    /// What may go wrong in the safety phase.
    package var faultKinds: [FaultKind] = Faults.standardKinds
    /// Whether each seed leaves out some of the kinds.
    package var isSwarm = true
    /// How long the safety phase lasts, in virtual time.
    package var safetyPhase: Duration = .seconds(30)
    /// How long the liveness phase may last, in virtual time.
    package var livenessLimit: Duration = .seconds(240)
    /// How long an answer may take in the profile `local`, in virtual time: looking for a log's copies,
    /// a full disk and a daemon that stands still take up to half a minute together.
    package var answerMax: Duration = .seconds(45)
    /// Timing of the nodes.
    package var profile: TimingProfile = .local
    /// How many times rarer probes, lease renewals, repairs and housekeeping are than in the profile.
    package var probeScale = 1
    /// When nodes claim.
    package var policy: StealPolicy = .proportional()
    /// What each node gives to tasks.
    package var capacity = Resources(cpuMillis: 2_000, memoryBytes: 2 << 30)
    /// Whether some tasks name no limits and use more than they reserve.
    package var hasBusyTasks = true
    /// Whether the other tasks and arrays name none either, so that all are under slow start.
    package var namesNoLimits = false
    /// Whether a dashboard polls each node for the measured use of all.
    package var hasDashboards = false
    /// What each node gives to tasks, where they differ; `capacity` for those beyond the end.
    package var capacities: [Resources] = []
    /// Whether all nodes allow the host network, which tasks on several nodes need.
    package var allowsHostNetwork = false
    /// How long nodes keep ended tasks; `nil` draws it: mostly long, sometimes a few seconds.
    package var retention: Duration?
    /// The share of tasks that may outlive a lease, 0…1; `nil` draws it from the seed.
    package var longTaskShare: Double?
    /// The newest level that nodes have; at `initial` there are no files, stored logs or history cap.
    package var features = FeatureLevel.current
    /// How many times the usual share of tasks has files or writes a log.
    package var fileScale = 1.0
    /// Whether nodes have so little room for trees that they evict some; `nil` draws it.
    package var isBudgetTight: Bool?
    /// Whether disks are so small that unfetched results have to make room; `nil` draws it.
    package var hasSmallDisks: Bool?
    /// Whether some nodes start at the initial level and are upgraded later; `nil` draws it.
    package var isRollingUpgrade: Bool?
    /// Whether the run goes on until unneeded trees are gone; `nil` draws it.
    package var awaitsCleanup: Bool?
    /// The share of tasks that chunks and dependents replace, 0…1; `nil` draws it.
    package var arrayShare: Double?
    /// Whether an array has more chunks than one page of results holds; `nil` draws it.
    package var hasLargeArray: Bool?
    /// Whether an array of a million members is submitted and canceled; `nil` draws it.
    package var hasHugeArray: Bool?
    /// Whether clients retry arrays that were not complete, and take the files of the retries.
    package var hasRetries = false
    /// Whether there are schedules and start times; `FaultKind.skew` then also makes clocks jump.
    package var hasTimedWork = false
    /// How likely it is that nodes have GPUs and licences that tasks ask for, 0…1.
    package var deviceChance = 0.0
    /// How likely it is that some tasks bring software, which not every machine can run, 0…1.
    package var softwareChance = 0.0
    /// How likely it is that some tasks have checkpoints, 0…1.
    package var checkpointChance = 0.0
    /// How many of the tasks have them then, 0…1.
    package var checkpointShare = 0.2
    /// Whether the folders of some of those tasks are too large to be stored.
    package var hasOversizedCheckpoints = false
    /// How likely it is that an operator drains and resumes nodes during the faults, 0…1.
    package var drainChance = 0.0
    /// How likely it is that an admin limits submitters during the faults, 0…1.
    package var limitChance = 0.0
    /// How likely it is that large tasks fill the nodes, and that many tasks are preemptible, 0…1.
    package var preemptionChance = 0.0
    /// How likely it is that some tasks run on several nodes, 0…1.
    package var rankChance = 0.0
    /// How likely it is that many tasks pause in an outage, 0…1.
    package var pauseChance = 0.0
    /// How likely it is that tasks wait for starts or single members, or exclude nodes, 0…1.
    package var memberChance = 0.0
    /// Whether some programs leave processes behind, and some outputs have marks.
    package var hasLeftovers = false
    /// Whether the power may go between storing outputs and telling the node.
    package var losesPowerWhileStoring = false
    /// Whether machines lose mounts, have outside users, and fail the members of a sweep.
    package var hasBadMachines = false
    /// A rule that is broken on purpose.
    package var mutation: Mutation?
    /// Which signatures packets carry.
    package var signatures: Signatures = .simulated
    /// Whether containers die with their guard; without, one rule is broken on purpose.
    package var hasGuard = true

    /// Makes a scenario with every other setting at its default.
    package init(seed: UInt64, nodeCount: Int, taskCount: Int) {
        self.seed = seed
        self.nodeCount = nodeCount
        self.taskCount = taskCount
    }

    /// The lease of the profile: what lasts longer can break the promises that hang on it.
    var leaseLength: Duration { LockConfiguration(profile: profile).leaseLength }

    /// How much longer absences last than in the profile `local`, for which they are given: some
    /// of them must outlast a lease, whatever the profile.
    package var absenceScale: Double {
        leaseLength / LockConfiguration(profile: .local).leaseLength
    }
}
