package import Gossip
package import Lock
import Model

/// Questions about members that several components ask.
extension Membership {
    /// A member's name, or its ID when the name is not known.
    func displayName(of node: NodeID) -> String { member(node)?.name ?? "\(node)" }

    /// Whether a node is a member that is alive or suspect.
    func isReachable(_ node: NodeID) -> Bool { member(node)?.state.isInReach == true }

    /// The other members that are alive or suspect, in order of their IDs.
    var reachablePeers: [NodeID] { members.filter { $0.id != id && $0.state.isInReach }.map(\.id) }

    /// Whether there is no other member, not even a dead one: the cluster ends with this node.
    var isLastMember: Bool {
        members.allSatisfy { $0.id == id || $0.state == .left || $0.state == .evicted }
    }

    /// How many other members there are, dead ones included.
    var otherMemberCount: Int {
        members.count { $0.id != id && $0.state != .left && $0.state != .evicted }
    }
}

extension MembershipState {
    /// Whether messages to such a member make sense.
    var isInReach: Bool {
        switch self {
        case .alive, .suspect: true
        case .dead, .left, .evicted: false
        }
    }
}

extension MemberState {
    init(_ state: MembershipState) {
        switch state {
        case .alive: self = .alive
        case .suspect: self = .suspect
        case .dead: self = .dead
        case .left: self = .left
        case .evicted: self = .evicted
        }
    }
}

extension LockMember {
    /// The label by which an operator says what fails together.
    private static let zoneLabel = "zone="

    /// What the choice of voters needs to know of a member.
    package init(_ member: MemberInfo) {
        self.init(
            member.id, member.state, since: member.stateSince, labels: member.metadata.labels)
    }

    /// What the choice of voters needs to know of a member, its zone from its label.
    init(
        _ member: NodeID, _ state: MembershipState, since: Instant, labels: [String]
    ) {
        let state: LockMember.State =
            switch state {
            case .alive: .alive
            case .suspect: .suspect
            case .dead: .dead
            // For the lock, an evicted member has left.
            case .left, .evicted: .left
            }
        let zone = labels.first { $0.hasPrefix(LockMember.zoneLabel) }
        self.init(
            id: member, state: state, since: since,
            zone: zone.map { String($0.dropFirst(LockMember.zoneLabel.count)) })
    }
}
