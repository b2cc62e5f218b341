import CRDT
import Model

/// What a node that leaves waits for: tasks that no other disk is known to hold.
struct TableHandover: Sendable {
    /// Those of the open tasks, arrays and result pages that were there when it began.
    var rest: [TaskID]
    /// The table's revision when it began.
    var revision: UInt64
    /// Up to which change some peer had all when they were last looked through.
    var known: UInt64 = 0
    /// Those that a peer has confirmed one by one, since the own disk refuses their latest change.
    var confirmed: Set<TaskID> = []
    /// Who is asked, and until when: a peer tells what it has in several answers.
    var asked: (peer: NodeID, until: Instant)?
}

/// Leaving: no task that has not ended goes with a node.
extension TableReplica {
    /// Whether the node is to leave, and peers are asked what they have.
    var isHandingOver: Bool { handover != nil }

    /// How many tasks, of those that had not ended when the node was to leave, may be on no other disk.
    var unsharedCount: Int { handover?.rest.count ?? 0 }

    /// The tasks that have not ended, in order of their IDs.
    var openTasks: [TaskID] { ids { $0.content.close == nil && !$0.isResultPage } }

    private func ids(where isWanted: (TaskRecord) -> Bool) -> [TaskID] {
        var found: [TaskID] = []
        tasks.forEach(from: TableRange.whole.lower, to: nil) { id, record in
            if isWanted(record) { found.append(id) }
            return true
        }
        return found
    }

    /// Begins to ask peers what they have, more often than otherwise.
    ///
    /// What they had before does not count: their disks may have been lost or gone back since.
    mutating func beginHandover(at now: Instant) {
        peerKnowledge = [:]
        // Without peers, results of ended arrays hold a node back as little as ended tasks do.
        let rest = peers.isEmpty ? openTasks : ids { $0.content.close == nil || $0.takesResults }
        handover = TableHandover(rest: rest, revision: revision)
        repairDue = now
    }

    /// Passes over the tasks that some peer has by now.
    ///
    /// Each is measured by its latest change: a peer that lacks only that one is known to lack it. Where
    /// the own disk refuses changes, what peers have can't be told by their number.
    mutating func continueHandover(at now: Instant, emit: (TableEffect) -> Void) {
        guard let handover, !handover.rest.isEmpty else { return }
        if writes.refused != nil {
            for id in handover.rest where submissions.count < TableReplica.confirmedAtOnceMax {
                guard submissions[id] == nil, !handover.confirmed.contains(id),
                    let record = tasks[id], record.revision > durableRevision
                else { continue }
                secure(id, copies: 1, at: now, emit: emit)
            }
        }
        let known = peers.reduce(0) { max($0, peerKnowledge[$1]?.revision ?? 0) }
        guard known > handover.known || !handover.confirmed.isEmpty else { return }
        self.handover?.known = known
        self.handover?.confirmed = []
        self.handover?.rest.removeAll { id in
            guard !handover.confirmed.contains(id), let record = tasks[id] else { return true }
            guard record.takesResults else {
                return record.content.close != nil || record.revision <= known
            }
            // Others go on folding into it: what it held at the beginning is enough.
            return min(record.revision, handover.revision) <= known
        }
    }

    /// Whom to ask next whether it knows the same: for a while the same one, when the node leaves.
    mutating func drawAsked(at now: Instant) -> NodeID? {
        guard unsharedCount > 0 else { return peers.randomElement(using: &random) }
        if let asked = handover?.asked, asked.until > now, peers.contains(asked.peer) {
            return asked.peer
        }
        let peer = peers.randomElement(using: &random)
        handover?.asked = peer.map { ($0, now + TableReplica.handoverTurn) }
        return peer
    }

    /// How many tasks peers are asked to confirm at a time.
    private static let confirmedAtOnceMax = 256
    /// How long one peer is asked before another one has its turn.
    private static let handoverTurn: Duration = .seconds(5)

    /// How long to wait before the next peer is asked whether it knows the same, on average.
    var askInterval: Duration {
        unsharedCount > 0 ? configuration.resendInterval : configuration.repairInterval
    }
}
