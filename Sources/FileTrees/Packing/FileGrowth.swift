/// Finds the stored extents that remain valid when a file grows, so that only appended data is
/// read.
///
/// It compares only the file's beginning and its former end, since file formats that are updated in
/// place keep their headers and indexes there. A change elsewhere goes unseen, so this is never
/// used for a task's final results.
struct FileGrowth {
    private var reader: ItemReader

    /// How many bytes at the end of a file's stored version are compared, to check that the file
    /// was only appended to.
    private static let comparedSizeBytes = 64 << 10
    /// How many short extents may accumulate at the end of a growing file before their data is
    /// packed again, to keep the manifest small.
    private static let shortCountMax = 64

    /// Reads the files' previously stored content from `source`.
    init(_ source: any BlobSource) { reader = ItemReader(source) }

    /// The extents from `stamp` that can be reused because the file was only appended to; empty if
    /// it has not grown.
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
