import Model

/// Tracks the unfinished tasks that peers must store before this node may leave.
struct TableHandover: Sendable {
    /// How many tasks peers are asked to confirm at a time.
    static let confirmedAtOnceMax = 256
    /// How long to query one peer before switching to another.
    private static let turn: Duration = .seconds(5)

    /// The open tasks, arrays and result pages that still have to be handed over.
    private(set) var rest: [TaskID]
    /// The table's revision when the handover began.
    private let revision: UInt64
    /// The highest revision that any peer had when the remaining tasks were last checked.
    private var known: UInt64 = 0
    /// The tasks that this node failed to save, and that a peer has individually confirmed storing.
    private var confirmed: Set<TaskID> = []
    /// The peer being queried, and until when; its state takes several replies to arrive.
    private var asked: (peer: NodeID, until: Instant)?

    init(_ table: TaskTable, hasPeers: Bool) {
        // Without peers, wait only for open tasks, not for the results of ended arrays.
        rest = hasPeers ? table.ids { $0.content.close == nil || $0.takesResults } : table.openTasks
        revision = table.revision
    }

    /// Whether a peer must explicitly confirm that it has a task.
    ///
    /// Comparing revisions cannot show that for a change that is not on this node's disk.
    func needsConfirmation(_ id: TaskID, _ table: TaskTable) -> Bool {
        !confirmed.contains(id) && table.record(id)?.revision ?? 0 > table.writes.durableRevision
    }

    mutating func confirm(_ ids: [TaskID]) { confirmed.formUnion(ids) }

    /// Removes from the handover each task that a peer has confirmed, or that has not changed since
    /// table revision `known`.
    ///
    /// `known` is the revision up to which some peer has all of this node's changes.
    mutating func advance(to known: UInt64, _ table: TaskTable) {
        guard known > self.known || !confirmed.isEmpty else { return }
        rest.removeAll { [confirmed, revision] id in
            guard !confirmed.contains(id), let record = table.record(id) else { return true }
            guard record.takesResults else {
                return record.content.close != nil || record.revision <= known
            }
            // Arrays and result pages keep changing, so the peer needs only the changes made before
            // the handover began.
            return min(record.revision, revision) <= known
        }
        self.known = known
        confirmed = []
    }

    /// Picks the peer to compare digests with; keeps the same peer for one `turn`.
    mutating func drawAsked(_ io: inout TableIO) -> NodeID? {
        if let asked, asked.until > io.now, io.peers.contains(asked.peer) { return asked.peer }
        asked = io.drawPeer().map { ($0, io.now + TableHandover.turn) }
        return asked?.peer
    }
}
