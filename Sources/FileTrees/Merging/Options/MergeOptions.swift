/// How a tree is merged into a user's folder.
package struct MergeOptions {
    /// Which entries go where.
    package var scope = MergeScope()
    /// How the tree came about.
    package var provenance = Provenance()
    /// What may be replaced.
    package var policy = MergePolicy()
    /// Where the merge looks up and notes what it wrote.
    package var records = MergeRecords()
    /// Who hears of progress, conflicts and backups.
    package var observer = MergeObserver()
    /// Set if the task still runs, so that a later merge may take these files back.
    package var round: MergeRound?

    /// Creates options that merge the whole tree and replace no local file.
    package init() {}

    /// Puts the options together from their parts.
    package init(
        scope: MergeScope, provenance: Provenance, policy: MergePolicy, records: MergeRecords,
        observer: MergeObserver
    ) {
        (self.scope, self.provenance, self.policy) = (scope, provenance, policy)
        (self.records, self.observer) = (records, observer)
    }
}

/// Which entries of a tree are merged, and which local names they get.
package struct MergeScope {
    /// The file or folder of the tree to download.
    ///
    /// As with `cp`, it is put inside a destination that is a folder or ends with a slash, and is
    /// otherwise renamed to the destination. For the root, only the tree's content is written.
    package var subpath = TreePath.root
    /// A new local name for the downloaded file or folder, used if the destination is a folder;
    /// `nil` keeps its name.
    package var name: [UInt8]?
    /// Whether only the content of a folder at `subpath` is written, as by `cp -r dir/. dest`.
    package var takesContent = false
    /// Whether an entry, and all below it, is left out.
    package var isExcluded: (TreePath) -> Bool = { _ in false }
    /// Journals to download with their databases, even from outside `subpath`.
    package var journals: Set<TreePath> = []
    /// The paths that the user requested explicitly; they are written even in a `LocalOnlyFolder`.
    package var namedPaths: [TreePath] = []
    /// Folders below `subpath` that are not merged, each with the suffix that its name gets.
    package var separateFolders: [TreePath: String] = [:]
    /// The suffix for a conflict copy's name, followed by a number if needed.
    package var conflictSuffix = ".task"
    /// The folder that gets `.magpie/replaced`, and the destination's path below it; by default the
    /// destination itself.
    package var backups: (folder: String, names: [String])?

    /// Selects the whole tree.
    package init() {}
}

/// What is known of how a tree came about.
package struct Provenance {
    /// Who wrote the tree.
    package var lineage = Lineage(author: "")
    /// The rank, or the chunk's first index, that wrote the tree; otherwise 0.
    package var writer = 0
    /// Which inputs the task deleted, and which of the tree's files are not results.
    package var marks = OutputMarks()
    /// The patterns by which the tree's files were chosen, if there were any.
    package var downloads: DownloadGlobs?
    /// Whether the tree has an interrupted attempt's files, which a power cut may have emptied.
    package var isPartial = false
    /// Whether the task has changed Git's `HEAD`, a branch or the stash, and its `.git` stays behind.
    package var hasChangedGit = false
    /// Whether the task has ended and stored this tree, so that no later version of a file follows.
    package var isFinal = true
    /// Whether a checkpoint stands in for the outputs, and so may be older than what has come.
    package var mayBeOlder = false
    /// The task's inputs, if its files began as those.
    package var sent: SentFiles?
    /// What the folder has exchanged with the task, if that has `--sync`.
    package var synced: SyncedTree?

    /// Describes the final tree of an unknown author.
    package init() {}
}

/// Which local files a result does not replace, although their history would allow it.
package enum Sparing: Hashable, Sendable {
    /// Those that the task was not sent, unless they are compiled.
    case unsent
    /// All that have not come from this task or one that it continues.
    case all
}

/// What a merge may do in the user's folder, and what it must spare.
package struct MergePolicy {
    /// Whether files and links are replaced even if they have changed.
    package var force = false
    /// The Unix time up to which changes give way to a rank or chunk; later ones may be another's.
    package var forcedUntilNanoseconds: Int64?
    /// Whether even unchanged uploads and other tasks' downloads are backed up when they are replaced.
    package var protectsAll = false
    /// Whether a task's file that was sent again needs no backup, in spite of `protectsAll`.
    package var trustsResults = false
    /// Whether an input was sent from where it would be written, so that the user has deleted it if
    /// it is missing; `nil` unless the destination is the folder that was sent.
    package var wasSentInPlace: ((TreePath) -> Bool)?
    /// Whether the user explicitly requested the symlink at this real path; only then may the merge
    /// follow it out of the destination.
    package var isNamedLink: (String) -> Bool = { _ in false }
    /// Which local files stay at a path of the tree; the task's version then remains in the cluster.
    package var sparing: (TreePath) -> Sparing? = { _ in nil }
    /// The mtime of a local edit made after the upload; merged files get earlier mtimes.
    package var editNanoseconds: Int64?
    /// The rule that a test has broken on purpose.
    package var mutation: MergeRule?

    /// Forces nothing, and follows no link out of the destination.
    package init() {}
}

/// The records of local files that a merge reads and brings up to date.
package struct MergeRecords {
    /// Tells which local files were uploaded or downloaded; any other file is backed up before it
    /// is replaced.
    package var origins = FileOrigins()
    /// What was sent to the tree's author, if a retry with an upload of its own has taken the tree over.
    package var earlierUpload: FileOrigins?
    /// Records each change, and keeps what it replaces.
    package var journal = ChangeJournal()
    /// Finds what earlier sweeps have left beside their files.
    package var memberCopies = MemberCopies()
    /// What the download has added to files that several tasks or members have extended.
    package var appends = AddedEnds()
    /// Collects the written entries for a later flush to disk.
    package var unsynced: UnsyncedWrites?
    /// Records what the task wrote; set if the destination is the folder that was uploaded.
    package var comparison: FolderComparison?
    /// The upload cache of the destination folder; unused if only a `subpath` is downloaded.
    ///
    /// A local file that differs from its cached stamp counts as changed. The files that the merge
    /// writes are added to the cache.
    package var cache: UploadCache?

    /// Records that last only as long as the merge.
    package init() {}
}
