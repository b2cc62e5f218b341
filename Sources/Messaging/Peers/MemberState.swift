package import Gossip

/// A member's state as one node sees it.
package enum MemberState: String, Hashable, Sendable {
    /// The member answers probes.
    case alive
    /// The member failed a probe, but may still refute the suspicion.
    case suspect
    /// The member did not refute a suspicion in time, but may still be running.
    case dead
    /// The member sent a leave message.
    case left
    /// The member was evicted, and cannot rejoin.
    case evicted

    /// Converts from the gossip layer's `MembershipState`.
    package init(_ state: MembershipState) {
        switch state {
        case .alive: self = .alive
        case .suspect: self = .suspect
        case .dead: self = .dead
        case .left: self = .left
        case .evicted: self = .evicted
        }
    }

    /// The state as a phrase, such as "is dead", to follow a node's name.
    package var predicate: String { self == .left ? "has left" : "is \(rawValue)" }
}
