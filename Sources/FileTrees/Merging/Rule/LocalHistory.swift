/// Finds the `Standing` of local files, from the upload's stamps, the ledger and the journal.
package struct LocalHistory {
    private let lineage: Lineage
    private let writer: Int
    private let policy: MergePolicy
    private let origins, upload: FileOrigins
    private let journal: ChangeJournal
    private let isRound: Bool

    package init(_ options: MergeOptions) {
        (lineage, writer) = (options.provenance.lineage, options.provenance.writer)
        (origins, journal) = (options.records.origins, options.records.journal)
        upload = options.records.earlierUpload ?? origins
        (policy, isRound) = (options.policy, options.round != nil)
    }

    /// The history of a local file or link; `stamp` is its status at the folder's last transfer.
    func standing(of local: FileStatus, stamp: FileStatus? = nil) -> Standing {
        let entry = journal.entry(leaving: local)
        // Taking a change back sets the file's ctime, but is no change by the user.
        let original = entry?.isTakenBack == true ? entry?.before : nil
        let isUnchanged =
            lineage.isOld(local) && stamp ?? local == local
            || lineage.submittedNanoseconds != nil && upload.wasSent(local)
            || original.map(lineage.isOld) == true
            || origins.wasDownloaded(local, by: FileOrigins.uploadAuthor)
                && (!policy.protectsAll || origins.wasDownloaded(local, from: [lineage.task]))
        let origin = origin(of: local, round: entry?.round)
        let isForced = local.isUnchanged(since: policy.forcedUntilNanoseconds)
        let isOlderSibling =
            origin == .sibling && (isUnchanged || isForced)
            && !journal.confirmed.contains(local.fingerprint)
        let mayBeHidden = lineage.parentNanoseconds.map { !local.isUnchanged(since: $0) } ?? false
        let isTrusted = policy.trustsResults && origin == .download && upload.wasSent(local)
        return Standing(
            isOlderSibling ? .download : origin, hasChanged: !isUnchanged,
            isProtected: policy.protectsAll && !isTrusted || mayBeHidden,
            isForced: policy.force || isForced)
    }

    /// What a task that has written its version may do to a local file.
    func claim(on local: Standing) -> MergeRule.Claim {
        MergeRule.claim(on: local, mutation: policy.mutation)
    }

    /// Whether a local folder has files, of which the task has neither written nor seen any.
    package func isForeign(_ folder: [UInt8]) -> Bool {
        var walk = TreeWalk(folder, opensDirectories: false)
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

    private func origin(of local: FileStatus, round mark: JournalEntry.Round?) -> Standing.Origin {
        if let mark, mark.writer != writer, isRound { return .sibling }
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
        if lineage.isInSequence, origins.isFromLaterRun(than: lineage, local) { return .laterStep }
        return policy.wasSentInPlace != nil && origins.isFromStep(after: lineage.task, local)
            ? .laterStep : .download
    }
}
