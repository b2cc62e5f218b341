import Foundation
import Glibc
import Model

/// Keeps all tasks of a node within its `--cpus` and `--memory`.
///
/// The node's cgroup carries the CPU quota. Below it, each task that named its memory has its own
/// cgroup, and all other tasks are in a shared one whose limit is the memory that nobody reserved.
/// The runtime makes these cgroups; the pool sets their limits before a program starts.
final class TaskPool: @unchecked Sendable {
    /// Why a limit on the shared cgroup could not be set.
    enum Failure: Error {
        /// The tasks in it use more than the new limit.
        case inUse
        /// The kernel has no such limit.
        case unsupported
    }

    private let cgroups: Cgroups
    private let capacity: Resources?
    private let nodeGroup: String
    private let sharedGroup: String
    private let lock = NSLock()
    /// The memory of each task that named it, in bytes.
    private var reserved: [ContainerID: UInt64] = [:]
    /// The CPU weight of each task in the shared cgroup.
    private var weights: [ContainerID: UInt64] = [:]

    init(_ configuration: RunnerConfiguration, cgroups: Cgroups) {
        self.cgroups = cgroups
        capacity = cgroups.isUsable ? configuration.capacity : nil
        nodeGroup = configuration.nodeGroup
        sharedGroup = configuration.sharedGroup
        // On v1, a lower quota from an earlier daemon would make the kernel refuse a task's own.
        limitCPU()
    }

    /// Takes memory out of the shared limit for a task that named it.
    ///
    /// - Returns: Whether there was room; nothing is changed otherwise.
    func reserve(_ bytes: UInt64, for container: ContainerID) -> Bool {
        lock.withLock {
            reserved[container] = bytes
            do throws(Failure) {
                try limitSharedMemory()
            } catch .inUse {
                reserved[container] = nil
                return false
            } catch {}
            return true
        }
    }

    /// Adds a container that was just made in the shared cgroup.
    func share(with container: ContainerID, group: String) throws(Failure) {
        lock.lock()
        defer { lock.unlock() }
        weights[container] = cgroups.cpuWeight(of: group) ?? 0
        weighSharedGroup()
        try limitSharedMemory()
    }

    /// Counts a running container of an earlier daemon, by the limits that the kernel has for it.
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

    /// Gives back what an ended container had; repeating it is harmless.
    func release(_ container: ContainerID) {
        lock.withLock {
            if weights.removeValue(forKey: container) != nil { weighSharedGroup() }
            if reserved.removeValue(forKey: container) != nil { try? limitSharedMemory() }
        }
    }

    /// Sets the quota of all tasks together; none where the node offers the whole machine.
    func limitCPU() {
        guard let capacity else { return }
        let machine = UInt64(max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))) * 1_000
        let millis = UInt64(capacity.cpuMillis)
        let wanted = millis < machine ? max(millis, 10) : nil
        guard cgroups.cpuLimit(of: nodeGroup) != wanted else { return }
        cgroups.setCPULimit(millis: wanted, of: nodeGroup)
    }

    /// The shared cgroup competes for CPU as one, so it gets the sum of its members' weights.
    private func weighSharedGroup() {
        guard !weights.isEmpty else { return }
        cgroups.setCPUWeight(weights.values.reduce(0, &+), of: sharedGroup)
    }

    private func limitSharedMemory() throws(Failure) {
        // An empty group needs no limit, and lowering it would only drop useful cache.
        guard let capacity, !weights.isEmpty else { return }
        let left = reserved.values.reduce(capacity.memoryBytes) { $0 - min($0, $1) }
        // More than is left only after a restart with a lower `--memory`.
        let floor = UInt64(weights.count) * Resources.defaultRequest.memoryBytes
        let page = UInt64(sysconf(Int32(_SC_PAGESIZE)))
        let limit = max(left, min(floor, capacity.memoryBytes)) / page * page
        let current = cgroups.memoryLimit(of: sharedGroup) ?? .max
        guard limit != current else { return }
        // v1 refuses a limit below the use, but v2 would kill a task to meet it.
        if limit < current, cgroups.workingMemory(of: sharedGroup) ?? 0 > limit { throw .inUse }
        let status = cgroups.setMemoryLimit(limit, of: sharedGroup, from: current)
        guard status == 0 else { throw status == EBUSY ? .inUse : .unsupported }
    }
}
