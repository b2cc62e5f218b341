/// A stored state of a checkpoint folder that only a user's choice starts an attempt from.
package struct SetAsideCheckpoint: Hashable, Sendable {
    /// Why no attempt starts from it; the raw values are stored.
    package enum Cause: UInt8, Hashable, Sendable, CaseIterable {
        /// The program was cut short, and may have been writing.
        case interrupted = 1
        /// It was whole, but a later attempt could not fetch it and went on without it.
        case unfetched = 2
    }

    /// The folder.
    package var checkpoint: Checkpoint
    /// Why it was set aside.
    package var cause: Cause

    /// How many a task keeps: those of its latest attempts.
    package static let countMax = 4

    /// Describes a folder that was set aside.
    package init(_ checkpoint: Checkpoint, cause: Cause) {
        self.checkpoint = checkpoint
        self.cause = cause
    }
}
