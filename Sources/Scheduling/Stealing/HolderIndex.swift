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
        /// The sums of the tasks' GPU parts; they wrap as `memoryBytes` does.
        var parts: (mebibytes: UInt32, share: UInt32) = (0, 0)

        /// What the tasks reserve together.
        package var resources: Resources {
            var sum = Resources(
                cpuMillis: UInt32(clamping: cpuMillis), memoryBytes: memoryBytes, counts: counts)
            (sum.gpuMebibytes, sum.gpuShare) = parts
            return sum
        }

        /// Counts one more task.
        mutating func add(_ resources: Resources) {
            count += 1
            cpuMillis &+= UInt64(resources.cpuMillis)
            memoryBytes &+= resources.memoryBytes
            counts = counts + resources.counts
            parts.mebibytes &+= resources.gpuMebibytes
            parts.share &+= resources.gpuShare
        }

        /// Undoes one `add`; call it exactly once for each.
        mutating func subtract(_ resources: Resources) {
            count -= 1
            cpuMillis &-= UInt64(resources.cpuMillis)
            memoryBytes &-= resources.memoryBytes
            counts = counts.left(after: resources.counts)
            parts.mebibytes &-= resources.gpuMebibytes
            parts.share &-= resources.gpuShare
        }
    }

    private var holders: [TaskID: (node: NodeID, resources: Resources, key: QueueKey)] = [:]
    private var usages: [NodeID: Usage] = [:]
    private var tasksByNode: [NodeID: Set<TaskID>] = [:]
    /// The card of each held part, once that is known.
    private var cards: [TaskID: NodeLoad.Card] = [:]
    /// What each submitter's tasks reserve.
    package private(set) var shares = ClusterShares()
    /// This node's exited tasks, which the table shows as running until their logs are stored.
    private(set) var exited: Set<TaskID> = []
    /// The membership revision for which the cluster's capacity was computed.
    private var membersRevision: UInt64?

    /// What `node` holds.
    package subscript(node: NodeID) -> Usage { usages[node] ?? Usage() }

    /// What a member's tasks take of it.
    package func load(of member: MemberInfo) -> NodeLoad {
        var load = NodeLoad(on: member.metadata)
        guard self[member.id].parts.mebibytes > 0 else {
            load.add(self[member.id].resources)
            return load
        }
        let tasks = tasks(of: member.id)
        for task in tasks.filter({ cards[$0] != nil }) + tasks.filter({ cards[$0] == nil }) {
            load.add(holders[task]?.resources ?? .zero, on: cards[task])
        }
        return load
    }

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
        _ task: TaskID, holder: NodeID?, resources: Resources, card: NodeLoad.Card? = nil,
        key: QueueKey, at now: Instant
    ) -> Bool {
        let known = holders[task]
        if card != nil || !cards.isEmpty { cards[task] = holder == nil ? nil : card }
        guard known?.node != holder else {
            guard let known, known.resources.gpuShare != resources.gpuShare else { return false }
            // The task's part has got its card.
            usages[known.node]?.subtract(known.resources)
            usages[known.node]?.add(resources)
            shares.replace(known.resources, with: resources, of: known.key)
            holders[task]?.resources = resources
            return false
        }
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
