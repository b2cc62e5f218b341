import Cluster
import Model

/// A node of a `StealingCluster`: its stealer and the state of its requests.
struct StealingNode {
    /// A denied claim, remembered until the node learns from the table that the task is claimed.
    struct Refusal {
        var task: Int32
        /// When the node may request the task again.
        var notBefore: Int64
    }

    let id: NodeID
    let speed: Double
    var stealer: Stealer
    /// How many tasks were submitted at this node.
    var submissionCount: Int32 = 0
    /// When the node last requested claims.
    var asked: Int64 = 0
    /// When the node next looks for tasks to steal.
    var wakeAt: Int64 = .max
    /// When the node last pushed table changes to its peers, or will do so if a push is scheduled.
    var lastPush: Int64 = -1_000_000_000
    var refusals: [Refusal] = []

    init(id: NodeID, speed: Double, stealer: Stealer) {
        self.id = id
        self.speed = speed
        self.stealer = stealer
    }

    /// Accesses the stealer in place, since reading a property may copy the whole value.
    mutating func ask<Answer>(_ question: (inout Stealer) -> Answer) -> Answer {
        question(&stealer)
    }

    /// Whether the node has room for a task of this size.
    mutating func hasRoom(for demand: Resources) -> Bool { ask { $0.hasRoom(for: demand) } }

    /// Whether the node has room for a task of this size, and is not awaiting a reply from the
    /// lock.
    mutating func mayAsk(for demand: Resources) -> Bool {
        ask { !$0.isAsking && $0.hasRoom(for: demand) }
    }
}
