import Foundation
import Glibc
import Model

/// Keeps all tasks of a node within the node's `--cpus` and `--memory`.
///
/// The node's cgroup carries the CPU quota. Below it, each task with `--memory` has its own cgroup.
/// All other tasks share one cgroup, which may use the remaining memory. That cgroup's kernel limit
/// is a little higher, so that `MemoryWatch` acts before the OOM killer. The runtime makes these
/// cgroups; the pool sets their limits before a program starts.
final class TaskPool: @unchecked Sendable {
    /// Why a limit on the shared cgroup could not be set.
    enum Failure: Error {
        /// The kernel has no such limit.
        case unsupported
    }

    /// How the node's memory is divided at one moment, in bytes.
    struct Division {
        /// The memory used by tasks with `--memory`.
        var namedUse: UInt64
        /// The memory used by tasks without `--memory`, which share one cgroup.
        var sharedUse: UInt64
        /// The memory that the tasks without `--memory` may use together.
        var sharedAllowance: UInt64
    }

    /// The margin added to the memory allowance of tasks without `--memory` to get their shared
    /// cgroup limit.
    let headroomBytes: UInt64

    /// The ratio of a login session's CPU weight to that of all tasks together.
    private static let sessionLead: UInt64 = 5

    private let cgroups: Cgroups
    private let capacity: Resources?
    private let nodeGroup: String
    private let sharedGroup: String
    private let lock = NSLock()
    /// The reserved bytes of each task with `--memory`.
    private var reserved: [ContainerID: UInt64] = [:]
    /// The CPU weight of each task without `--memory`; these tasks share one cgroup.
    private var weights: [ContainerID: UInt64] = [:]
    /// Whether the shared cgroup's memory limit has been set.
    private var isLimited = false

    init(_ configuration: RunnerConfiguration, cgroups: Cgroups) {
        self.cgroups = cgroups
        capacity = cgroups.isUsable ? configuration.capacity : nil
        headroomBytes = max(128 << 20, (capacity?.memoryBytes ?? 0) / 8)
        nodeGroup = configuration.nodeGroup
        sharedGroup = configuration.sharedGroup
        // Reset the CPU quota that an earlier daemon set, since cgroup v1 rejects a task's quota if
        // it exceeds that of the parent cgroup.
        limitCPU()
    }

    /// Reserves memory for a task with `--memory`.
    ///
    /// - Returns: `false`, reserving nothing, if other tasks are using that memory.
    func reserve(_ bytes: UInt64, for container: ContainerID) -> Bool {
        let (shared, allowance) = lock.withLock {
            reserved[container] = bytes
            let left = reserved.values.reduce(capacity?.memoryBytes ?? 0) { $0 - min($0, $1) }
            return (Array(weights.keys), self.allowance(of: left))
        }
        guard capacity != nil, !shared.isEmpty,
            cgroups.chargedMemory(of: sharedGroup) ?? 0 > allowance,
            use(of: shared, below: sharedGroup) > allowance
        else { return true }
        lock.withLock { reserved[container] = nil }
        return false
    }

    /// Registers a new container in the cgroup that tasks without `--memory` share.
    func share(with container: ContainerID, group: String) throws(Failure) {
        lock.lock()
        defer { lock.unlock() }
        weights[container] = cgroups.cpuWeight(of: group) ?? 0
        weighSharedGroup()
        // Set the shared memory limit only for the first container; `rebalance` then updates it.
        guard weights.count == 1 || !isLimited else { return }
        try limitSharedMemory(by: division(namedUse: 0, sharedUse: 0))
    }

    /// Whether a container is in the cgroup that tasks without `--memory` share.
    func isShared(_ container: ContainerID) -> Bool { lock.withLock { weights[container] != nil } }

