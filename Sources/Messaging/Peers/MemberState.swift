package import Gossip

/// How a member looks from one node.
package enum MemberState: String, Hashable, Sendable {
    /// Answers probes.
    case alive
    /// Did not answer; has time to refute.
    case suspect
    /// Did not answer in time. It may still run.
    case dead
    /// Said goodbye.
    case left
    /// Was evicted, and cannot rejoin.
    case evicted

    /// The state as membership has it.
    package init(_ state: MembershipState) {
        switch state {
        case .alive: self = .alive
        case .suspect: self = .suspect
        case .dead: self = .dead
        case .left: self = .left
        case .evicted: self = .evicted
        }
    }

    /// The state as a predicate, to follow "the node" or a node's name.
    package var predicate: String { self == .left ? "has left" : "is \(rawValue)" }
}
