package import Gossip

/// A member's state as one node sees it.
package enum MemberState: String, Hashable, Sendable {
    /// Answers probes.
    case alive
    /// Failed a probe; may still refute the suspicion.
    case suspect
    /// Did not refute a suspicion in time; may still be running.
    case dead
    /// Sent a leave message.
    case left
    /// Was evicted, and cannot rejoin.
    case evicted

    /// Converts membership's state.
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
