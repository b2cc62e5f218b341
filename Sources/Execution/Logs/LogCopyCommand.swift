package import Messaging
package import Model

/// A command for this node's copy of the tail of a peer's log.
package enum LogCopyCommand: Hashable, Sendable {
    /// Append an excerpt to the log's copy, overwriting any overlap.
    ///
    /// A copy at its size limit drops its oldest output; a full store drops its oldest copies.
    case keep(LogChunk)
    /// Read the log's copy and reply at once with `logRead`, which is `nil` without a copy.
    case read(LogReadID, LogStart)
    /// Remove the copy; nothing happens when there is none.
    case remove
}
