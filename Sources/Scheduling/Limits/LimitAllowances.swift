import Model

/// How much more one submitter's tasks may reserve; `UInt64.max` where there is no limit.
struct LimitAllowance: Sendable {
    fileprivate var cpuMillis: UInt64
    fileprivate var memoryBytes: UInt64
    fileprivate var gpus: UInt64

    /// Whether a task with these resources stays within the allowance.
    func admits(_ resources: Resources) -> Bool {
        resources.cpuMillis <= cpuMillis && resources.memoryBytes <= memoryBytes
            && resources.counts[ResourceCounts.gpu] <= gpus
    }

    /// The part of a node's room that the submitter may use.
    func cap(_ room: Resources) -> Resources {
        var room = room
        room.cpuMillis = min(room.cpuMillis, UInt32(clamping: cpuMillis))
        room.memoryBytes = min(room.memoryBytes, memoryBytes)
        if room.counts[ResourceCounts.gpu] > gpus { room.counts[ResourceCounts.gpu] = UInt32(gpus) }
        return room
    }

    /// Subtracts resources from the allowance, saturating at zero.
    mutating func spend(_ resources: Resources) {
        cpuMillis -= min(cpuMillis, UInt64(resources.cpuMillis))
        memoryBytes -= min(memoryBytes, resources.memoryBytes)
        gpus -= min(gpus, UInt64(resources.counts[ResourceCounts.gpu]))
    }
}

/// Each submitter's allowance: its limits minus what its tasks reserve.
package struct LimitAllowances: Sendable {
    var limits = LimitTable()
    var mutation: NodeMutation?
    private var used: [String: HolderIndex.Usage] = [:]

    /// What a submitter has left; `nil` when its cores, memory and GPUs have no limit.
    subscript(submitter: String) -> LimitAllowance? {
        guard limits.isInForce else { return nil }
        let cpuMillis = limits.limit(.cpus, of: submitter)
        let memoryBytes = limits.limit(.memory, of: submitter)
        let gpus = limits.limit(.gpus, of: submitter)
        guard cpuMillis != nil || memoryBytes != nil || gpus != nil else { return nil }
        var allowance = LimitAllowance(
            cpuMillis: cpuMillis ?? .max, memoryBytes: memoryBytes ?? .max, gpus: gpus ?? .max)
        if let usage = used[submitter] { allowance.spend(usage.resources) }
        return allowance
    }

    /// Counts one more task.
    mutating func add(_ resources: Resources, to submitter: String) {
        used[submitter, default: HolderIndex.Usage()].add(resources)
    }

    /// Undoes one `add`; call it exactly once for each.
    mutating func subtract(_ resources: Resources, from submitter: String) {
        invariant(used[submitter] != nil, "\(submitter) frees resources that were never counted")
        used[submitter]?.subtract(resources)
        if used[submitter]?.count == 0 { used[submitter] = nil }
    }
}
