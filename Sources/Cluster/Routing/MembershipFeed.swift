import Gossip
import Lock
import Model

/// Caches what `Node` last exchanged with the membership component, to pass on only changes.
struct MembershipFeed: Sendable {
    /// The member list in the form that other components need.
    struct Update {
        /// Every member, for the lock's choice of voters.
        let members: [LockMember]
        /// The reachable peers; `nil` when they are the same as in the last update.
        let changedPeers: [NodeID]?
    }

    private var revision: UInt64 = 0
    /// The reachable peers in the last update; `nil` before the first one.
    private(set) var peers: [NodeID]?
    /// The table's digest that membership piggybacks on its probes.
    private var digest: TableDigest?

    /// Whether the last update was made from this revision of the member list.
    func isCurrent(_ revision: UInt64) -> Bool { self.revision == revision }

    mutating func update(from membership: Membership) -> Update {
        revision = membership.revision
        let node = membership.id
        var reachable: [NodeID] = []
        var members: [LockMember] = []
        reachable.reserveCapacity(membership.memberCount)
        members.reserveCapacity(membership.memberCount)
        membership.forEachMember { member, state, since, labels in
            if member != node, state.isInReach { reachable.append(member) }
            members.append(LockMember(member, state, since: since, labels: labels))
        }
        defer { peers = reachable }
        return Update(members: members, changedPeers: reachable == peers ? nil : reachable)
    }

    /// Records the table's digest; returns whether it has changed.
    mutating func update(digest: TableDigest) -> Bool {
        defer { self.digest = digest }
        return self.digest != digest
    }
}

extension LockMember {
    /// The label with which an operator names a failure domain.
    private static let zoneLabel = "zone="

    /// Describes a member for voter selection; the zone comes from its labels.
    init(
        _ member: NodeID, _ state: MembershipState, since: Instant, labels: [String]
    ) {
        let state: LockMember.State =
            switch state {
            case .alive: .alive
            case .suspect: .suspect
            case .dead: .dead
            // The lock treats an evicted member as having left.
            case .left, .evicted: .left
            }
        let zone = labels.first { $0.hasPrefix(LockMember.zoneLabel) }
        self.init(
            id: member, state: state, since: since,
            zone: zone.map { String($0.dropFirst(LockMember.zoneLabel.count)) })
    }
}
