import Content
import Model
import Table

/// Asks peers for a newly claimed task's checkpoints, before the attempt chooses one.
///
/// The claim may be granted before this node's table has the newest checkpoint. The attempt would
/// then resume from an old one, and its own checkpoints would replace the newer work.
package struct CheckpointInquiries: Sendable {
    /// Which members did not report their checkpoints.
    package struct Hearing: Sendable {
        /// The members that did not answer or were unreachable.
        var unheard: Set<NodeID> = []
        /// Whether all reachable peers answered.
        var isComplete = true
    }

    private struct Inquiry: Sendable {
        let claim: ContainerID
        let end: Instant
        /// The peers that were asked, and have not answered.
        var silent: [NodeID]
        /// The peers that have not answered, plus the nodes that could not be asked.
        var unheard: Set<NodeID>
    }

    private static let repeatInterval: Duration = .milliseconds(250)

    private let wait: Duration
    /// The pending queries to peers for checkpoints, by number; at most one per claim.
    private var inquiries: [UInt64: Inquiry] = [:]

    init(timing: BlobTiming) {
        wait = timing.inquiryWait
    }

    /// Asks `peers` for the task's checkpoints, and finally sends `resume` to
    /// `ContainerSupervisor`.
    ///
    /// `others` lists all other nodes, and `peers` only the reachable ones.
    mutating func start(
        _ number: UInt64, for claim: ContainerID, peers: [NodeID], among others: [NodeID],
        at now: Instant
    )
        -> [Action]
    {
        inquiries[number] = Inquiry(
            claim: claim, end: now + wait, silent: peers, unheard: Set(others))
        return poll(number, at: now)
    }

    /// Repeats a checkpoint query to peers that have not answered, or gives up at the deadline.
    mutating func poll(_ number: UInt64, at now: Instant) -> [Action] {
        guard let inquiry = inquiries[number] else { return [] }
        guard now < inquiry.end, !inquiry.silent.isEmpty else { return finish(number) }
        let query = BlobMessage.checkpointQuery(number, inquiry.claim.task)
        return [.timer(.checkpoints(.inquiry(number)), due: now + Self.repeatInterval)]
            + inquiry.silent.map { .send(blobs: query, to: $0) }
    }

    /// Merges a peer's answer into the table.
    mutating func answered(_ number: UInt64, by peer: NodeID, _ register: CheckpointRegister)
        -> [Action]
    {
        guard let inquiry = inquiries[number], inquiry.silent.contains(peer) else { return [] }
        inquiries[number]?.silent.removeAll { $0 == peer }
        inquiries[number]?.unheard.remove(peer)
        return [.table(.writeCheckpoints(inquiry.claim.task, register))]
            + (inquiry.silent == [peer] ? finish(number) : [])
    }

    private mutating func finish(_ number: UInt64) -> [Action] {
        guard let inquiry = inquiries.removeValue(forKey: number) else { return [] }
        let hearing = Hearing(unheard: inquiry.unheard, isComplete: inquiry.silent.isEmpty)
        return [.supervisor(.resume(inquiry.claim, hearing))]
    }
}
