import Model

/// A file or link of a merge, under its temporary name.
struct IncomingEntry {
    let new: NewEntry
    /// The name that it should get.
    let name: [UInt8]
    /// Its access, if the umask has not settled that.
    let access: LocalAccess?
    /// Reads a file's content or a link's target, if there is a history.
    var hasher: BlobHasher?
    /// Why it goes beside a local entry of another kind.
    let obstacle: MergeConflict.Reason

    var content: MergeHistory.Content? {
        hasher.map {
            .init(digest: $0.digest(), sizeBytes: new.sizeBytes, mode: new.entry.mode)
        }
    }
}
