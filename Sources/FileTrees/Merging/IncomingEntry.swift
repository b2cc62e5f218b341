import Model

/// A file or link that a merge has written under a temporary name.
struct IncomingEntry {
    let new: NewEntry
    /// The entry's final name.
    let name: [UInt8]
    /// The mode and owner to set; `nil` if the umask already gives the right mode.
    let access: LocalAccess?
    /// Hashes the file's content or the link's target, if the merge updates a `MergeHistory`.
    var hasher: BlobHasher?
    /// The conflict to report if a local entry of another kind already has this entry's name.
    let obstacle: MergeConflict.Reason

    var content: MergeHistory.Content? {
        hasher.map {
            .init(digest: $0.digest(), sizeBytes: new.sizeBytes, mode: new.entry.mode)
        }
    }
}
