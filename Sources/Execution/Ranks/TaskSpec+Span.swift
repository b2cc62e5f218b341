package import Model

extension TaskSpec {
    /// Whether the task has ranks on several nodes, which connect to each other.
    package var spansNodes: Bool { ranks?.count ?? 1 > 1 }
}
