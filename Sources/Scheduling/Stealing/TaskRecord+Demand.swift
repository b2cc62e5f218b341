package import Gossip
package import Model
import Table

/// After a task is killed to free memory, its memory demand is what it was using at the time.
///
/// If only its smaller reservation counted, it would restart at once, beside the task that
/// displaced it.
extension TaskRecord {
    /// The peak memory of attempts that were killed to free memory, in bytes; `nil` if none was.
    var displacedMemoryBytes: UInt64? {
        attempts.lazy.filter { $0.phase == .lost && $0.exit?.wasOutOfMemory == true }
            .compactMap { $0.usage?.memoryPeakBytes }.max()
    }

    /// What must be free on a node before it claims the task; never more than that node has.
    package func demand(on node: NodeID, _ membership: Membership) -> Resources {
        var demand = spec.resources
        if demand.gpuMebibytes > 0 {
            let own = membership.member(node)?.metadata.gpuSizes ?? []
            // A node without such GPUs only explains waits, and assumes the cluster's largest.
            let sizes = own.isEmpty ? membership.members.flatMap(\.metadata.gpuSizes) : own
            demand =
                own.isEmpty ? demand.charged(onCard: sizes.max()) : demand.charged(among: sizes)
        }
        guard let used = displacedMemoryBytes,
            let capacity = membership.member(node)?.metadata.capacity
        else { return demand }
        demand.memoryBytes = max(demand.memoryBytes, min(used, capacity.memoryBytes))
        return demand
    }
}
