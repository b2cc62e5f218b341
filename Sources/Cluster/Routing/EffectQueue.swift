import Gossip
import Lock

/// The effects of membership, table, lock and images that `Node` has not routed yet.
///
/// Routing one effect may feed another event to the same protocol. The new effects queue behind the
/// waiting ones, so that no write overtakes an earlier one.
struct EffectQueue: Sendable {
    /// An effect, and the protocol that it came from.
    enum Effect: Sendable {
        case gossip(GossipEffect)
        case table(TableEffect)
        case lock(LockEffect)
        case images(ImageEffect)
    }

    private var effects: [Effect] = []
    private var routedCount = 0
    private var isDraining = false

    /// How many effects are queued; 0 between two events.
    var count: Int { effects.count }

    mutating func append(_ effect: Effect) { effects.append(effect) }

    /// Returns whether the caller must drain the queue; false when an outer call is doing so.
    mutating func beginDraining() -> Bool {
        defer { isDraining = true }
        return !isDraining
    }

    /// The next effect; `nil` when none is left, which ends the draining.
    mutating func next() -> Effect? {
        guard routedCount < effects.count else {
            effects.removeAll(keepingCapacity: true)
            routedCount = 0
            isDraining = false
            return nil
        }
        routedCount += 1
        return effects[routedCount - 1]
    }
}
