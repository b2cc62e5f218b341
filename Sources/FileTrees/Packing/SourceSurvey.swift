package import Model

/// Fingerprints sources by metadata alone, to tell whether they changed since last packed.
package struct SourceSurvey: Sendable {
    /// A hash of all entries' metadata except folder times; `nil` if a file changed just now.
    package let fingerprint: BlobDigest?

    /// Walks the sources, and passes the path of each local file to `visit`.
    package init(_ sources: [PackSource], visit: (TreePath) -> Void = { _ in }) throws {
        var hasher = BlobHasher()
        var latestChange = Int64.min
        let start = FileClock.now
        try SelectedWalk(sources, options: PackOptions()).run { item in
            var writer = ByteWriter()
            writer.blob(item.path.bytes)
            writer.varint(UInt64(item.status.mode))
            writer.bool(item.status.kind == .folder)
            if item.status.kind != .folder {
                writer.varint(item.status.sizeBytes)
                writer.varint(item.status.inode)
                writer.signed(item.status.modifiedNanoseconds)
                writer.signed(item.status.changedNanoseconds)
                writer.blob(item.source.content ?? [])
                latestChange = max(latestChange, item.status.changedNanoseconds)
                if item.source.content == nil { visit(item.path) }
            }
            hasher.update(writer.bytes)
        }
        // A file changed in this clock tick could change again without a new ctime.
        let isSettled = latestChange <= start - FileClock.resolution(of: latestChange)
        fingerprint = isSettled ? hasher.digest() : nil
    }
}
