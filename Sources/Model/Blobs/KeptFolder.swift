/// The `/work` of an ended attempt, which stays on its node until the core says that it may go.
package struct KeptFolder: Hashable, Sendable {
    /// The attempt.
    package var id: ContainerID
    /// The size of its new and changed files, without their holes.
    package var sizeBytes: UInt64
    /// How many files and links those are.
    package var entryCount: UInt64
    /// The tree that they were stored as, if they were.
    package var storedAs: BlobDigest?

    /// Describes a folder.
    package init(
        id: ContainerID, sizeBytes: UInt64, entryCount: UInt64, storedAs: BlobDigest? = nil
    ) {
        (self.id, self.sizeBytes, self.entryCount) = (id, sizeBytes, entryCount)
        self.storedAs = storedAs
    }
}
