package import Messaging
package import Model

/// A command for this node's copy of the tail of a peer's log.
package enum LogCopyCommand: Hashable, Sendable {
    /// Append an excerpt to the copy, overwriting any overlap.
    ///
    /// A full copy drops its oldest output, and a full store its oldest copies.
    case keep(LogChunk)
    /// Read the copy, then answer `logRead` at once; with `nil` when there is none.
    case read(LogReadID, LogStart)
    /// Remove the copy; nothing happens when there is none.
    case remove
}
