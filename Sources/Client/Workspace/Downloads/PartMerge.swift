import Console
import ControlAPI
import FileTrees
import Glibc
import Model

/// One merge of a part's selected files into one place; all its options are put together here.
struct PartMerge {
    let session: DownloadSession
    let task: TaskView
    let part: ResultPart
    let selection: FileSelection
    let place: MergePlace
    var marks = OutputMarks()
    /// Whether the part has the results of a task, rank or chunk that has ended.
    var hasEnded = false
    /// What the part's task was sent.
    var sent: SentFiles?
    var hasChangedGit = false
    /// Whether the part has all files of the members or runs before it.
    var isInSequence = false
    /// Whether an earlier part or round has made the folder, so that no copy is nested in it.
    var joinsFolder = false
    /// What sets a rank or chunk apart from the others.
    var share: PartSharing.Share?
    /// The run folders that get another name.
    var separation = PartSharing.Separation()
    var rule: RoundRule?
    var isCanceled: () -> Bool = { false }

    private var plan: DownloadPlan { session.plan }
    private var isInProject: Bool { place.beyondProject == nil }
    /// The comparison waits for the final files.
    private var comparison: LocalComparison? {
        part.isRound || !isInProject ? nil : session.comparison
    }

    var options: MergeOptions {
        MergeOptions(
            scope: scope, provenance: provenance, policy: policy, records: records,
            observer: observer)
    }

    /// The part's tree as `--sync` knows it, if its files go to the synced folder.
    var synced: SyncedTree? {
        guard let top = session.syncRecord?.folder.top,
            selection.scope.isInPlace(in: session.user.real(place.path), below: top)
        else { return nil }
        return session.synced(part, hasEnded: hasEnded)
    }

    private var scope: MergeScope {
        var scope = selection.scope
        scope.takesContent = scope.takesContent || joinsFolder
        scope.backups =
            place.protectingBackups(of: scope.subpath) ?? place.linkedBackups(of: scope.subpath)
        let member = part.share == nil ? separation.member : "\(part.writerKey)"
        scope.conflictSuffix += member.map { "-\($0)" } ?? ""
        scope.separateFolders = separation.suffixes
        if let suffix = scope.separateFolders.removeValue(forKey: scope.subpath) {
            scope.name = (scope.name ?? scope.subpath.name) + suffix.utf8
        }
        guard let replaced = share?.replaced, !replaced.isEmpty else { return scope }
        scope.isExcluded = { [session, isExcluded = scope.isExcluded] path in
            if isExcluded(path) { return true }
            if replaced.contains(path) { session.notices.retried.add(path) }
            return replaced.contains(path)
        }
        return scope
    }

    private var provenance: Provenance {
        var provenance = session.provenance(of: part)
        provenance.lineage = lineage(from: provenance.lineage)
        (provenance.marks, provenance.sent, provenance.synced) = (marks, sent, synced)
        let patterns = plan.request.patterns.nonEmpty ?? task.spec?.files?.download?.nonEmpty
        provenance.downloads = patterns.flatMap { try? DownloadGlobs($0) }
        provenance.hasChangedGit = hasChangedGit
        provenance.isPartial = part.unstored.map { $0.error == nil } ?? false
        provenance.isFinal =
            part.isInputs
            || hasEnded && !part.isRound && !part.isCheckpoint && !provenance.isPartial
        provenance.mayBeOlder = part.standsIn
        return provenance
    }

    private func lineage(from own: Lineage) -> Lineage {
        var lineage = share?.lineage ?? own
        lineage.author = rule?.author ?? lineage.author
        if rule?.joinsAttempts == true { lineage.attempt = 1 }
        if isInSequence, let array = task.member?.array ?? task.array.map({ _ in task.id }) {
            // All members are one author, so that each replaces what the one before has left.
            (lineage.author, lineage.group, lineage.attempt) = ("\(array) in sequence", array, 1)
            lineage.ancestors += task.array?.retryOf ?? []
        }
        lineage.isInSequence = isInSequence
        if isOntoFile { lineage.submittedNanoseconds = nil }
        return lineage
    }

    /// Whether a folder is copied onto a local file, which then stays, with the folder beside it.
    private var isOntoFile: Bool {
        selection.lastFile?.path != selection.subpath && LocalPath(place.path).type == S_IFREG
    }

    private var policy: MergePolicy {
        var policy = MergePolicy()
        (policy.mutation, policy.isNamedLink) = (session.user.mutation, session.links.contains)
        policy.force = plan.force && share == nil
        if plan.force, !isOntoFile { policy.forcedUntilNanoseconds = share?.startNanoseconds }
        policy.protectsAll =
            session.isUploadUnknown || place.protectingBackups(of: selection.subpath) != nil
        // Such paths go along unasked, and would get a backup from every run.
        policy.trustsResults =
            place.beyondProject.map { $0.name.isAbsolutePath || $0.place?.isHidden == true }
            ?? false
        if let compared = comparison?.scope { policy.wasSentInPlace = compared.wasSentInPlace }
        if !isInProject { policy.wasSentInPlace = { _ in true } }
        policy.sparing = sparing
        // A running task's files are no finished build, and file watchers must see them change.
        if hasEnded, session.syncRecord == nil {
            policy.editNanoseconds = session.editNanoseconds(
                in: selection.subpath.isRoot ? place.path : ".")
        }
        return policy
    }

    private var sparing: (TreePath) -> Sparing? {
        if let path = place.beyondProject { return { !path.isNamed && $0.isHidden ? .all : nil } }
        if plan.onlyAdds { return { _ in .all } }
        guard task.spec?.atHome == true, task.spec?.sync != true,
            let compared = session.comparison, compared.knowsExclusions
        else { return { _ in nil } }
        return { compared.mayMatter($0) ? .unsent : nil }
    }

    private var records: MergeRecords {
        var records = session.records
        (records.comparison, records.earlierUpload) = (comparison?.comparison, share?.earlierUpload)
        let usesCache = share?.replacesFile != false && separation.suffixes.isEmpty
        if usesCache, isInProject, !part.isRound { records.cache = plan.cache }
        if rule?.postpone != nil { records.unsynced = nil }
        return records
    }

    private var observer: MergeObserver {
        var observer = MergeObserver()
        observer.isCanceled = isCanceled
        observer.note = { if rule?.tells($0) != false { add($0) } }
        observer.conflict = {
            guard rule?.isNews($0) != false else { return }
            session.notices.conflicts.add(
                $0, of: share?.noun, version: share?.version ?? "the task's version",
                mayPart: share != nil && task.ranks == nil && !plan.isApart)
        }
        guard session.notices.foreign != nil, !part.isInputs else { return observer }
        observer.compiled = {
            if $1 != .current { session.notices.foreign?.add(DownloadNotices.shown($0)) }
        }
        return observer
    }

    private func add(_ note: MergeNote) {
        switch note {
        // A link to what the folder lacks even then had no target in the task either.
        case .dangling(let path, _) where endsInMirror(path): break
        case .outdated(let path, let folder) where part.standsIn:
            session.notices.noteOvertaken(path, keptIn: folder)
        default: session.notices.add(note, canRepeat: hasEnded || selection.subpath.isRoot)
        }
    }

    /// Whether a link leads into a folder that has all of the task's files.
    private func endsInMirror(_ link: String) -> Bool {
        guard session.comparison?.scope.isMirror == true, selection.isWhole,
            let here = LocalPath(".").resolved
        else { return false }
        return HomeLinks.end(of: LocalPath(link, in: here).path)
            .lies(in: LocalPath(place.path, in: here).destination)
    }
}
