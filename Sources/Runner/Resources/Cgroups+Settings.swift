/// The settings of the cgroups above containers, which no runtime manages.
extension Cgroups {
    /// The period of the kernel's CPU quota, in microseconds.
    static let period: UInt64 = 100_000

    /// Whether a cgroup exists.
    static func exists(_ group: String) -> Bool {
        ["", "/memory", "/pids"].contains { Files.exists("\(root)\($0)\(group)") }
    }

    /// Whether a container has a cgroup; a rootless node's containers may have none.
    func hold(_ paths: ContainerPaths) -> Bool {
        isUsable && (RootlessUser.current == nil || Self.exists(paths.group))
    }

    /// A group's CPU weight, in the unit of this cgroup version.
    func cpuWeight(of group: String) -> UInt64? {
        number(group, "cpu", v1: "cpu.shares", v2: "cpu.weight")
    }

    /// All memory of a group, cache included, in bytes.
    func chargedMemory(of group: String) -> UInt64? {
        number(group, "memory", v1: "memory.usage_in_bytes", v2: "memory.current")
    }

    /// The memory of a group that the kernel cannot reclaim by dropping cache, in bytes.
    func workingMemory(of group: String) -> UInt64? {
        memoryParts(of: group).map { $0.anonymous &+ $0.shared }
    }

    /// A group's working memory, split into anonymous and shared (including tmpfs) bytes.
    func memoryParts(of group: String) -> (anonymous: UInt64, shared: UInt64)? {
        guard let lines = text(group, "memory", v1: "memory.stat", v2: "memory.stat") else {
            return nil
        }
        return (
            Cgroups.number(isUnified ? "anon" : "total_rss", in: lines) ?? 0,
            Cgroups.number(isUnified ? "shmem" : "total_shmem", in: lines) ?? 0
        )
    }

    /// How many processes and threads a group has.
    func processCount(of group: String) -> UInt64? {
        number(group, "pids", v1: "pids.current", v2: "pids.current")
    }

    func setPidsLimit(_ count: UInt64, of group: String) {
        set(group, "pids", "pids.max", to: "\(count)")
    }

    /// Makes an OOM kill of one process kill the whole group; unsupported on cgroup v1.
    func killAsOne(_ group: String) {
        if isUnified { set(group, "memory", "memory.oom.group", to: "1") }
    }

    func setCPUWeight(_ weight: UInt64, of group: String) {
        let range: ClosedRange<UInt64> = isUnified ? 1...10_000 : 2...262_144
        let value = min(max(weight, range.lowerBound), range.upperBound)
        set(group, "cpu", isUnified ? "cpu.weight" : "cpu.shares", to: "\(value)")
    }

    /// Sets a group's CPU limit in thousandths of a core; `nil` lifts the limit.
    func setCPULimit(millis: UInt64?, of group: String) {
        let quota = millis.map { "\($0 * Cgroups.period / 1_000)" }
        if isUnified {
            set(group, "cpu", "cpu.max", to: "\(quota ?? "max") \(Cgroups.period)")
        } else {
            set(group, "cpu", "cpu.cfs_quota_us", to: quota ?? "-1")
        }
    }

    /// Limits a group's memory, swap included; returns 0 or the error number.
    func setMemoryLimit(_ bytes: UInt64, of group: String, from current: UInt64) -> Int32 {
        guard !isUnified else {
            set(group, "memory", "memory.swap.max", to: "0")
            return set(group, "memory", "memory.max", to: "\(bytes)")
        }
        // The memory+swap limit must never be below the memory limit.
        if bytes > current { set(group, "memory", "memory.memsw.limit_in_bytes", to: "\(bytes)") }
        let status = set(group, "memory", "memory.limit_in_bytes", to: "\(bytes)")
        if status == 0, bytes < current {
            set(group, "memory", "memory.memsw.limit_in_bytes", to: "\(bytes)")
        }
        return status
    }

    @discardableResult
    private func set(
        _ group: String, _ controller: String, _ name: String, to text: String
    ) -> Int32 {
        Files.send(text.utf8, to: file(group, controller, v1: name, v2: name))
    }
}
