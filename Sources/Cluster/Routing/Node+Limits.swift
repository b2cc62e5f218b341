import Gossip
import Model

/// Routes the submitters' limits.
extension Node {
    /// The limits, and what counts against them.
    package var limitReport: LimitReport {
        LimitReport(ledger: limitLedger, table: table, arrays: arrays)
    }

    /// The lowest level with which a node may join: an older one would ignore limits, too.
    var requiredFeatures: FeatureLevel {
        let needed = max(
            limitLedger.limits.isInForce ? .release3 : .initial, trees.index.requiredFeatures)
        return min(needed, configuration.features)
    }

    mutating func changeLimits(_ change: LimitChange, for id: RequestID, at now: Instant)
        throws(Refusal) -> [Action]
    {
        // Limits can always be unset, also when an older member has come back.
        if change.settings.values.contains(where: { $0 != .unset }),
            let refusal = features.refusal(of: .release3, to: "enforce limits")
        {
            throw refusal
        }
        if lifecycle.hasHandedOver { throw .leavingNode }
        return try limits.change(change, for: id, wall: clock.wall.time(at: now), at: now)
    }

    mutating func received(limits bytes: ArraySlice<UInt8>, from peer: NodeID, at now: Instant)
        -> [Action]
    {
        guard configuration.features >= .release3 else { return [.drop("malformed payload")] }
        return limits.received(bytes, from: peer, at: now)
    }

    /// Gives the replica's limits to those who enforce them.
    mutating func adoptLimits() {
        limitLedger.adopt(limits.table, table)
        scheduler.limit(to: limitLedger.allowances)
        membership.requiredFeatures = requiredFeatures
    }

    mutating func limitsChanged(at now: Instant, emit: (NodeEffect) -> Void) {
        adoptLimits()
        scheduler.wake()
        guard lifecycle.phase != .starting, lifecycle.phase != .halted else { return }
        // The tasks of lost nodes may belong into another line now.
        for task in scheduler.holders.nodes.flatMap(scheduler.holders.tasks)
        where scheduler.stealer.knows(task) {
            reconsider(task, at: now, emit: emit)
        }
    }
}
