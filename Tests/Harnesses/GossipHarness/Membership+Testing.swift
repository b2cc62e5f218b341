import Model

@testable import Gossip

/// Shortcuts for the queries of `Membership`'s components that many tests use.
extension Membership {
    var boot: BootID { context.boot }
    var own: AliveStatement { local.alive }
    var ring: KeyRing? { identity.ring }

    /// Acts as if this node's probe of a member had failed.
    mutating func failProbe(of node: NodeID) {
        let actions = detector.suspect(
            node, reachable: nil, table: &table, identity: identity, context: context
        ) { _ in }
        perform(actions) { _ in }
    }

    /// Picks the accusations against recently dead nodes that a probe repeats when it has no other
    /// rumours to carry.
    mutating func drawReminders() -> [Rumour] {
        SuspicionRules.drawReminders(table: table, context: &context)
    }
}
