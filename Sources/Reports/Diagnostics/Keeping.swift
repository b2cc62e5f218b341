import Gossip
package import Model
package import Table

/// How long an ended task is kept, and the state of its results.
package struct Keeping: Hashable, Sendable {
    /// When the task's retention ends; `nil` until its outcome is committed, and for a chunk.
    package var until: WallTime?
    /// The task's results; for an array, those of its ended chunks.
    package var summary = ResultSummary()
    /// The name of the node that most recently deleted one of the task's results.
    package var removerName: String?
    /// The nodes, by name, that have not yet reported which of the task's files they keep.
    package var unreportedNodes: [String] = []

    init() {}

    init(of record: TaskRecord, _ table: TaskTable, _ membership: Membership) {
        summary = table.resultSummary(of: record)
        if record.isListed { until = table.keptUntil(record, summary) }
        func name(of node: NodeID) -> String { membership.member(node)?.name ?? "\(node)" }
        removerName = summary.removal.map { name(of: $0.node) }
        guard summary.tally.isAwaited else { return }
        let silent = table.keepers(ofResultsOf: record.id).filter { !$0.hasReported }
        unreportedNodes = Set(silent.map(\.node)).map(name).sorted()
    }
}
