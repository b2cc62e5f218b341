import Cluster
import Model

/// Remembers what excuses a missing copy of a tree, and what the checks have judged already.
struct TreeChecker {
    private var lastRemovals: [BlobDigest: Int64] = [:]
    private var nearlyFull: Set<Int> = []
    private var longAbsent: Set<Int> = []
    private var created: Set<ContainerID> = []
    private var withoutInputs: Set<TaskID> = []
    /// Submissions that must be refused, each with the older member that its node knew.
    private var doomed: [RequestID: String] = [:]

    /// A copy of a tree was damaged or dropped.
    mutating func removed(_ tree: BlobDigest, at time: Int64) { lastRemovals[tree] = time }

    /// Whether any copy of a tree was removed at or after this time.
    func wasRemoved(_ tree: BlobDigest, since time: Int64) -> Bool {
        lastRemovals[tree].map { $0 >= time } ?? false
    }

    /// A machine's trees take so much of its budget that it may evict some.
    mutating func nearlyFilled(_ machine: Int) { nearlyFull.insert(machine) }

    /// Whether a machine has ever had a reason to evict trees.
    func wasNearlyFull(_ machine: Int) -> Bool { nearlyFull.contains(machine) }

    /// Whether any machine has.
    var wasAnyNearlyFull: Bool { !nearlyFull.isEmpty }

    /// These machines are cut off for longer than an unnamed tree is kept.
    mutating func stayAway(_ machines: Set<Int>) { longAbsent.formUnion(machines) }

    /// Whether a machine may not have heard in time of the tasks that name its trees.
    func wasAway(_ machine: Int) -> Bool { longAbsent.contains(machine) }

    /// A container was created.
    mutating func noteCreation(of id: ContainerID) { created.insert(id) }

    /// An attempt has failed; returns whether this is the first failure without a container of the
    /// task or array that it belongs to.
    mutating func isNewFailureWithoutInputs(_ id: ContainerID, of owner: TaskID) -> Bool {
        !created.contains(id) && withoutInputs.insert(owner).inserted
    }

    /// Whether an attempt at the task has failed for lack of its inputs.
    func lackedInputs(_ task: TaskID) -> Bool { withoutInputs.contains(task) }

    /// A node that knows an older member has received a task with files.
    mutating func mustRefuse(_ request: RequestID, because member: String) {
        doomed[request] = member
    }

    /// The older member because of which a request must be refused.
    mutating func takeOlderMember(for request: RequestID) -> String? {
        doomed.removeValue(forKey: request)
    }
}
