/// The size and count limits of a file tree.
package enum TreeLimits {
    /// The maximum number of files, folders and links in a task's inputs or outputs.
    package static let entryCountMax: UInt64 = 2_000_000
    /// The largest total size of the files in a task's inputs or outputs.
    package static let sizeBytesMax: UInt64 = 1 << 40
    /// The maximum number of entries in a data set, and so in any tree.
    package static let dataEntryCountMax: UInt64 = 20_000_000
    /// The largest total size of a data set, and so of any tree.
    package static let dataSizeBytesMax: UInt64 = 16 << 40
    /// The largest blob, as stored.
    package static let blobSizeBytesMax = contentSizeBytesMax + 1
    /// The longest path or link target, as in Linux.
    package static let pathSizeBytesMax = 4_095
    /// The maximum path depth; packing and unpacking hold a descriptor per level.
    package static let depthMax = 256

    static let contentSizeBytesMax = 4 << 20
    static let nameSizeBytesMax = 255
    /// The page limit: as many digests as fit in the root blob.
    static let pageCountMax = 131_000
    /// The mode bits that a tree stores: permissions and the sticky bit, but no set-ID bits.
    static let modeMask: UInt32 = 0o1777
}
