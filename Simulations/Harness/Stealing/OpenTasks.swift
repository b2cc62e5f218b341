import Cluster
import Model

/// One user's tasks that some node may still see as unclaimed.
struct OpenTasks {
    /// The key of the scheduler queue for this user's tasks.
    let key: QueueKey
    /// The fewest cores and least memory that any of the user's tasks requests; `nil` without
    /// tasks.
    private(set) var leastDemand: Resources?
    /// The task numbers in submission order; claimed ones are removed lazily.
    private(set) var numbers: [Int32] = []
    private var claimsSincePruning = 0

    /// The minimum number of claims between two prunings.
    private static let pruningClaimsMin = 32

    /// One empty list for each user of a run.
    static func lists(for run: StudyRun) -> [OpenTasks] {
        var lists = run.users.map {
            OpenTasks(key: QueueKey(submitter: $0.name, priority: Int32($0.priority)))
        }
        for task in run.tasks {
            lists[task.user].leastDemand =
                lists[task.user].leastDemand?.least(task.demand) ?? task.demand
        }
        return lists
    }

    private init(key: QueueKey) {
        self.key = key
    }

    mutating func append(_ number: Int) { numbers.append(Int32(number)) }

    /// Counts a claim, and returns whether it is time to `prune` the claimed tasks from the list.
    ///
    /// A list of n tasks is pruned every √n claims, which balances the cost of pruning against the
    /// cost of skipping claimed tasks in each scan.
    mutating func countClaim() -> Bool {
        claimsSincePruning += 1
        return claimsSincePruning >= OpenTasks.pruningClaimsMin
            && claimsSincePruning * claimsSincePruning >= numbers.count
    }

    mutating func prune(keeping open: [Int32]) {
        numbers = open
        claimsSincePruning = 0
    }
}

extension Resources {
    /// The component-wise minimum of two amounts of cores and memory.
    func least(_ other: Resources) -> Resources {
        Resources(
            cpuMillis: min(cpuMillis, other.cpuMillis),
            memoryBytes: min(memoryBytes, other.memoryBytes))
    }
}
