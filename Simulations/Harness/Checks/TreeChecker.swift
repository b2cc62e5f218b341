import Cluster
import Model

/// Tracks valid reasons for a missing copy of a tree, and which failures were already checked.
struct TreeChecker {
    private var lastRemovals: [BlobDigest: Int64] = [:]
    private var nearlyFull: Set<Int> = []
    private var longAbsent: Set<Int> = []
    private var created: Set<ContainerID> = []
    private var withoutInputs: Set<TaskID> = []

    mutating func removed(_ tree: BlobDigest, at time: Int64) { lastRemovals[tree] = time }

    /// Whether any copy of a tree was removed at or after this time.
    func wasRemoved(_ tree: BlobDigest, since time: Int64) -> Bool {
        lastRemovals[tree].map { $0 >= time } ?? false
    }

    /// Records that a machine is so near its blob budget that it may evict trees.
    mutating func nearlyFilled(_ machine: Int) { nearlyFull.insert(machine) }

    /// Whether a machine has ever had a reason to evict trees.
    func wasNearlyFull(_ machine: Int) -> Bool { nearlyFull.contains(machine) }

    var wasAnyNearlyFull: Bool { !nearlyFull.isEmpty }

    /// Records that these machines are cut off for so long that they may drop trees whose tasks
    /// they have not yet learned of.
    mutating func stayAway(_ machines: Set<Int>) { longAbsent.formUnion(machines) }

    /// Whether a machine was absent for so long that it may have dropped trees before it learned of
    /// the tasks that need them.
    func wasAway(_ machine: Int) -> Bool { longAbsent.contains(machine) }

    mutating func noteCreation(of id: ContainerID) { created.insert(id) }

    /// Records a failed attempt; returns whether it is `owner`'s first failure for lack of inputs.
    mutating func isNewFailureWithoutInputs(_ id: ContainerID, of owner: TaskID) -> Bool {
        !created.contains(id) && withoutInputs.insert(owner).inserted
    }

    /// Whether an attempt at the task has failed for lack of its inputs.
    func lackedInputs(_ task: TaskID) -> Bool { withoutInputs.contains(task) }
}
