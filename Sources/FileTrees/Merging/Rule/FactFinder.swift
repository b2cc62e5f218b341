/// Finds the facts of one merge that depend on the tree, or on what the merge has written so far.
final class FactFinder {
    let history: LocalHistory
    let provenance: Provenance
    let policy: MergePolicy
    let origins: FileOrigins
    /// The files whose versions were left in the cluster, which their journals must follow.
    var withheld: [TreePath: Sparing] = [:]

    private let scope: MergeScope
    private let round: MergeRound?
    private let cache: CacheUpdate?
    /// The files written so far, so that a second entry for one path can't replace them.
    private var written: Set<UInt64> = []
    private lazy var unchanged = provenance.marks.unchangedWithFolders
    private var writers = LocalWriters()

    init(_ options: MergeOptions, cache: CacheUpdate?) {
        (history, origins) = (LocalHistory(options), options.records.origins)
        (provenance, scope, policy) = (options.provenance, options.scope, options.policy)
        (round, self.cache) = (options.round, cache)
    }

    /// Notes that the merge has left this file.
    func noteWritten(_ status: FileStatus) { written.insert(status.fingerprint) }

    /// Whether an entry is more than an unchanged input.
    func isResult(_ entry: TreeEntry) -> Bool { !unchanged.contains(entry.path) }

    /// Whether a rank or chunk has only passed an entry on.
    func isCarried(_ entry: TreeEntry) -> Bool {
        provenance.lineage.group != nil && provenance.marks.carried.contains(entry.path)
    }

    /// The history of the local file at the current entry's path, or beside it.
    func standing(of local: FileStatus) -> Standing {
        written.contains(local.fingerprint)
            ? Standing(.sibling, hasChanged: true)
            : history.standing(of: local, stamp: cache?.recorded?.status)
    }

    /// The history of a local file, and the task's work, as they bear on each other.
    func relation(of status: FileStatus?, to incoming: IncomingEntry) -> (Standing, TaskWork) {
        let entry = incoming.new.entry
        let work = isResult(entry) ? TaskWork.written : .input
        let repeated = work == .input ? work : .repeated
        guard let status else { return (Standing(.absent), isCarried(entry) ? repeated : work) }
        let local = standing(of: status)
        if provenance.mayBeOlder, local.origin.isThisTask, !local.isForced, status.kind == .file,
            status.modifiedNanoseconds > incoming.treeNanoseconds
        {
            return (Standing(.laterStep, hasChanged: true), work)
        }
        if let synced = provenance.synced {
            let known = synced.standing(of: status, at: entry.path, isForced: local.isForced)
            if synced.hasCome(incoming.version, at: entry.path) {
                return (known ?? local, repeated)
            }
            if let known { return (known, work) }
        }
        func coming(from origin: Standing.Origin) -> Standing {
            // Renaming a folder leaves the ctime of its files.
            Standing(
                origin, hasChanged: local.hasChanged,
                isProtected: local.isProtected || origins.wasSent(status, apartFrom: entry.path),
                isForced: local.isForced)
        }
        if local.origin == .ancestor, !provenance.lineage.hasResumedOutputs,
            let (tasks, folders) = provenance.lineage.resumed,
            !folders.contains(where: { $0.contains(entry.path) }),
            origins.wasDownloaded(status, from: tasks)
        {
            return (coming(from: .otherAttempt), work)
        }
        guard local.hasChanged, local.origin != .thisAttempt, local.origin != .ancestor else {
            return (coming(from: local.origin), work)
        }
        let last = round?.offer(at: entry.path)?.content
        if isCarried(entry) && origins.wasDownloaded(status)
            || last != nil && last == incoming.content
        {
            return (coming(from: local.origin), repeated)
        }
        // The user may have settled a conflict by taking the task's version.
        let isSettled =
            local.origin != .sibling && last?.isIn(incoming.target, being: status) == true
        return (coming(from: isSettled ? .thisAttempt : local.origin), work)
    }

    /// Whether a local file or link may be replaced by an entry of another kind.
    func mayChangeKind(_ file: LocalFile, being local: FileStatus) -> Bool {
        local.kind != .folder && file.name != LocalOnlyFolder.gitName && origins.isKnown(local)
    }

    func isOpenForWriting(_ file: LocalFile) -> Bool { writers.hold(file) }

    // MARK: Databases

    func isInUse(_ set: CompanionSet) -> Bool {
        set.isInUse {
            written.contains($0.fingerprint) || history.claim(on: history.standing(of: $0)).writes
        }
    }

    /// Whether the task has written the database at `path`, and a journal comes with it.
    func bringsJournals(of path: TreePath) -> Bool {
        provenance.marks.isMade(path) && path.journals.contains(where: scope.journals.contains)
    }

    /// The local companion files, such as journals, to move away when `path` is replaced.
    func staleCompanions(in set: CompanionSet, of path: TreePath) -> [CompanionSet.Companion] {
        guard CompanionSet.split(path.name) == nil else { return [] }
        return set.companions.filter { companion in
            let own = TreePath(unchecked: path.bytes + companion.suffix)
            if provenance.marks.deleted.contains(own) { return true }
            guard companion.isJournal else { return false }
            let isBrought = scope.journals.contains(own)
            // A downloaded journal is stale if the results lack it. Rounds withdraw their own.
            if history.standing(of: companion.status).origin.isThisTask {
                return !isBrought && round?.offer(at: own) == nil
            }
            guard origins.wasSent(companion.status) else { return true }
            // Assume that the task deleted an unrequested journal; older nodes do not report that.
            return !isBrought
                && (path == scope.subpath
                    || provenance.downloads?.matches(own, isFolder: false) == false)
        }
    }
}
