import Cluster
import Model

/// Waiting for tasks and chunks.
extension NodeDriver {
    /// Waits until a task fulfils a condition, or the time is up; returns the task as it is then.
    ///
    /// - Returns: `nil` when the node knows no such task: who asked may take that for final.
    /// - Throws: `CancellationError` when the node does not live yet, or no more.
    func task(
        _ id: TaskID, waitAtMost limit: Duration,
        until condition: @escaping @Sendable (TaskStatus) -> Bool
    ) async throws -> TaskStatus? {
        try await watch(atMost: limit) { node in
            let status = node.task(id)
            return (status, status.map(condition) == false ? [id] : [])
        }
    }

    /// The same for a chunk, whose result may arrive in its own row or with its array.
    func chunk(
        _ id: ChunkID, waitAtMost limit: Duration,
        until condition: @escaping @Sendable (TaskStatus) -> Bool
    ) async throws -> TaskStatus? {
        try await watch(atMost: limit) { node -> (TaskStatus?, [TaskID]) in
            guard let status = node.chunk(id) else { return (nil, []) }
            return (status, condition(status) ? [] : [status.id, id.array])
        }
    }
}
