/// A stored checkpoint that an attempt starts from only if the user chooses it.
package struct SetAsideCheckpoint: Hashable, Sendable {
    /// Why the checkpoint is not restored automatically; the raw values are stored.
    package enum Cause: UInt8, Hashable, Sendable, CaseIterable {
        /// The program was interrupted, perhaps mid-write.
        case interrupted = 1
        /// The checkpoint was complete, but a later attempt could not fetch it and ran without it.
        case unfetched = 2
    }

    /// The checkpoint that was set aside.
    package var checkpoint: Checkpoint
    /// Why the checkpoint is not restored automatically.
    package var cause: Cause

    /// How many set-aside checkpoints a task keeps, from its latest attempts.
    package static let countMax = 4

    /// Describes a folder that was set aside.
    package init(_ checkpoint: Checkpoint, cause: Cause) {
        self.checkpoint = checkpoint
        self.cause = cause
    }
}
