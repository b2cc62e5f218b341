package import Model

/// A local file or folder, and its place in a tree.
package struct PackSource: Hashable, Sendable {
    /// The local path; followed if it is a link.
    package var path: String
    /// If set, the link at `path` is not followed, but packed as a link with this target.
    package var linkTarget: String?
    /// The source's path in the tree; with `.root`, a folder's entries become top-level entries.
    package var destination: TreePath
    /// Whether `.gitignore` and `.magpieignore` apply, and `.git` is left out.
    package var usesIgnoreRules: Bool
    /// Lets the ignore rules run Git and emit warnings; if `nil`, the rules come from ignore files
    /// alone.
    package var ignoreContext: IgnoreContext?
    /// Paths in the tree to leave out of this source.
    package var omittedPaths: [TreePath] = []
    /// Subfolders that are sent although Git ignores them; `.magpieignore` overrides this.
    package var keptFolders: [TreePath] = []
    /// The real paths of the folders from which Python imports modules.
    ///
    /// If the list is not empty, Python modules are uploaded even when Git ignores them.
    package var moduleFolders: [String] = []
    /// If set, symlinks are dereferenced when packed.
    ///
    /// A link stays a link only if its target lies inside one of these real paths, or contains one
    /// of them.
    package var keptLinkTargets: [String]?
    /// Whether `__pycache__` folders are left out.
    package var omitsBytecode = false
    /// Whether every Git folder is packed without its credentials, as a project's `.git` is.
    package var omitsGitSecrets = false
    /// The most entry names that a walk keeps in memory for the current folder and its ancestors.
    package var entryCountMax = TreeLimits.entryCountMax
    /// Whether this source overrides what another source has at its destination.
    var outranksOthers = false
    /// Whether the source's files count as Git-ignored.
    var isIgnored = false
    /// If set, these bytes are packed as a file in place of the local entry at `path`.
    var content: [UInt8]?

    package init(path: String, destination: TreePath = .root, usesIgnoreRules: Bool = false) {
        self.path = path
        self.destination = destination
        self.usesIgnoreRules = usesIgnoreRules
    }

    /// Sends `content` in place of a local file, even if another source includes that file.
    package init(path: String, destination: TreePath, content: [UInt8]) {
        self.init(path: path, destination: destination)
        (self.content, outranksOthers) = (content, true)
    }
}

/// Which entries are packed; the folders above them are always kept.
package enum PackSelection: Sendable {
    /// Selects every entry.
    case all
    /// The entries changed since unpacking, judged by the stamp file `baseline`; all entries if
    /// that file is missing.
    case changed(baseline: String)
    /// Selects the new and changed entries of a source that is an overlayfs mount, with `inputs` as
    /// its lower layer and `upper` as its upper layer.
    case overlaid(inputs: String, upper: String)
    /// Selects the entries that the patterns match.
    case matching(DownloadGlobs)
    /// Selects this path and everything below it.
    case below(TreePath)
}

/// A filter's decision about an entry, from most to least permissive.
package enum PackDecision: Comparable, Sendable {
    /// Pack the entry; a folder's content is decided separately.
    case include
    /// Pack this folder only if something below it is packed.
    case descend
    /// Leave out the entry and everything below it.
    case skip
}

/// How a tree is packed.
package struct PackOptions {
    /// Whether a task, rather than the user, controls the files to pack.
    ///
    /// If set, a source that is a symlink is not followed, and a file that changes during the read
    /// is packed as read. If not set, any change but an append is an error, and `.magpie/replaced`
    /// and the temporary files of downloads are left out.
    package var isUntrusted = false
    /// Which entries are packed.
    package var selection = PackSelection.all
    /// Folders that are packed whole; in an overlay, their parents must be in the upper layer.
    package var wholePaths: [TreePath] = []
    /// Marks for deleted and ignored paths, to add to a checkpoint's tree.
    ///
    /// The filter must exclude `CheckpointMarks.folder`.
    package var marks = CheckpointMarks()
    /// Narrows the selection; not called for entries that `selection` skips.
    package var filter: ((TreePath, FileStatus) -> PackDecision)?
    /// The total size limit, capped by `TreeLimits`.
    package var sizeBytesMax = TreeLimits.sizeBytesMax
    /// The entry limit, capped by `TreeLimits`.
    package var entryCountMax = TreeLimits.entryCountMax
    /// If set, receives the file data blobs, and the packer's own sink gets only the manifest.
    var contentSink: (any BlobSink)?
    /// The upload cache, read while packing and replaced on success.
    package var cache: UploadCache?
    /// The cached blobs that the receiver already has.
    package var presentBlobs = BlobSet()
    /// Whether to check reused packs for data outside the tree (`PackResult.hasPartialPack`).
    package var auditsPacks = false
    /// Where to read already stored blobs; if set, only the appended part of a grown file is
    /// packed.
    package var growthSource: (any BlobSource)?
    /// Files whose content can change while their `stat` data does not, so they bypass the cache.
    package var uncachedPaths: Set<TreePath> = []
    /// If set, the modification time (since 1970) to store for all folders instead of their own.
    package var folderNanoseconds: Int64?
    /// Whether the result lists the links whose targets are not in the tree.
    package var auditsLinks = false
    /// The absolute paths at which the tree's root will be unpacked.
    package var rootPaths: [String] = []
    /// Called for each entry, and about once per MiB.
    package var progress: (TreeProgress) -> Void = { _ in }
    /// Called with each file's size before the file is read; not called for cached files.
    package var willRead: (UInt64) -> Void = { _ in }
    /// Whether to abort packing; polled for each entry, even a skipped one, and about once per MiB.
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
    /// How many special files were left out in all.
    package var skippedCount: Int
    /// The first files that were deleted between being listed and being read.
    package var vanished: [TreePath]
    /// How many files in all were deleted between being listed and being read.
    package var vanishedCount: Int
    /// The Git-ignored files that changed while they were read, or could not be read.
    package var unsteady = PathTally()
    /// The symlinks whose targets are outside the tree; collected only if `PackOptions` requests
    /// it.
    package var looseLinks: [LooseLink]
    /// The size of the files that were found in the upload cache, and so not read.
    package var reusedSizeBytes: UInt64
    /// Whether a reused pack has data that is not in the tree; set only with `auditsPacks`.
    package var hasPartialPack = false
}
