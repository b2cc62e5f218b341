/// Gathers the facts for `MergeRule` from the upload's stamps, the ledger and the journal.
extension MergeOptions {
    /// The facts about a local file or link; `stamp` is its status at the folder's last transfer.
    func facts(about local: FileStatus, stamp: FileStatus? = nil) -> MergeRule.Facts {
        let entry = journal.entry(leaving: local)
        // Taking a change back sets the file's ctime, but is no change by the user.
        let original = entry?.isTakenBack == true ? entry?.before : nil
        let isUnchanged =
            lineage.isOld(local) && stamp ?? local == local
            || lineage.submittedNanoseconds != nil && (earlierUpload ?? origins).wasSent(local)
            || original.map(lineage.isOld) == true
            || origins.wasDownloaded(local, by: FileOrigins.uploadAuthor)
                && (!protectsAll || origins.wasDownloaded(local, from: [lineage.task]))
        var origin = origin(of: local, round: entry?.round)
        let isForced = local.isUnchanged(since: forcedUntilNanoseconds)
        if origin == .sibling, isUnchanged || isForced,
            !journal.confirmed.contains(local.fingerprint)
        {
            origin = .download
        }
        let mayBeHidden = lineage.parentNanoseconds.map { !local.isUnchanged(since: $0) } ?? false
        return MergeRule.Facts(
            origin: origin, hasChanged: !isUnchanged, isProtected: protectsAll || mayBeHidden,
            isForced: force || isForced)
    }

    func action(for facts: MergeRule.Facts) -> MergeRule.Action {
        MergeRule.action(for: facts, mutation: mutation)
    }

    /// Whether a local folder has files, of which the task has neither written nor seen any.
    package func isForeign(_ folder: TreePath, suffix: String, in destination: String) -> Bool {
        let path = MergeDestination(destination, options: self).localPath(below: folder)
        var walk = TreeWalk(path + suffix.utf8, opensDirectories: false)
        var hasFiles = false
        while let step = walk.next() {
            guard step.status.isFile, case let local = FileStatus(step.status) else { continue }
            let authors = [lineage.author, lineage.task] + lineage.ancestors
            if origins.wasSent(local) || origins.isFromStep(after: lineage.task, local)
                || origins.wasDownloaded(local, from: authors)
                || journal.entry(leaving: local) != nil
            {
                return false
            }
            hasFiles = true
        }
        return hasFiles
    }

    private func origin(of local: FileStatus, round mark: JournalEntry.Round?) -> MergeRule.Origin {
        if let mark, mark.writer != writer, round != nil { return .sibling }
        guard origins.wasDownloaded(local) else {
            // A round has brought it, but only the ledger could prove that it is unchanged.
            if mark != nil || journal.reclaimed.contains(local) { return .otherAttempt }
            return origins.isTracked(local) && local.mode & 0o200 != 0 ? .upload : .user
        }
        if origins.wasDownloaded(local, by: lineage.author) || mark?.writer == writer {
            return origins.attempt(of: local) == lineage.attempt ? .thisAttempt : .otherAttempt
        }
        if origins.wasDownloaded(local, by: FileOrigins.uploadAuthor) { return .download }
        if let group = lineage.group, origins.wasDownloaded(local, from: [group]) {
            // The task as a whole is the author of what its parts have passed on, or not yet finished.
            return origins.wasDownloaded(local, by: group) ? .thisAttempt : .sibling
        }
        if origins.wasDownloaded(local, from: lineage.ancestors)
            || origins.isFromEarlierRun(than: lineage, local)
        {
            return .ancestor
        }
        return wasSentInPlace != nil && origins.isFromStep(after: lineage.task, local)
            ? .laterStep : .download
    }
}
