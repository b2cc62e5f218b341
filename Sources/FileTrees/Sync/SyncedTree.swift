import Model

/// Relates one tree of a synced task to its `SyncRecord`: what in it is news, and what the user has sent.
package struct SyncedTree {
    private let record: SyncRecord
    /// Whether the tree is of the attempt that the record describes.
    private let isOfAttempt: Bool
    /// The Unix time before which the tree was not taken; it may not reflect later exchanges.
    private let nanoseconds: Int64

    /// The present, as `init` takes it.
    package static var now: Int64 { FileClock.preciseNow }

    package init(_ record: SyncRecord, attempt: Int?, takenAfter nanoseconds: Int64) {
        (self.record, isOfAttempt, self.nanoseconds) = (
            record, attempt == record.attempt, nanoseconds
        )
    }

    // MARK: Before a merge

    /// Whether a round should merge an entry: it is not what was last exchanged, nor older than that.
    package func isNews(_ entry: TreeEntry) -> Bool {
        guard !SyncedFolder.isScratch(entry.path) else { return false }
        guard let last = record.entries[entry.path] else { return true }
        return last.nanoseconds < nanoseconds
            && (last.state == .refused || last.task != FileVersion(entry))
    }

    // MARK: Facts

    /// The history of a local file, if the record knows better than the ledger.
    func standing(of local: FileStatus, at path: TreePath, isForced: Bool) -> Standing? {
        guard let entry = record.entries[path] else { return nil }
        if entry.state == .refused || entry.state == .disputed
            || entry.state == .due && entry.local != nil
        {
            return Standing(.user, hasChanged: true, isForced: isForced)
        }
        guard entry.local == local, isOfAttempt, entry.nanoseconds < nanoseconds else { return nil }
        return switch entry.state {
        case .sent: Standing(.upload, isForced: isForced)
        case .fetched: Standing(.thisAttempt, isForced: isForced)
        default: nil
        }
    }

    /// Whether the task's version is one that the user has sent, or has had before an edit.
    ///
    /// In a tree with `isPartial`, a power cut may have taken a file back to an earlier version.
    func isEcho(
        _ version: FileVersion, at path: TreePath, isPartial: Bool,
        checksum: @autoclosure () -> UInt64?
    ) -> Bool {
        guard let entry = record.entries[path], entry.hasEdit else { return false }
        // Once the task has confirmed an edit, any later version is its own work, whatever the content.
        if entry.state == .sent, isOfAttempt, entry.nanoseconds < nanoseconds, !isPartial {
            return entry.task == version
        }
        return entry.known.contains(version, checksum: checksum())
    }

    /// Whether this version has come before.
    func hasCome(_ version: FileVersion, at path: TreePath) -> Bool {
        record.entries[path].map {
            ($0.state == .fetched || $0.state == .disputed) && $0.task == version
        } ?? false
    }

    // MARK: After a merge

    /// Records that the task's version was dropped, since it is an echo.
    func noteEcho(_ version: FileVersion, at path: TreePath) {
        guard isOfAttempt, var entry = record.entries[path], entry.nanoseconds < nanoseconds,
            entry.task != version || entry.state == .refused
        else { return }
        // The task has gone back to an earlier edit.
        entry.known.add(version)
        entry.state = .due
        record.entries[path] = entry
    }

    /// Records that the task's version has come: as the local file `placed`, or else under another name.
    func noteMerged(_ version: FileVersion, at path: TreePath, placed: FileStatus?) {
        var entry = record.entries[path] ?? SyncEntry(state: .fetched)
        let local = record.folder.file(at: path)?.status
        if let placed, placed == local {
            // Earlier versions stay known, since a new attempt may begin with one.
            entry.state = .fetched
        } else {
            // A run folder with another name, or a link on the way, is no conflict.
            entry.state = placed == nil ? .disputed : .apart
        }
        entry.known.add(version)
        (entry.local, entry.task, entry.nanoseconds) = (local, version, FileClock.preciseNow)
        record.entries[path] = entry
    }

    /// Takes in a whole tree that has been merged; returns the files that the task has deleted since they
    /// were exchanged, if they are still as they were here.
    ///
    /// `deleted` are the deleted inputs.
    package func conclude(_ listing: FileListing, deleted: [TreePath]) -> [SyncedDeletion] {
        guard isOfAttempt else { return [] }
        for (path, item) in listing.items
        where item.entry.kind == .folder && record.entries[path] == nil {
            guard let local = record.folder.file(at: path)?.status, local.kind == .folder else {
                continue
            }
            record.entries[path] = SyncEntry(
                state: .fetched, local: local, task: FileVersion(local))
        }
        let deleted = Set(deleted)
        var gone: [SyncedDeletion] = []
        for (path, var entry) in record.entries
        where listing.items[path] == nil && entry.nanoseconds < nanoseconds {
            if entry.state == .refused {
                // The task has not written what it has there, so that is an input, and can be had again.
                entry.task.map { entry.known.add($0) }
                entry.state = .due
            } else if entry.task != nil, [.input, .sent, .fetched].contains(entry.state),
                entry.input == nil
                    || sequence(first: path, next: { $0.isRoot ? nil : $0.parent }).contains(
                        where: deleted.contains)
            {
                gone.append(
                    SyncedDeletion(
                        path: path, isResult: entry.state == .fetched && entry.input == nil))
                (entry.state, entry.task) = (.apart, nil)
            } else {
                continue
            }
            record.entries[path] = entry
        }
        return gone.sorted { $0.path > $1.path }
    }

    /// Removes the local copy of what the task has deleted, unless that has changed or is being written.
    ///
    /// - Returns: Whether nothing is left, and the folder of the backup, if `backsUp` has made one.
    package func remove(_ path: TreePath, backsUp: Bool, _ journal: ChangeJournal)
        throws(FileTreeError)
        -> (isGone: Bool, backup: Backup?)
    {
        guard let file = record.folder.file(at: path), let local = file.status else {
            return (true, nil)
        }
        var writers = LocalWriters()
        var outcome: (isGone: Bool, backup: Backup?) = (false, nil)
        if local.kind == .folder {
            outcome.isGone = journal.removeFolder(file)
        } else if local.isSameFile(as: record.entries[path]?.local), !writers.hold(file) {
            let (isRemoved, backup) = try journal.remove(
                file, being: local, to: .init(folder: record.folder.top, names: path.names),
                because: backsUp ? .history : nil)
            outcome = (isRemoved, backup)
        }
        if outcome.isGone {
            record.entries[path]?.state = .sent
            record.entries[path]?.local = nil
        }
        return (outcome.isGone || local.kind == .folder, outcome.backup)
    }

    /// Whether a local file is an edit that the task has had.
    func wasSent(_ local: FileStatus, at path: TreePath) -> Bool {
        isOfAttempt && record.entries[path].map { $0.state == .sent && $0.local == local } == true
    }
}

/// A path that a synced task has deleted.
package struct SyncedDeletion {
    /// The path below the synced folder.
    package let path: TreePath
    /// Whether the task had made it, and the user has not edited it.
    package let isResult: Bool
}
