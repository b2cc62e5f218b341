/// What an entry of a tree is; the raw values are stored.
package enum TreeEntryKind: UInt8, Hashable, Sendable {
    /// A regular file.
    case file = 0
    /// A directory.
    case folder = 1
    /// A symbolic link.
    case link = 2
}

/// A file, folder or symbolic link in a tree.
package struct TreeEntry: Hashable, Sendable {
    /// The path in the tree.
    package var path: TreePath
    /// File, folder or link.
    package var kind: TreeEntryKind
    /// The entry's permissions and sticky bit.
    package var mode: UInt32
    /// The entry's modification time, since 1970.
    package var modifiedNanoseconds: Int64
    /// A file's size, which is the sum of its extents; filled in by `TreeManifest.forEachEntry`.
    package var sizeBytes: UInt64 = 0
    /// Where a link points.
    package var linkTarget: [UInt8] = []
}
