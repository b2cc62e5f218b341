import APIClient
import Console
import ControlAPI
import FileTrees
import Glibc
import Model
import OperatingSystem
import Synchronization

/// Merges the parts of a task's results into a local folder, and marks them as fetched.
///
/// If several ranks or chunks wrote a path, the first wins. Other versions are saved beside it with
/// their rank or array index in the name, and reported. Calls must not overlap, except for `halt`.
package final class Download: @unchecked Sendable {
    let reader: PartReader
    /// How many parts have been merged or skipped; any thread may read it.
    let doneCount = Atomic(0)

    private let task: TaskView
    private let session: DownloadSession
    private var plan: DownloadPlan { session.plan }
    private var outcome = DownloadOutcome()
    private var fetched: FetchedResults
    private var missing = MissingParts()
    /// Whether the last ended part has continued the files of those before it.
    private var isInSequence = false
    private lazy var memberFolders = MemberFolders(
        in: plan.path, grid: try? task.spec?.checkedGrid())
    private lazy var sharing = PartSharing(of: task, session)
    private lazy var history = TaskHistory(of: task, path: plan.request.path, reader)

    /// The maximum number of result parts in a batch; `batchEntryCount` is a soft limit on the
    /// batch's tree entries.
    private static let batchCountMax = 2_048
    private static let batchEntryCount: UInt64 = 200_000
    /// The rough size limit of a batch of parts, which are all compared before any file is written.
    private static let batchSizeBytes: UInt64 = 4 << 30
    /// How long requests for the remaining parts are retried, once one part's download has failed.
    private static let laterAbsenceMax: Duration = .seconds(2)

    /// Creates a download that will not overwrite local files edited since the task's submission.
    init(of task: TaskView, in session: DownloadSession, _ api: BlobAPI) {
        (self.task, self.session, reader) = (task, session, PartReader(api))
        outcome.unmatched = session.plan.request.patterns
        fetched = FetchedResults(of: task.id, api.connection)
    }

    /// Writes the files of some parts; reports and skips an unavailable rank or chunk.
    ///
    /// - Throws: `Unreachable`, an interruption, or any failure of a task that has only one part.
    package func merge(_ parts: [ResultPart]) async throws {
        await history.prepare(for: parts)
        for part in parts { Output.notice(part.loss.flatMap { missing.add(part, $0) }) }
        var due = parts.filter {
            $0.files != nil || $0.marks != nil && session.comparison != nil
                || session.rounds != nil || $0.unnamedHomeFiles != nil
        }[...]
        doneCount.add(parts.count - due.count, ordering: .relaxed)
        while !due.isEmpty {
            var (entryCount, sizeBytes) = (UInt64(0), UInt64(0))
            let batch = due.prefix(Self.batchCountMax).prefix {
                let hasRoom = entryCount < Self.batchEntryCount && sizeBytes < Self.batchSizeBytes
                entryCount += $0.files?.entries ?? 0
                sizeBytes += $0.files?.sizeBytes ?? 0
                return hasRoom
            }
            due.removeFirst(batch.count)
            let wanted = try await reader.blocking { [self] in
                try session.writing.withLock { _ in try prefetch(batch) }
            }
            for part in wanted {
                try await merge(part)
                doneCount.add(1, ordering: .relaxed)
            }
            try await reader.blocking { [self] in
                session.writing.withLock { _ in session.journal.sync() }
            }
        }
    }

    /// Writes one `--follow` update; a part that fails does not hold up the others.
    func mergeRound(_ parts: [ResultPart]) async throws {
        await history.prepare(for: parts)
        try await reader.blocking { [self] in
            try reader.fetchManifests(of: parts)
            let results = parts.map { part in
                var round = part
                round.isRound = true
                return Result { try write(round) }
            }
            report(isLast: false)
            for result in results { _ = try result.get() }
        }
    }

    /// Reports the fetched results to the cluster, and prints the summary.
    @discardableResult
    package func finish() async -> DownloadOutcome {
        reportFetched()
        await fetched.wait()
        report(isLast: reader.interruption.signal == nil)
        Output.notice(missing.summary)
        outcome.isIncomplete = missing.count > 0
        outcome.isWrong = session.writing.withLock { _ in session.notices.isWrong }
        return outcome
    }

    /// Runs `merges`, then calls `finish` even if they throw.
    @discardableResult
    func finishing(_ merges: () async throws -> Void) async throws -> DownloadOutcome {
        do {
            try await merges()
        } catch {
            await finish()
            throw error
        }
        return await finish()
    }

    /// Applies `--delete` and reports the differences; call it only if no part is missing.
    package func compare() throws { try session.compare() }

    /// Stops the download, and blocks until nothing is being written.
    package func halt() {
        reader.interruption.note(SIGINT)
        session.isHalted.store(true, ordering: .relaxed)
        session.conclude()
    }

    private func report(isLast: Bool) {
        session.conclude(
            reviews: isLast && (task.isTerminal || task.array != nil || session.rounds == nil))
        let notice = session.writing.withLock { _ in
            session.rounds?.takeNotice(of: task, isLast: isLast, in: session)
        }
        if let notice { session.user.say("client: \(notice)") }
    }

    /// Whether a part has the results of a task, rank or chunk that has ended.
    private func hasEnded(_ part: ResultPart) -> Bool {
        !part.isInputs && (task.isTerminal || task.array != nil && !part.isRound)
    }

    /// Where a part's files go.
    private func place(of part: ResultPart) throws -> MergePlace {
        guard plan.isApart, let indices = part.members(in: task) else { return plan.place }
        let path = try memberFolders.path(ofMembers: indices)
        return MergePlace(
            path: path, isApart: true, backups: (plan.path, LocalPath(path).names.suffix(1)))
    }

    /// Fetches the parts' manifests, queues their blobs for download, and returns the parts to merge.
    ///
    /// Errors other than `Unreachable` are left for the merge to report.
    private func prefetch(_ batch: ArraySlice<ResultPart>) throws(Unreachable) -> [ResultPart] {
        var parts = Array(batch)
        do {
            try reader.fetchManifests(of: parts)
            if task.spec?.sequence == true, session.rounds == nil {
                parts = try reader.joiningSequence(in: parts)
                doneCount.add(batch.count - parts.count, ordering: .relaxed)
            }
            for part in parts where parts.count > 1 {
                guard let files = part.files, let prefetch = reader.prefetch,
                    prefetch.hasManifest(of: try files.tree().digest)
                else { continue }
                let (manifest, source) = try reader.open(files)
                let merge = partMerge(
                    try selection(of: part, manifest, source), of: part, try place(of: part))
                let blobs = try TreeUnpacker.blobs(
                    toMerge: manifest, from: source, into: merge.place.path, options: merge.options)
                prefetch.plan(blobs, of: manifest.tree.digest)
            }
        } catch let error as Unreachable {
            throw error
        } catch {}
        return parts
    }

    private func merge(_ part: ResultPart) async throws {
        do {
            let isWhole = try await reader.blocking { [self] in try write(part) }
            for result in [part] + part.continued where isWhole && hasEnded(part) {
                if let digest = result.resultDigest {
                    fetched.add(digest, chunk: result.share?.number)
                }
                if fetched.isDue { reportFetched() }
            }
        } catch {
            let isInterrupted = reader.interruption.signal != nil || ClientFailure(error).code > 128
            guard part.writer != .task, !(error is Unreachable), !isInterrupted else { throw error }
            if error is ServerError { reader.api.absenceMax = Self.laterAbsenceMax }
            let cause = (error as? ServerError)?.code == .notFound ? part.absence : nil
            outcome.hasFailed = true
            Output.notice(missing.add(part, cause ?? ClientFailure(error).message))
        }
    }

    /// Syncs the files to disk, then reports them as fetched, after which nodes may delete them.
    private func reportFetched() {
        guard !fetched.isEmpty else { return }
        let writes = session.unsynced.take()
        fetched.send {
            do {
                try await onThread { try writes.sync() }
                return true
            } catch {
                Output.notice(
                    "\(ClientFailure(error).message), so the results still count as unfetched")
                return false
            }
        }
    }

    /// Writes a part's selected files; returns whether the whole part is now on this machine.
    private func write(_ given: ResultPart) throws -> Bool {
        var part = given
        part.attempt = part.attempt ?? task.attempt
        let marks = try reader.marks(of: part)
        if !part.isRound {
            isInSequence = marks.isOfSequence
            outcome.unmatched = try DownloadGlobs.unmatched(outcome.unmatched, among: marks.deleted)
        }
        return try session.changing(until: reader.interruption) {
            if !part.isRound { session.comparison?.add(marks, from: part.marks) }
            guard try session.rounds?.begin(part, reader, in: session) != false else {
                return false
            }
            if hasEnded(part) {
                session.origins.noteAncestors(task.spec?.wholeParents ?? [], of: task.id)
            }
            if let home = plan.home, !part.isRound {
                if !home.isAsked { session.notices.home.add(marks) }
                if task.array == nil, part.attempt != task.attempt {
                    session.notices.home.attempt = part.attempt
                }
            }
            let isWhole = try part.files.map { try write(part, $0, marks) } ?? false
            try applySyncedDeletions(of: part, marks)
            if session.rounds?.settles(part) == true { session.journal.release(part.writerKey) }
            return isWhole
        }
    }

    private func write(_ part: ResultPart, _ files: TreeView, _ marks: OutputMarks) throws -> Bool {
        guard reader.interruption.signal == nil else { throw CancellationError() }
        let (manifest, source) = try reader.open(files)
        if !outcome.unmatched.isEmpty {
            outcome.unmatched = try DownloadGlobs(outcome.unmatched).unmatched(
                in: manifest, from: source)
        }
        let selection = try selection(of: part, manifest, source)
        if selection.omitsGit, !part.isRound {
            session.notices.noteOmittedGit(isInput: part.isInputs)
        }
        let (untouchedCount, withheldCount) = (
            session.notices.untouchedCount, session.notices.withheldCount
        )
        if selection.entryCount > 0 {
            try unpack(selection, of: part, into: try place(of: part), manifest, source, marks)
        }
        let isHomeWhole = try writeHome(of: part, manifest, source, marks)
        try part.checkSnapshot(for: plan.request, manifest, source)
        guard isHomeWhole, session.notices.withheldCount == withheldCount else { return false }
        guard selection.isWhole, plan.needsAll, hasEnded(part) else { return selection.isWhole }
        let isCopied = !selection.omitsGit && session.notices.untouchedCount == untouchedCount
        if !isCopied, task.results?.isAwaited == true || task.array != nil {
            session.notices.noteLeftOut()
        }
        return isCopied
    }

    /// Applies what a task of `--sync` has deleted, if the part has all that it has left.
    private func applySyncedDeletions(of part: ResultPart, _ marks: OutputMarks) throws {
        let isStored =
            part.hasExited && part.unstored == nil && part.loss == nil && !part.isCheckpoint
            && !part.isExcerpt
        guard plan.request.path.isEmpty, isStored || part.takenAfter != nil,
            let top = session.syncRecord?.folder.top,
            let tree = session.synced(part, hasEnded: hasEnded(part))
        else { return }
        let opened = try part.files.map(reader.open)
        let listing = try opened.map { try FileListing($0.tree.digest, from: $1) } ?? FileListing()
        // The comparison applies the inputs that an ended task has deleted.
        session.comparison?.comparison.synced = tree
        let deleted = try opened.flatMap {
            isStored ? nil : try CheckpointMarks(in: $0, from: $1).deleted
        }
        try session.notices.syncedDeletions.apply(
            tree.conclude(listing, deleted: deleted ?? []), in: tree, of: task, session.journal,
            top: top)
    }

    private func selection(of part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader)
        throws -> FileSelection
    {
        var omission = part.omission
        if !plan.request.path.lies(in: "\(TreePath.held)") { omission.folders.append(.held) }
        if plan.home?.staysInside == false { omission.folders += [.taskHome, .outside] }
        if plan.home?.staysInside == true {
            omission.folders +=
                try plan.home?.settings(in: manifest, from: source, of: task.spec) ?? []
        }
        return try FileSelection(
            plan.request, in: manifest, from: source, omitting: omission,
            tops: task.spec?.localPaths ?? [],
            isUnfiltered: task.outputs?.has(.unmatched) == true && part.files == task.outputs?.files
        )
    }

    /// Copies files from outside the project to their local paths; returns `false` if results remain.
    private func writeHome(
        of part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader,
        _ marks: OutputMarks
    ) throws -> Bool {
        guard let home = plan.home, !part.isRound || session.rounds?.bringsHome != false else {
            return true
        }
        let found = try home.find(in: manifest, from: source, marks, of: task.spec)
        for path in found.paths {
            let real = LocalPath(path.real)
            // If the target is an existing folder, make it the merge's root, so that no symlink can
            // lead the merge outside it.
            let fills = real.type == S_IFDIR && real.linkTarget == nil
            guard let place = path.place, let name = real.name else { continue }
            let selection = try FileSelection(
                .entry(place, name: name, fills: fills), in: manifest, from: source,
                omitting: found.omission(below: place, beside: part.omission))
            guard selection.entryCount > 0 else { continue }
            let names = LocalPath(path.name).names.dropLast(fills ? 0 : 1)
            let target = MergePlace(
                path: (fills ? real : real.parent).path + "/",
                backups: (session.user.home ?? plan.path, Array(names)), beyondProject: path)
            try unpack(selection, of: part, into: target, manifest, source, marks)
        }
        guard !part.isRound else { return true }
        HomeLinks.remember(found.links, into: home.paths, session.origins)
        if let top = task.spec?.resultFolder { EarlierResults(ofProject: top).add(found.unnamed) }
        session.notices.home.add(found, copiedTo: home.staysInside ? try place(of: part).path : nil)
        return home.staysInside || found.isEnough
    }

    private func unpack(
        _ selection: FileSelection, of part: ResultPart, into place: MergePlace,
        _ manifest: TreeManifest, _ source: BlobDownloader, _ marks: OutputMarks
    ) throws {
        var merge = partMerge(selection, of: part, place)
        let isInProject = place.beyondProject == nil
        (merge.marks, merge.hasEnded) = (marks, hasEnded(part))
        merge.sent = history.sent(to: part)
        merge.hasChangedGit = isInProject && history.hasChangedGit(part, selection, marks)
        Output.notice(part.notice)
        if session.isRenaming, isInProject {
            let isLaterPart = part.share != nil && outcome.copiedCount > 0
            if isLaterPart { try sharing.checkJoin(place.path) }
            merge.joinsFolder = isLaterPart || session.rounds != nil && !place.namesCopy
        }
        merge.share = try sharing.share(of: merge, manifest, reader, source)
        if !part.isInputs { merge.separation = try sharing.separation(of: merge, manifest, source) }
        merge.rule = try session.rounds?.rule(for: merge)
        var (options, sizeBytes) = (merge.options, selection.sizeBytes)
        let tree = manifest.tree.digest
        if let rule = merge.rule {
            let isBackdated = options.policy.editNanoseconds != nil
            sizeBytes = MergeRound.begin(
                &options, try FileListing(tree, from: source), into: place.path,
                postpone: rule.postpone, isWanted: rule.isWanted,
                isDue: { rule.isDue($0, isBackdated) })
        }
        // Show no progress bar while the task runs: its program is using the terminal.
        let bar =
            part.share != nil || part.isRound
            ? nil : ProgressBar("downloading", totalBytes: sizeBytes)
        defer { bar?.finish() }
        options.observer.progress = { bar?.update(doneBytes: $0.sizeBytes) }
        outcome.copiedCount += 1
        // Ignore errors: the merge will hit the same error and report it.
        try? FileAppender.extend(manifest, from: source, in: place.path, options: &options)
        do {
            try TreeUnpacker.merge(tree, from: source, into: place.path, options: options)
        } catch let error as ServerError {
            try DamagedFiles.mergeRest(
                of: tree, after: error, from: source, into: place.path, options: options)
        }
    }

    private func partMerge(_ selection: FileSelection, of part: ResultPart, _ place: MergePlace)
        -> PartMerge
    {
        var merge = PartMerge(
            session: session, task: task, part: part, selection: selection, place: place)
        merge.isInSequence = isInSequence
        merge.isCanceled = { [reader, session] in
            reader.interruption.signal != nil || session.isHalted.load(ordering: .relaxed)
        }
        return merge
    }
}
