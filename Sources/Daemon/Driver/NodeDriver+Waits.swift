import Cluster
import Model

/// Waiting for answers, tasks and chunks.
extension NodeDriver {
    /// Sends a request to the core and records it and the reply in `audit`; throws if refused.
    @discardableResult
    func ask(_ question: NodeRequest, audit: AuditEntry?) async throws -> NodeReply {
        let reply = try await request(question)
        audit?.note(question, reply)
        guard case .refused(let refusal) = reply else { return reply }
        switch question {
        case .signal(let id, _), .stats(let id), .openExecSession(let id, _), .snapshot(let id, _),
            .readLog(let id, _, _, _):
            throw try await renaming(id, in: refusal)
        default: throw refusal
        }
    }

    /// Waits until a task meets a condition or the timeout expires, and returns its status.
    ///
    /// - Returns: `nil` if the node knows no such task; callers may treat that as final.
    /// - Throws: `CancellationError` if the node has not started or has stopped.
    func task(
        _ id: TaskID, waitAtMost limit: Duration,
        until condition: @escaping @Sendable (TaskStatus) -> Bool
    ) async throws -> TaskStatus? {
        try await watch(atMost: limit) { node in
            let status = node.task(id)
            return (status, status.map(condition) == false ? [id] : [])
        }
    }

    /// Waits for a chunk to meet a condition, watching for changes to the chunk and to its array.
    func chunk(
        _ id: ChunkID, waitAtMost limit: Duration,
        until condition: @escaping @Sendable (TaskStatus) -> Bool
    ) async throws -> TaskStatus? {
        try await watch(atMost: limit) { node -> (TaskStatus?, [TaskID]) in
            guard let status = node.chunk(id) else { return (nil, []) }
            return (status, condition(status) ? [] : [status.id, id.array])
        }
    }

    /// The status of a chunk; throws if its array was removed since the lookup.
    func chunk(_ id: ChunkID) async throws -> TaskStatus {
        guard let chunk = try await read({ $0.chunk(id) }) else {
            throw Refusal.removed(id.array)
        }
        return chunk
    }
}
