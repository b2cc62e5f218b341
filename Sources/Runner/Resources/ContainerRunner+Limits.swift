import Glibc
import Model

/// Limits are read back once a container is made: one that the kernel did not take would be none.
extension ContainerRunner {
    /// Refuses a container whose limits don't hold, or says so when its task takes that.
    ///
    /// - Throws: `ContainerFailure`.
    func checkLimits(_ spec: TaskSpec, _ paths: ContainerPaths, _ notes: inout [String]) throws {
        tasks.limitCPU()
        let missing = unenforced(spec, paths)
        if let note = resourceWatch?.processes.limit(paths.group, of: spec) {
            notes.append(note)
            if !spec.unnamedLimits.contains(.pids) { warn(note, in: paths) }
        }
        guard !missing.isEmpty else { return }
        let list = missing.joined(separator: ", ")
        guard spec.options.isBestEffort || (!cgroups.isUsable && !spec.asksForLimits) else {
            destroy(paths)
            throw ContainerFailure(
                code: 125,
                message:
                    "this node cannot enforce the task's limits: \(list); use another node, or "
                    + "pass --best-effort")
        }
        notes.append("limits not enforced on this node: \(list)")
    }

    /// The limits that the kernel does not enforce as they were asked for.
    private func unenforced(_ spec: TaskSpec, _ paths: ContainerPaths) -> [String] {
        let group = paths.group
        let page = UInt64(sysconf(Int32(_SC_PAGESIZE)))
        let memory = max(spec.resources.memoryBytes / page * page, page)
        var missing: [String] = []
        if spec.unnamedLimits.contains(.memory), cgroups.isUsable {
            do throws(TaskPool.Failure) {
                try tasks.share(with: paths.id, group: group)
                // A member of a chunk fails alone.
                if spec.chunk?.hasSeveralMembers != true { cgroups.killAsOne(group) }
            } catch {
                missing.append("memory")
            }
        } else if !ContainerRunner.holds(cgroups.memoryLimit(of: group), memory) {
            missing.append("memory")
        } else if cgroups.isSwapping,
            !ContainerRunner.holds(cgroups.memoryAndSwapLimit(of: group), memory)
        {
            missing.append("swap")
        }
        if cgroups.pidsLimit(of: group) != UInt64(spec.pidsLimit) { missing.append("processes") }
        let cores = BundleWriter.quota(of: spec.resources, period: 100_000) / 100
        let needsQuota = !spec.unnamedLimits.contains(.cpu) || !cgroups.isUsable
        if needsQuota, !ContainerRunner.holds(cgroups.cpuLimit(of: group), UInt64(cores)) {
            missing.append("CPU")
        }
        if spec.options.diskBytes != nil, !quota.isEnforced { missing.append("disk") }
        return missing
    }

    private static func holds(_ limit: UInt64?, _ wanted: UInt64) -> Bool {
        limit.map { $0 <= wanted } ?? false
    }
}
