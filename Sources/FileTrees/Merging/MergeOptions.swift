/// How a tree is merged into a user's folder.
package struct MergeOptions {
    /// Local files with an earlier ctime, since 1970, may be replaced; `nil` if none may.
    package var unchangedSinceNanoseconds: Int64?
    /// Whether files and links are replaced even if they have changed.
    package var force = false
    /// Which local files were sent or downloaded; any other is kept in `replaced` when it is replaced.
    package var origins = FileOrigins()
    /// Takes the local files whose content may exist nowhere else.
    package var replaced = ReplacedFiles()
    /// Collects the placed entries for a later flush to disk.
    package var unsynced: UnsyncedWrites?
    /// Whether it also takes those that were sent or downloaded.
    package var keepsAllReplaced = false
    /// What earlier merges by the same author have brought; it learns of this one.
    package var history: MergeHistory?
    /// What the task has deleted, and which of the tree's files are no results.
    package var marks = OutputMarks()
    /// The journals that come with their databases, also from beside `subpath`.
    package var journals: Set<TreePath> = []
    /// The patterns by which the tree's files were chosen, if there were any.
    package var downloads: DownloadGlobs?
    /// Learns what the task has written, if the destination is the folder that it was sent.
    package var comparison: FolderComparison?
    /// Names the task or chunk that wrote the tree: its files take the place of its own earlier ones.
    package var author = ""
    /// Names the array or task, if the tree is one of several; only then do carried files give way.
    package var group: String?
    /// The paths that the user asked for; a `LocalOnlyFolder` that holds one is written to.
    package var namedPaths: [TreePath] = []
    /// Whether the user has named the link at a real path, so that it may lead out of the destination.
    package var isNamedLink: (String) -> Bool = { _ in false }
    /// The mtime of a local edit that the task did not have; entries are dated before it.
    package var editNanoseconds: Int64?
    /// Added to the name of an entry that goes beside a local one, followed by a number if needed.
    package var conflictSuffix = ".task"
    /// The part of the tree to take.
    ///
    /// As with `cp`, it keeps its name if the destination is a folder or ends with a slash, and
    /// otherwise takes the destination's. The root puts the tree's content into the destination.
    package var subpath = TreePath.root
    /// The name that `subpath` has in a destination folder, if not its own.
    package var name: [UInt8]?
    /// Whether a folder at `subpath` gives its content to the destination, as `cp -r dir/. dest` does.
    package var takesContent = false
    /// Whether an entry, and all below it, is left out.
    package var isExcluded: (TreePath) -> Bool = { _ in false }
    /// The cache of the upload that had the destination at its root; unused with a `subpath`.
    ///
    /// A local file that differs from its record counts as changed, and written files are added.
    package var cache: UploadCache?
    /// Called for each entry that went beside a local one.
    package var conflict: (MergeConflict) -> Void = { _ in }
    /// Called for whatever else the user should know.
    package var note: (MergeNote) -> Void = { _ in }
    /// Called for each entry, and about once per MiB.
    package var progress: (TreeProgress) -> Void = { _ in }
    /// Asked as often as `progress` is called.
    package var isCanceled: () -> Bool = { false }

    /// Takes the whole tree, and replaces nothing.
    package init() {}
}

/// An entry that was put beside a local one; its paths are not escaped.
package struct MergeConflict: Hashable, Sendable {
    /// Why the local entry was kept.
    package enum Reason: Hashable, Sendable {
        /// It may hold changes that the task did not have.
        case changedLocally
        /// It is another kind of entry, such as a folder where the tree has a file.
        case differentKind
        /// It is a link that leaves the destination, and the user has not named it.
        case outwardLink
        /// It, or a file that belongs with it such as a journal, is locked or has changed.
        case setInUse
        /// It is a journal that the task was not sent, and the task's has no data.
        case unsentJournal
    }

    /// The local entry, beginning with the destination.
    package var path: String
    /// Where the tree's entry went.
    package var savedAs: String
    /// Why the local entry was kept.
    package var reason: Reason
}

/// Something that a merge did or left undone; local paths begin with the destination, unescaped.
package enum MergeNote: Hashable, Sendable {
    /// A local file or link was replaced, and its old version is below this folder.
    case replaced(String, keptIn: String)
    /// A local file was replaced, and these companions of it were moved with its old version.
    case companions([String], of: String, keptIn: String)
    /// A file or link that the task no longer has was moved below this folder.
    case withdrawn(String, keptIn: String)
    /// A local folder was left as it is, without the tree's entries at that path.
    case untouched(String, LocalOnlyFolder, TreePath)
    /// A local link leaves the destination, so the tree's entry at that path was not written through it.
    case unfollowed(String, TreePath)
    /// A link was written that leads to nothing on this machine.
    case dangling(String, target: String)
    /// A file was dated before `MergeOptions.editNanoseconds`.
    case backdated
    /// The merge has failed, and this file has what had arrived of a large one.
    case partial(String)
}

/// What a merge did.
package struct MergeResult: Hashable, Sendable {
    /// Files and links that were written, including those of conflicts.
    package var writtenCount = 0
    /// Files and links that were already there with the same content.
    package var identicalCount = 0
    /// Entries that went beside a local one.
    package var conflictCount = 0
    /// Entries that were left out by `isExcluded`.
    package var excludedCount = 0
    /// The size of the files that were taken.
    package var sizeBytes: UInt64 = 0
}
