import Gossip
import Model

/// A client's request for part of an attempt's log.
struct LogRead: Sendable {
    let request: RequestID
    let container: ContainerID
    /// The node that ran the attempt, and has the original log.
    let holder: NodeID
    let start: LogStart
    /// Whether the holder has answered that it has no such log.
    var isOriginalGone = false

    /// The file tree with the whole log, once the attempt has ended and stored one.
    func storedLog(_ table: TableReplica) -> BlobDigest? {
        table.attempt(container)?.outputs.log?.digest
    }

    /// The reply when the original was read; the chunk is `nil` when there is no such log.
    func reply(original chunk: LogChunk?, _ table: TableReplica) -> NodeReply {
        if let chunk { return .log(chunk, attempt: container.token) }
        guard let row = table.attempt(container), row.started == nil else {
            return .refused(Refusal(.notFound, "the output of \(container.task) was removed"))
        }
        // The program never ran, or has not started yet, so it has written nothing.
        let empty = LogChunk(entries: [], next: start.fallback, isEnd: row.phase.isTerminal)
        return .log(empty, attempt: row.phase.isTerminal ? container.token : nil)
    }

    /// The reply when neither the original nor a stored log could be read.
    ///
    /// `best` is the longest copy that was found. A holder that is only slow still has the whole log. While it is reachable, no output is
    /// skipped for a copy with a gap, and the end of a copy is not taken for the end of the log.
    func reply(copy best: LogChunk?, _ table: TableReplica, _ membership: Membership) -> NodeReply {
        if isOriginalGone, best == nil { return reply(original: nil, table) }
        let isWhole = best.map { !$0.hasGap(after: start) && ($0.isEnd || !$0.entries.isEmpty) }
        let isLastResort = isOriginalGone || !membership.isReachable(holder)
        guard var chunk = best, isWhole == true || isLastResort else {
            return .refused(
                Refusal(
                    .unavailable,
                    "the output of \(container.task) is on node "
                        + "\(membership.displayName(of: holder)), which does not answer, and no "
                        + "reachable node has a copy of this part; try again when that node is back"
                ))
        }
        chunk.isCopy = true
        // A copy that was cut off has no end marker: it ends where nothing follows.
        if chunk.entries.isEmpty, !chunk.isEnd {
            chunk.isEnd = true
            // A lost attempt has no more output to offer; one that ended may have written more.
            let phase = table.attempt(container)?.phase
            chunk.isCut = phase == .complete || phase == .failed
        }
        return .log(chunk, attempt: container.token)
    }
}

extension TableReplica {
    /// The row of the attempt that a container belongs to.
    func attempt(_ container: ContainerID) -> AttemptRow? {
        record(container.task)?.attempts.last { $0.token == container.token }
    }
}
