/// Finds the stored extents that a growing file still begins with, so only appended data is read.
///
/// It compares only the file's beginning and its former end, where formats that are rewritten in
/// place keep their headers and indexes. A change elsewhere goes unseen, so this is never used for
/// a task's final results.
struct FileGrowth {
    private var reader: ItemReader

    /// How many bytes before the file's previous end are compared with the stored version.
    private static let comparedSizeBytes = 64 << 10
    /// Once a file ends in this many short extents, they are reread as one, to bound the manifest.
    private static let shortCountMax = 64

    /// Reads the files' previously stored content from `source`.
    init(_ source: any BlobSource) { reader = ItemReader(source) }

    /// The stamp's extents that the file still begins with; empty unless the file has grown.
    mutating func extents(
        of stamp: Stamp, in file: Descriptor, _ entry: TreeEntry, _ status: FileStatus
    )
        -> [Extent]
    {
        let old = stamp.status
        guard old.inode == status.inode, old.sizeBytes < status.sizeBytes,
            old.sizeBytes > TreeBuilder.packedSizeBytesMax, let first = stamp.extents.first
        else { return [] }
        var compared = [(first, UInt64(0))]
        var offset = old.sizeBytes
        for extent in stamp.extents.dropFirst().reversed()
        where old.sizeBytes - offset < Self.comparedSizeBytes {
            offset -= UInt64(extent.length)
            compared.append((extent, offset))
        }
        for (extent, offset) in compared {
            guard let bytes = try? reader.content(of: .init(entry: entry, extents: [extent])),
                file.holds(bytes[...], at: offset)
            else { return [] }
        }
        let short = stamp.extents.reversed().prefix { $0.length < FileSplitter.pieceSizeBytesMin }
        return stamp.extents.dropLast(short.count < Self.shortCountMax ? 0 : short.count)
    }
}
