package import Model

/// What a node's database has lost, found when it was opened.
package struct DurableDamage: Hashable, Sendable {
    /// The number of unreadable rows in each `DurableSpace`; those rows are removed.
    package var rows: [DurableSpace: Int] = [:]
    /// The database's ordered maps that lost an unknown number of rows to file corruption.
    package var cut: Set<DurableSpace> = []
    /// The damaged file's new path, if the database was rebuilt.
    package var keptAs: String?

    /// The advice for a data directory too damaged to start from.
    package static let remedy =
        "keep the data directory, which may be the last copy of its tasks and files; if other nodes "
        + "are running, join again with a new --data-dir; otherwise restore a backup beside it"

    /// No damage.
    package init() {}

    /// Whether nothing was lost.
    package var isNone: Bool { rows.isEmpty && cut.isEmpty }

    /// Whether any of the lock's Raft log, Raft state or session was lost.
    package var concernsLock: Bool {
        [DurableSpace.raftLog, .raftState, .session].contains {
            rows[$0] != nil || cut.contains($0)
        }
    }

    /// Whether the node no longer knows which cluster it belongs to.
    var concernsIdentity: Bool { rows[.identity] != nil || cut.contains(.identity) }

    /// Log sentences that describe the damage and its repair.
    package var sentences: [String] {
        guard !isNone else { return [] }
        var parts = rows.sorted { $0.key < $1.key }.map { space, count in
            "\(count) \(count == 1 ? "row" : "rows") of \(space)"
        }
        parts += cut.sorted().map { "an unknown part of \($0)" }
        var sentences = [
            "the node's database is corrupt: dropped \(parts.joined(separator: ", ")) that could "
                + "not be read"
                + (keptAs.map { "; the corrupt file is kept as \($0)" } ?? "")
        ]
        let isTable = [DurableSpace.task, .context].contains { rows[$0] != nil || cut.contains($0) }
        if isTable {
            sentences.append("missing task records will be restored from the other nodes")
        }
        if concernsLock {
            sentences.append(
                "this node is no longer a voter in the lock because its Raft state is "
                    + "incomplete. Keep its data directory, which may be the last copy. Other "
                    + "voters replace it, and it keeps running tasks. If it was the only voter, or "
                    + "the others are permanently lost, run: daemon recover-lock")
        }
        return sentences
    }
}
