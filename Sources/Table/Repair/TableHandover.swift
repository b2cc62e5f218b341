import Model

/// What a node that leaves waits for: tasks that have not ended, and that no other disk is known to hold.
struct TableHandover: Sendable {
    /// How many tasks peers are asked to confirm at a time.
    static let confirmedAtOnceMax = 256
    /// How long one peer is asked before another one has its turn.
    private static let turn: Duration = .seconds(5)

    /// Those of the open tasks, arrays and result pages that were there when it began.
    private(set) var rest: [TaskID]
    /// The table's revision when it began.
    private let revision: UInt64
    /// Up to which change some peer had all when they were last looked through.
    private var known: UInt64 = 0
    /// Those that a peer has confirmed one by one, since the own disk refuses their latest change.
    private var confirmed: Set<TaskID> = []
    /// Who is asked, and until when: a peer tells what it has in several answers.
    private var asked: (peer: NodeID, until: Instant)?

    init(_ table: TaskTable, hasPeers: Bool) {
        // Without peers, results of ended arrays hold a node back as little as ended tasks do.
        rest = hasPeers ? table.ids { $0.content.close == nil || $0.takesResults } : table.openTasks
        revision = table.revision
    }

    /// Whether a peer has to confirm a task: where the own disk refuses changes, what peers have
    /// can't be told by their number.
    func needsConfirmation(_ id: TaskID, _ table: TaskTable) -> Bool {
        !confirmed.contains(id) && table.record(id)?.revision ?? 0 > table.writes.durableRevision
    }

    mutating func confirm(_ ids: [TaskID]) { confirmed.formUnion(ids) }

    /// Passes over the tasks that were confirmed, or that some peer has with all up to `known`.
    ///
    /// Each is measured by its latest change: a peer that lacks only that one is known to lack it.
    mutating func advance(to known: UInt64, _ table: TaskTable) {
        guard known > self.known || !confirmed.isEmpty else { return }
        rest.removeAll { [confirmed, revision] id in
            guard !confirmed.contains(id), let record = table.record(id) else { return true }
            guard record.takesResults else {
                return record.content.close != nil || record.revision <= known
            }
            // Others go on folding into it: what it held at the beginning is enough.
            return min(record.revision, revision) <= known
        }
        self.known = known
        confirmed = []
    }

    /// Whom to ask next whether it knows the same: for a while the same one.
    mutating func drawAsked(_ io: inout TableIO) -> NodeID? {
        if let asked, asked.until > io.now, io.peers.contains(asked.peer) { return asked.peer }
        asked = io.drawPeer().map { ($0, io.now + TableHandover.turn) }
        return asked?.peer
    }
}
