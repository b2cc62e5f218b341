package import Model

/// A local file or folder, and its place in a tree.
package struct PackSource: Hashable, Sendable {
    /// The local path; followed if it is a link.
    package var path: String
    /// Its own path in the tree; the root puts a folder's content at the top.
    package var destination: TreePath
    /// Whether `.gitignore` and `.magpieignore` apply below it, and `.git` is left out.
    package var usesIgnoreRules: Bool
    /// Lets those rules ask Git and warn; without it they know only the ignore files of the folders.
    package var ignoreContext: IgnoreContext?
    /// The paths in the tree at which its entries are left out.
    package var omittedPaths: [TreePath] = []
    /// Folders below it that are sent although Git ignores them; `.magpieignore` outranks this.
    package var keptFolders: [TreePath] = []
    /// The real paths of the folders on Python's path; with any, modules go although Git ignores them.
    package var moduleFolders: [String] = []
    /// If set, a link is sent as what it leads to, unless that is in or around one of these real paths.
    package var keptLinkTargets: [String]?
    /// Whether every `__pycache__` below it is left out.
    package var omitsBytecode = false
    /// Whether it replaces what the walk of another source finds at its destination.
    var outranksOthers = false
    /// Whether its files count as ones that Git ignores.
    var isIgnored = false
    /// What is sent as a file instead of the local entry.
    var content: [UInt8]?

    /// Describes a source.
    package init(path: String, destination: TreePath = .root, usesIgnoreRules: Bool = false) {
        self.path = path
        self.destination = destination
        self.usesIgnoreRules = usesIgnoreRules
    }

    /// Describes other content for a local file, also where another source brings that file.
    package init(path: String, destination: TreePath, content: [UInt8]) {
        self.init(path: path, destination: destination)
        (self.content, outranksOthers) = (content, true)
    }
}

/// Which entries are packed; the folders above them are always kept.
package enum PackSelection: Sendable {
    /// Everything.
    case all
    /// What is new or changed since the unpacker wrote this baseline; everything if it is missing.
    case changed(baseline: String)
    /// The same in an overlay of `upper` over `inputs`, which the source shows merged.
    case overlaid(inputs: String, upper: String)
    /// What the patterns match.
    case matching(DownloadGlobs)
    /// This path and all below it.
    case below(TreePath)
}

/// What a filter says about an entry, from the most to the least permissive.
package enum PackDecision: Comparable, Sendable {
    /// Pack it; what is below a folder is decided separately.
    case include
    /// Pack this folder only if something below it is packed.
    case descend
    /// Leave out it and all below it.
    case skip
}

/// How a tree is packed.
package struct PackOptions {
    /// Whether a task controls the source, which is then not followed if it is a link.
    ///
    /// Files that change while they are read are packed as they were read. Otherwise that is an error,
    /// unless the part that was read is still the same, as in a log; and what downloads keep in a user's
    /// folder, their temporary files and `.magpie/replaced`, is left out.
    package var isUntrusted = false
    /// Which entries are packed.
    package var selection = PackSelection.all
    /// Folders that are selected with all below them; in an overlay, the upper folder must lead to them.
    package var wholePaths: [TreePath] = []
    /// What the tree says besides its files; the filter must leave out their folder.
    package var marks = CheckpointMarks()
    /// Narrows the selection; it is not asked about what that leaves out.
    package var filter: ((TreePath, FileStatus) -> PackDecision)?
    /// The largest total size; at most that of `TreeLimits`.
    package var sizeBytesMax = TreeLimits.sizeBytesMax
    /// The most entries; at most that of `TreeLimits`.
    package var entryCountMax = TreeLimits.entryCountMax
    /// Takes the blobs with the files' content, so that the packer's sink gets only the manifest.
    var contentSink: (any BlobSink)?
    /// Read while packing, and replaced when packing succeeds.
    package var cache: UploadCache?
    /// Those of the cache's blobs that the receiver has.
    package var presentBlobs: Set<BlobDigest> = []
    /// Files that can change while their status stays, which the cache must not supply.
    package var uncachedPaths: Set<TreePath> = []
    /// The modification time that every folder gets instead of its own, since 1970.
    package var folderNanoseconds: Int64?
    /// Whether the result lists `looseLinks`.
    package var auditsLinks = false
    /// The absolute paths that lead to the top of the tree where it is unpacked.
    package var rootPaths: [String] = []
    /// Called for each entry, and about once per MiB.
    package var progress: (TreeProgress) -> Void = { _ in }
    /// Asked as often as `progress` is called, and for entries that are left out.
    package var isCanceled: () -> Bool = { false }

    /// Packs everything, without a cache.
    package init() {}
}

/// A packed tree.
package struct PackResult: Sendable {
    /// The tree, which has no entries if nothing was selected.
    package var tree: FileTree
    /// The first sockets, FIFOs and devices that were left out.
    package var skipped: [TreePath]
    /// How many of those there were.
    package var skippedCount: Int
    /// The first files that were deleted between being listed and being read.
    package var vanished: [TreePath]
    /// How many of those there were.
    package var vanishedCount: Int
    /// The ignored files of a project that changed while they were read, or could not be read.
    package var unsteady = PathTally()
    /// The links whose targets are not in the tree, if the options ask for them.
    package var looseLinks: [LooseLink]
    /// The size of the files that the cache supplied.
    package var reusedSizeBytes: UInt64
}
