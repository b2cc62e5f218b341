import Model

/// Why one node has not taken a task.
package struct NodeVerdict: Hashable, Sendable {
    /// The node.
    var node: NodeID
    /// The node's name.
    package var name: String
    /// The reason, in words for a person.
    package var reason: String
    /// What is ahead of the task in the cluster-wide queue, if anything.
    package var ahead: String?
}
