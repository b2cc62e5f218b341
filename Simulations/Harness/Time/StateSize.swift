import Cluster
import Lock
import Model
import NodeInspection
import ProtocolInspection
import Raft

/// Measures the size of a machine's state, by component.
///
/// It omits the IDs in `CollectedTasks`, a bounded ring that fills only after 65,536 tasks, and the
/// usage history, which fills after 60 days.
enum StateSize {
    private static let idSizeBytes = 16

    /// The sizes of the replicated state and of the disk.
    static func stored(on machine: Machine) -> [String: Int] {
        guard let node = machine.node else { return [:] }
        let image = machine.disk.image
        let rows = DurableSpace.allCases.flatMap { image[$0] }
        let ringBytes = idSizeBytes * node.recentlyCollectedCount
        return [
            "table bytes": node.tableBytes().count,
            "lock bytes": node.lockState.bytes.count - ringBytes,
            "collected intervals": node.lockReplica.collectedIntervalCount,
            "disk bytes": rows.reduce(0) { $0 + $1.key.count + $1.value.count } - ringBytes,
        ]
    }

    /// How many values each of the node's components keeps in memory; reflection ensures that no
    /// component is missed.
    static func inMemory(on machine: Machine) -> [String: Int] {
        guard let parts = machine.node?.ask({ Mirror(reflecting: $0).children }) else { return [:] }
        let counts = parts.map { ("values in \($0.label ?? "")", valueCount(in: $0.value)) }
        return Dictionary(counts, uniquingKeysWith: +)
    }

    /// Counts values recursively, except in Raft's log, which is measured by its size on disk.
    private static func valueCount(in value: Any) -> Int {
        let leaves: [Any.Type] = [[UInt8].self, Wide128.self, CollectedTasks.self, RaftEngine.self]
        if leaves.contains(where: { $0 == type(of: value) }) { return 1 }
        return Mirror(reflecting: value).children.reduce(1) { count, child in
            let isUse = child.label == "history" && "\(type(of: child.value))" == "UseHistory"
            return count + (isUse ? 1 : valueCount(in: child.value))
        }
    }
}
