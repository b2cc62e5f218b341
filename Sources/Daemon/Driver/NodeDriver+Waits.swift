import Cluster
import Model

/// Waiting for answers, tasks and chunks.
extension NodeDriver {
    /// Asks the node, notes question and answer in `audit`, and throws a refusal.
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

    /// A chunk of an array that was found a moment ago.
    func chunk(_ id: ChunkID) async throws -> TaskStatus {
        guard let chunk = try await read({ $0.chunk(id) }) else {
            throw Refusal.removed(id.array)
        }
        return chunk
    }
}
