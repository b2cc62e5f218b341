import Cluster
import Model

/// A node of a `StealingCluster`: its stealer and the state of its requests.
struct StealingNode {
    /// A denied claim, kept until the holder's update reaches the node.
    struct Refusal {
        var task: Int32
        /// When the node may ask for it again.
        var notBefore: Int64
    }

    let id: NodeID
    let speed: Double
    var stealer: Stealer
    /// How many tasks were submitted to it.
    var submissionCount: Int32 = 0
    /// When it last asked for claims.
    var asked: Int64 = 0
    /// When the node's next pass is due.
    var wakeAt: Int64 = .max
    /// The time of the node's latest push, which may be in the future.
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

    /// Whether it has room for a task of this size.
    mutating func hasRoom(for demand: Resources) -> Bool { ask { $0.hasRoom(for: demand) } }

    /// Whether it has room for a task of this size, and waits for no answer.
    mutating func mayAsk(for demand: Resources) -> Bool {
        ask { !$0.isAsking && $0.hasRoom(for: demand) }
    }
}
