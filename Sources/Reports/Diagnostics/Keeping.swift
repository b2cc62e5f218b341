import Gossip
package import Model
package import Table

/// How long an ended task is kept, and what has become of its results.
package struct Keeping: Hashable, Sendable {
    /// When its retention is over; `nil` until its end is confirmed, and for a chunk.
    package var until: WallTime?
    /// Its results; for an array, those of the chunks that have ended.
    package var summary = ResultSummary()
    /// The name of the node that has last removed one of them.
    package var removerName: String?
    /// The names of the nodes that have yet to say which files it has left there.
    package var unreportedNodes: [String] = []

    init() {}

    init(of record: TaskRecord, _ table: TaskTable, _ membership: Membership, isExtended: Bool) {
        summary = table.resultSummary(of: record)
        if record.isListed { until = table.keptUntil(record, summary, isExtended: isExtended) }
        func name(of node: NodeID) -> String { membership.member(node)?.name ?? "\(node)" }
        removerName = summary.removal.map { name(of: $0.node) }
        guard summary.tally.isAwaited else { return }
        let silent = table.keepers(ofResultsOf: record.id).filter { !$0.hasReported }
        unreportedNodes = Set(silent.map(\.node)).map(name).sorted()
    }
}
