package import Model

/// Hears what a merge does, and may stop it.
package struct MergeObserver {
    /// Called for each entry that was saved beside a conflicting local one.
    package var conflict: (MergeConflict) -> Void = { _ in }
    /// Called with each notice for the user, except conflicts.
    package var note: (MergeNote) -> Void = { _ in }
    /// If set, it is called for each program, library or object file that was written.
    package var compiled: ((_ path: String, Architecture) -> Void)?
    /// Called for each entry, and about once per MiB.
    package var progress: (TreeProgress) -> Void = { _ in }
    /// Whether to abort the merge; polled for each entry, and about once per MiB.
    package var isCanceled: () -> Bool = { false }

    /// Hears nothing.
    package init() {}
}

/// An entry that was saved beside a conflicting local one; its paths are not escaped.
package struct MergeConflict: Hashable, Sendable {
    /// Why the local entry was kept.
    package enum Reason: Hashable, Sendable {
        /// The local entry may contain changes that were not in the task's inputs.
        case changedLocally
        /// The local entry is of another kind, such as a folder where the tree has a file.
        case differentKind
        /// The local entry is a symlink that leads out of the destination, and the user did not
        /// request it explicitly.
        case outwardLink
        /// The local file or a companion, such as a journal, is locked or has changed.
        case setInUse
        /// A program on this machine has the local file open for writing.
        case openForWriting
        /// The local database journal was not uploaded, and the task's journal has no data.
        case unsentJournal
        /// The local file has content, and the interrupted attempt's version is empty.
        case emptyPartial
        /// The local file could be neither kept for `undo` nor backed up.
        case unkept
    }

    /// The local entry's path, starting with the destination.
    package var path: String
    /// The path of the conflict copy that holds the tree's entry.
    package var savedAs: String
    /// Why the local entry was kept.
    package var reason: Reason
    /// The path in the tree, if the entry is a file and the local one is another task's or member's result.
    package var clash: TreePath?
    /// Whether the local file of a clash ends with a newline, as one does to which lines are appended.
    package var hasLines = false
}

/// A note for the user about something that a merge did or skipped.
///
/// Its local paths are unescaped, and begin with the destination folder.
package enum MergeNote: Hashable, Sendable {
    /// A local file or link was replaced, and its old version backed up.
    case replaced(String, Backup)
    /// An earlier sweep's `NAME.task-INDEX` was removed, since this one has replaced `NAME`.
    case swept(String)
    /// The local file `of` was replaced, and was backed up in the folder `keptIn` together with the
    /// listed companion files, such as database journals.
    case companions([String], of: String, keptIn: String)
    /// A previously downloaded file or link was moved into the backup folder `keptIn`, because the
    /// task has removed it.
    case withdrawn(String, keptIn: String)
    /// A running task's version stays, though it has removed it, since the old one has expired.
    case expired(String)
    /// An old version of this file was removed before its time.
    case evicted(String, RemovalCause)
    /// The download's journal could not be written.
    case unrecorded(cause: String)
    /// Old versions are kept in this folder of a project, for the first time.
    case newStore(String)
    /// The old versions in a folder have doubled in size.
    case grown(store: String, sizeBytes: UInt64)
    /// A local file stays, because a later step wrote it; this task's version is in `keptIn`.
    case outdated(String, keptIn: String)
    /// A local file stays, and the task's differing version was not written anywhere.
    case withheld(String, TreePath, Sparing)
    /// The tree's entries at this path were skipped, to protect a local folder such as a venv.
    case untouched(String, LocalOnlyFolder, TreePath)
    /// The tree's entry was not written, because its path goes through a local symlink that points
    /// outside the destination.
    case unfollowed(String, TreePath)
    /// A link was written that leads to nothing on this machine.
    case dangling(String, target: String)
    /// A link was left out, because its folder's file system has no links.
    case unlinkable(String, target: String)
    /// An entry got this name, because its file system forbids some characters of its own.
    case respelled(String)
    /// A file's mtime was set to before a local edit, so that `make` sees the edit as newer.
    case backdated
    /// The merge failed; this file holds the part of a large file that had arrived.
    case partial(String)
}

/// Why an old version goes to `.magpie/replaced`, and is not just kept for `undo`.
package enum BackupCause: Hashable, Sendable {
    /// The task has not seen it, or it is protected.
    case history
    /// The task has changed Git's `HEAD`, a branch or the stash.
    case git
    /// Two runs of a schedule have each extended the file that was sent, and not by whole lines.
    case diverged
    case unkept(KeepingObstacle)
}

/// Where an old version was backed up, and why.
package struct Backup: Hashable, Sendable {
    /// The download's folder in `.magpie/replaced`.
    package let folder: String
    /// Why the version is not in the journal's store.
    package var cause = BackupCause.history
}

/// What a merge did.
package struct MergeResult: Hashable, Sendable {
    /// The number of files and links written, including conflict copies.
    package var writtenCount = 0
    /// Files and links that were already there with the same content.
    package var identicalCount = 0
    /// Entries that were saved as conflict copies.
    package var conflictCount = 0
    /// Entries that were left out by `isExcluded`.
    package var excludedCount = 0
    /// The total size of the merged files.
    package var sizeBytes: UInt64 = 0
}
