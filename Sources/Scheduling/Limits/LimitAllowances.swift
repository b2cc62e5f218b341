import Model

/// How much more one submitter's tasks may reserve; `UInt64.max` where there is no limit.
struct LimitAllowance: Sendable {
    fileprivate var cpuMillis: UInt64
    fileprivate var memoryBytes: UInt64
    /// In units of `Resources.gpuShare`.
    fileprivate var gpus: UInt64

    fileprivate static let wholeGPU = UInt64(Resources.wholeGPU)

    /// Whether a task with these resources stays within the allowance.
    func admits(_ resources: Resources) -> Bool {
        resources.cpuMillis <= cpuMillis && resources.memoryBytes <= memoryBytes
            && Self.gpus(in: resources) <= gpus
    }

    /// The part of a node's room that the submitter may use.
    func cap(_ room: Resources) -> Resources {
        var room = room
        room.cpuMillis = min(room.cpuMillis, UInt32(clamping: cpuMillis))
        room.memoryBytes = min(room.memoryBytes, memoryBytes)
        let whole = UInt32(clamping: gpus / Self.wholeGPU)
        if room.counts[ResourceCounts.gpu] > whole { room.counts[ResourceCounts.gpu] = whole }
        room.gpuShare = min(room.gpuShare, UInt32(clamping: gpus))
        return room
    }

    /// Subtracts resources from the allowance, saturating at zero.
    mutating func spend(_ resources: Resources) {
        cpuMillis -= min(cpuMillis, UInt64(resources.cpuMillis))
        memoryBytes -= min(memoryBytes, resources.memoryBytes)
        gpus -= min(gpus, Self.gpus(in: resources))
    }

    private static func gpus(in resources: Resources) -> UInt64 {
        UInt64(resources.counts[ResourceCounts.gpu]) * wholeGPU + UInt64(resources.gpuShare)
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
            cpuMillis: cpuMillis ?? .max, memoryBytes: memoryBytes ?? .max,
            gpus: gpus.map { min($0, UInt64(UInt32.max)) * LimitAllowance.wholeGPU } ?? .max)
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
