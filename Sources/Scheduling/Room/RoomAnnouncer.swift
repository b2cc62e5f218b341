import Gossip
import Messaging
import Model

/// Tells the peers for which task this node keeps room, and for which it has less than they think.
///
/// Each announcement is gossiped to every node and written to every disk, so a pause follows it that
/// grows with the cluster.
struct RoomAnnouncer: Sendable {
    private var hasAnnounced = false
    private var pauseEnd = Instant.zero
    /// When a change that waits for the pause is to be announced.
    private(set) var nextDeadline: Instant?

    private static let pauseMin: Duration = .seconds(1)
    private static let pausePerNode: Duration = .milliseconds(50)

    /// Updates this node's metadata, if that is needed and due; `task` is an array for its chunks.
    mutating func announce(
        _ task: TaskID?, shortOf: TaskID?, _ membership: Membership, nodeCount: Int, at now: Instant
    ) -> [Action] {
        nextDeadline = nil
        // A node that has said goodbye signs nothing more.
        guard task != nil || shortOf != nil || hasAnnounced,
            let own = membership.member(membership.id),
            own.state == .alive
        else { return [] }
        var metadata = own.metadata
        metadata.report?.keptRoom = task
        metadata.report?.shortOf = shortOf
        guard metadata != own.metadata, metadata.isWithinBounds else { return [] }
        guard pauseEnd <= now else {
            nextDeadline = pauseEnd
            return []
        }
        hasAnnounced = task != nil || shortOf != nil
        pauseEnd = now + max(Self.pauseMin, Self.pausePerNode * nodeCount)
        return [.gossip(.updateMetadata(metadata))]
    }
}