    /// Measures the tasks' memory, and updates the cgroup limit for those without `--memory`.
    func rebalance() -> Division {
        let (named, shared) = lock.withLock { (Array(reserved.keys), Array(weights.keys)) }
        // While plenty of memory is free, do not measure each task: the cgroups' totals are precise
        // enough, although they include cache.
        let all = cgroups.chargedMemory(of: nodeGroup) ?? .max
        let isAmple = all <= (capacity?.memoryBytes ?? 0) / 2
        let sharedUse =
            isAmple
            ? cgroups.chargedMemory(of: sharedGroup) ?? 0 : use(of: shared, below: sharedGroup)
        let namedUse = isAmple ? all - min(all, sharedUse) : use(of: named, below: nodeGroup)
        return lock.withLock {
            let division = self.division(namedUse: namedUse, sharedUse: sharedUse)
            try? limitSharedMemory(by: division)
            return division
        }
    }

    /// Registers an earlier daemon's running container, reading its limits from its cgroup.
    func adopt(_ paths: ContainerPaths) {
        guard cgroups.isUsable else { return }
        lock.withLock {
            if paths.group == paths.sharedGroup {
                weights[paths.id] = cgroups.cpuWeight(of: paths.group) ?? 0
            } else {
                reserved[paths.id] = cgroups.memoryLimit(of: paths.group)
            }
        }
    }

    /// Releases an ended container's memory and CPU weight; idempotent.
    func release(_ container: ContainerID) {
        lock.withLock {
            if weights.removeValue(forKey: container) != nil { weighSharedGroup() }
            reserved[container] = nil
        }
    }

    /// Sets the CPU weight and quota of all tasks together; no quota if the node offers all cores.
    func limitCPU() {
        guard let capacity else { return }
        let weight = (cgroups.isUnified ? 100 : 1_024) / Self.sessionLead
        if cgroups.cpuWeight(of: nodeGroup) != weight {
            cgroups.setCPUWeight(weight, of: nodeGroup)
        }
        let machine = UInt64(max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))) * 1_000
        let millis = UInt64(capacity.cpuMillis)
        let wanted = millis < machine ? max(millis, 10) : nil
        guard cgroups.cpuLimit(of: nodeGroup) != wanted else { return }
        cgroups.setCPULimit(millis: wanted, of: nodeGroup)
    }

    /// Sets the shared cgroup's CPU weight to the sum of its tasks' weights.
    private func weighSharedGroup() {
        guard !weights.isEmpty else { return }
        cgroups.setCPUWeight(weights.values.reduce(0, &+), of: sharedGroup)
    }

    /// The memory allowed to tasks without `--memory`: what the other tasks leave (`left`), but at
    /// least the sum of their own reservations.
    ///
    /// That sum exceeds `left` only after the daemon restarts with a lower `--memory`.
    private func allowance(of left: UInt64) -> UInt64 {
        let floor = UInt64(weights.count) * Resources.defaultRequest.memoryBytes
        return max(left, min(floor, capacity?.memoryBytes ?? 0))
    }

    /// Sums the containers' working memory, since the parent cgroup's total may be seconds old.
    private func use(of containers: [ContainerID], below group: String) -> UInt64 {
        containers.reduce(0) { $0 &+ (cgroups.workingMemory(of: "\(group)/\($1)") ?? 0) }
    }

    private func division(namedUse: UInt64, sharedUse: UInt64) -> Division {
        let total = capacity?.memoryBytes ?? 0
        let namedUse = min(namedUse, reserved.values.reduce(0, &+))
        return Division(
            namedUse: namedUse, sharedUse: sharedUse,
            sharedAllowance: allowance(of: total - min(total, namedUse)))
    }

    private func limitSharedMemory(by division: Division) throws(Failure) {
        // An empty group needs no limit, and lowering it would only drop useful cache.
        guard capacity != nil, !weights.isEmpty else { return }
        let current = cgroups.memoryLimit(of: sharedGroup) ?? .max
        // Never lower the limit below current use: v2 would kill a process; v1 refuses.
        let limit = max(
            division.sharedAllowance + headroomBytes,
            min(current, division.sharedUse + headroomBytes))
        if max(limit, current) - min(limit, current) > headroomBytes / 8 {
            let page = UInt64(sysconf(Int32(_SC_PAGESIZE)))
            let status = cgroups.setMemoryLimit(limit / page * page, of: sharedGroup, from: current)
            guard status == 0 || status == EBUSY else { throw .unsupported }
        }
        isLimited = true
    }
}
