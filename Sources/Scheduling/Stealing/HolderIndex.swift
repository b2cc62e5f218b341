package import Gossip
import Messaging
package import Model

/// The resources that each node and submitter hold, kept in step with the table.
package struct HolderIndex: Sendable {
    /// What one node's tasks add up to.
    package struct Usage: Sendable {
        /// How many tasks are running or claimed.
        package var count = 0
        /// Thousandths of cores; 64 bits, so that peers' records can't overflow the sum.
        var cpuMillis: UInt64 = 0
        /// The total memory; wrapping on overflow is harmless, since all that is added is later
        /// subtracted.
        var memoryBytes: UInt64 = 0
        /// Named resources.
        var counts = ResourceCounts()

        /// What the tasks reserve together.
        package var resources: Resources {
            Resources(
                cpuMillis: UInt32(clamping: cpuMillis), memoryBytes: memoryBytes, counts: counts)
        }

        /// Counts one more task.
        mutating func add(_ resources: Resources) {
            count += 1
            cpuMillis &+= UInt64(resources.cpuMillis)
            memoryBytes &+= resources.memoryBytes
            counts = counts + resources.counts
        }

        /// Undoes one `add`; call it exactly once for each.
        mutating func subtract(_ resources: Resources) {
            count -= 1
            cpuMillis &-= UInt64(resources.cpuMillis)
            memoryBytes &-= resources.memoryBytes
            counts = counts.left(after: resources.counts)
        }
    }

    private var holders: [TaskID: (node: NodeID, resources: Resources, key: QueueKey)] = [:]
    private var usages: [NodeID: Usage] = [:]
    private var tasksByNode: [NodeID: Set<TaskID>] = [:]
    /// What each submitter's tasks reserve.
    package private(set) var shares = ClusterShares()
    /// This node's exited tasks, which the table shows as running until their logs are stored.
    private(set) var exited: Set<TaskID> = []
    /// The membership revision for which the cluster's capacity was computed.
    private var membersRevision: UInt64?

    /// What `node` holds.
    package subscript(node: NodeID) -> Usage { usages[node] ?? Usage() }

    /// The nodes that hold tasks, sorted.
    package var nodes: [NodeID] { usages.filter { $0.value.count > 0 }.keys.sorted() }

    /// The tasks that `node` holds, sorted.
    package func tasks(of node: NodeID) -> [TaskID] { (tasksByNode[node] ?? []).sorted() }

    /// The tasks of a submitter that are held, in any order.
    func tasks(ofSubmitter name: String) -> [TaskID] {
        holders.compactMap { task, held in held.key.submitter == name ? task : nil }
    }

    /// Records a task's holder, `nil` for none; returns whether that changed.
    @discardableResult
    mutating func update(
        _ task: TaskID, holder: NodeID?, resources: Resources, key: QueueKey, at now: Instant
    ) -> Bool {
        let known = holders[task]
        guard known?.node != holder else { return false }
        if let known {
            usages[known.node]?.subtract(known.resources)
            tasksByNode[known.node]?.remove(task)
            shares.released(known.resources, by: known.key)
        }
        holders[task] = nil
        exited.remove(task)
        guard let holder else { return true }
        holders[task] = (holder, resources, key)
        shares.claimed(resources, by: key, at: now)
        usages[holder, default: Usage()].add(resources)
        tasksByNode[holder, default: []].insert(task)
        return true
    }

    /// Notes that a task's container has exited on this node, whose ID is `node`.
    mutating func markExited(_ task: TaskID, on node: NodeID) {
        if holders[task]?.node == node { exited.insert(task) }
    }

    /// The submitters' dominant shares, not counting this node's tasks whose programs have exited.
    ///
    /// Otherwise a task that filled the node would still count against its submitter while the node
    /// chooses its next task.
    var liveShares: ClusterShares {
        var live = shares
        for task in exited {
            if let held = holders[task] { live.released(held.resources, by: held.key) }
        }
        return live
    }

    /// Adds up the cluster's capacity again, if the members have changed.
    mutating func updateCapacity(_ membership: Membership) {
        guard membersRevision != membership.revision else { return }
        membersRevision = membership.revision
        shares.capacity = capacity(of: membership)
    }

    /// The cluster's capacity; a node that accepts no new tasks counts while it still holds some.
    package func capacity(of membership: Membership) -> Resources {
        membership.members.reduce(.zero) { sum, member in
            let counts = member.state.isInReach && member.metadata.isEligible
            return counts || self[member.id].count > 0 ? sum + member.metadata.capacity : sum
        }
    }
}
