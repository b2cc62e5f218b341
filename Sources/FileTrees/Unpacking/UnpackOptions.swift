/// The user and group that own a file.
package struct FileOwner: Hashable, Sendable {
    /// The user's ID.
    package var user: UInt32
    /// The group's ID.
    package var group: UInt32

    /// Names an owner.
    package init(user: UInt32, group: UInt32) {
        self.user = user
        self.group = group
    }
}

/// How a tree is unpacked into a fresh folder.
package struct UnpackOptions {
    /// The owner of all entries; the folder itself is left alone.
    package var owner: FileOwner?
    /// Where to write the baseline for `PackSelection.changed`.
    ///
    /// Any later `chown` or `chmod` of an entry counts as a change.
    package var baselinePath: String?
    /// Called for each entry, and about once per MiB.
    package var progress: (TreeProgress) -> Void = { _ in }
    /// Asked as often as `progress` is called.
    package var isCanceled: () -> Bool = { false }

    /// Unpacks as the calling user, without a baseline.
    package init() {}
}

/// How a tree is merged into a user's folder.
package struct MergeOptions {
    /// Local files with an earlier ctime, since 1970, may be replaced; `nil` if none may.
    package var unchangedSinceNanoseconds: Int64?
    /// Whether files and links are replaced even if they have changed.
    package var force = false
    /// Added to the name of an entry that goes beside a local one, followed by a number if needed.
    package var conflictSuffix = ".task"
    /// The part of the tree to take.
    ///
    /// As with `cp`, it keeps its name if the destination is a folder or ends with a slash, and
    /// otherwise takes the destination's. The root puts the tree's content into the destination.
    package var subpath = TreePath.root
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
    }

    /// The local entry, beginning with the destination.
    package var path: String
    /// Where the tree's entry went.
    package var savedAs: String
    /// Why the local entry was kept.
    package var reason: Reason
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
