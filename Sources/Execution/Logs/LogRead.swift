import Gossip
import Messaging
package import Model
package import Table

/// A client's request for part of an attempt's log.
struct LogRead: Sendable {
    let request: RequestID
    let container: ContainerID
    /// The node that ran the attempt, and has the original log.
    let holder: NodeID
    let start: LogStart
    /// Whether the node that ran the attempt has answered that it no longer has the log.
    var isOriginalGone = false
    /// The chunk that the attempt belongs to, whose row may be gone.
    var chunk: ChunkID?

    /// The log's task or chunk as named in messages, which avoid chunk IDs: users don't know them.
    var subject: String {
        chunk.map { "chunk \($0.number) of array \($0.array)" } ?? "\(container.task)"
    }

    /// The task's record; for a collected chunk, one rebuilt from its array's results.
    private func record(_ table: TaskTable) -> TaskRecord? {
        chunk.flatMap { table.chunk($0) } ?? table.record(container.task)
    }

    private func row(_ table: TaskTable) -> AttemptRow? {
        record(table)?.attempts.last { $0.token == container.token }
    }

    /// The file tree with the whole log, once the attempt has ended and stored one.
    func storedLog(_ table: TaskTable) -> BlobDigest? {
        record(table)?.outputs(of: container.token).log?.digest
    }

    /// The reply for a read of the original log, not a copy; `chunk` is `nil` if there is no log.
    func reply(original chunk: LogChunk?, _ table: TaskTable) -> NodeReply {
        if let chunk { return .log(chunk, attempt: container.token) }
        if record(table)?.isLogEmpty(of: container.token) == true {
            let empty = LogChunk(entries: [], next: start.fallback, isEnd: true)
            return .log(empty, attempt: container.token)
        }
        guard let row = row(table), row.started == nil else {
            return .refused(Refusal(.notFound, "the output of \(subject) was removed"))
        }
        // The program never ran, or has not started yet, so it has written nothing.
        let empty = LogChunk(entries: [], next: start.fallback, isEnd: row.phase.isTerminal)
        return .log(empty, attempt: row.phase.isTerminal ? container.token : nil)
    }

    /// The reply when neither the original nor a stored log could be read.
    ///
    /// `best` is the longest copy found. While the log's node is reachable, an incomplete copy is
    /// refused, since that node may just be slow.
    func reply(copy best: LogChunk?, _ table: TaskTable, _ membership: Membership) -> NodeReply {
        if isOriginalGone, best == nil { return reply(original: nil, table) }
        let isWhole = best.map { !$0.hasGap(after: start) && ($0.isEnd || !$0.entries.isEmpty) }
        let isLastResort = isOriginalGone || !membership.isReachable(holder)
        guard var chunk = best, isWhole == true || isLastResort else {
            return .refused(
                Refusal(
                    .unavailable,
                    "the output of \(subject) is on node "
                        + "\(membership.displayName(of: holder)), which does not answer, and no "
                        + "reachable node has a copy of this part; try again when that node is back"
                ))
        }
        chunk.isCopy = true
        // A truncated copy has no end marker, so an empty read is its end.
        if chunk.entries.isEmpty, !chunk.isEnd {
            chunk.isEnd = true
            // Flag the log as truncated only if the attempt completed or failed.
            let phase = row(table)?.phase
            chunk.isCut = phase == .complete || phase == .failed
        }
        return .log(chunk, attempt: container.token)
    }
}

extension LogRead {
    /// Prepares the read of an attempt, or of the newest one; `nil` when there is no such attempt.
    init?(
        of record: TaskRecord, attempt: FencingToken?, from start: LogStart, for request: RequestID
    ) {
        let row = record.attempts.last { attempt == nil || $0.token == attempt }
        var (token, holder) = (row?.token, row?.node)
        // The lock may report a task as closed before the closing attempt's row reaches this node.
        if let closing = record.close?.token, closing != token, attempt ?? closing == closing,
            let log = record.outputs(of: closing).log, log != row?.outputs.log
        {
            (token, holder) = (closing, nil)
        }
        guard let token else { return nil }
        self.init(
            request: request, container: ContainerID(task: record.id, token: token),
            holder: holder ?? .none, start: start, isOriginalGone: holder == nil,
            chunk: record.spec.chunkID)
    }
}

extension TaskTable {
    /// The row of the attempt that a container belongs to.
    package func attempt(_ container: ContainerID) -> AttemptRow? {
        record(container.task)?.attempts.last { $0.token == container.token }
    }
}
