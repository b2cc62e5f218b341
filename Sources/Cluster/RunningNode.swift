package import Model

/// Boxes a running daemon's `Node` in a class, since each query of an optional struct copies the
/// struct.
///
/// Reading the class's property would also copy the node, so even queries take it `inout`. Those
/// copies took a quarter of the simulator's time.
package final class RunningNode {
    private var core: Node
    /// The node's ID, which never changes.
    package let id: NodeID

    /// Wraps a newly started node.
    package init(_ core: Node) {
        self.core = core
        id = core.id
    }

    /// Hands an event to the node, and its effects to `emit`.
    package func handle(_ event: NodeEvent, at now: Instant, emit: (NodeEffect) -> Void) {
        core.handle(event, at: now, emit: emit)
    }

    /// Runs a read-only query on the node.
    package func ask<Value>(_ question: (inout Node) -> Value) -> Value { question(&core) }
}
