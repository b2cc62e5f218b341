import Gossip
import Messaging
import Model

/// Gossips which task this node keeps room for, and which task it cannot fit although the task
/// table shows room.
///
/// Announcements are written to every node's disk, so they are rate-limited, more strictly in a
/// larger cluster.
struct RoomAnnouncer: Sendable {
    private var hasAnnounced = false
    private var pauseEnd = Instant.zero
    /// When a rate-limited change will be announced.
    private(set) var nextDeadline: Instant?

    private static let pauseMin: Duration = .seconds(1)
    private static let pausePerNode: Duration = .milliseconds(50)

    /// Gossips which task or array this node keeps room for, if that changed and an update is due.
    mutating func announce(
        _ task: TaskID?, shortOf: TaskID?, _ membership: Membership, nodeCount: Int, at now: Instant
    ) -> [Action] {
        nextDeadline = nil
        // After its leave message, a node signs no more metadata.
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
