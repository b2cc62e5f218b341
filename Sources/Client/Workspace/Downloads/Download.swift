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
    /// How many parts had selected files.
    package private(set) var copiedCount = 0
    /// The `--download` patterns of an attached run that have matched nothing so far.
    package private(set) var unmatched: [String] = []
    /// Whether downloading a rank's or chunk's files failed, so that a retry may help.
    private(set) var hasFailed = false
    /// How many parts have been merged or skipped; any thread may read it.
    let doneCount = Atomic(0)

    private let task: TaskView
    private let request: FileSelection.Request
    private let destination: Destination
    private let local: LocalMerge
    private var fetched: FetchedResults
    private var missing = MissingParts()
    private lazy var memberFolders = MemberFolders(
        in: destination.path, grid: try? task.spec?.checkedGrid())
    private lazy var sharing = PartSharing(of: task, isApart: destination.isApart, local)

    private lazy var history = TaskHistory(of: task, path: request.path, reader)

    /// The maximum number of result parts in a batch; `batchEntryCount` is a soft limit on the
    /// batch's tree entries.
    private static let batchCountMax = 2_048
    private static let batchEntryCount: UInt64 = 200_000
    /// The rough size limit of a batch of parts, which are all compared before any file is written.
    private static let batchSizeBytes: UInt64 = 4 << 30
    /// How long requests for the remaining parts are retried, once one part's download has failed.
    private static let laterAbsenceMax: Duration = .seconds(2)

    /// Creates a download that will not overwrite local files edited since the task's submission.
    init(
        _ request: FileSelection.Request, of task: TaskView,
        into destination: Destination, _ api: BlobAPI
    ) {
        (self.request, self.task, unmatched) = (request, task, request.patterns)
        (self.destination, reader) = (destination, PartReader(api))
        local =
            destination.rounds?.local ?? LocalMerge(of: task, path: request.path, into: destination)
        fetched = FetchedResults(of: task.id, api.connection)
        destination.comparison?.begin(local, of: task)
    }

    /// Whether the files of any part are missing.
    package var isIncomplete: Bool { missing.count > 0 }

    /// Whether the user was told of files in the task's home that were not copied.
    var hasNamedUncopied: Bool { local.home.hasNamedUncopied }

    /// Writes the files of some parts; reports and skips an unavailable rank or chunk.
    ///
    /// - Throws: `Unreachable`, an interruption, or any failure of a task that has only one part.
    package func merge(_ parts: [ResultPart]) async throws {
        await history.prepare(for: parts)
        for part in parts { Output.notice(part.loss.flatMap { missing.add(part, $0) }) }
        var due = parts.filter {
            $0.files != nil || $0.marks != nil && destination.comparison != nil
                || destination.rounds != nil || $0.unnamedHomeFiles != nil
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
            try await reader.blocking { [self] in
                try local.writing.withLock { _ in try prefetch(batch) }
            }
            for part in batch {
                try await merge(part)
                doneCount.add(1, ordering: .relaxed)
            }
            try await reader.blocking { [self] in
                local.writing.withLock { _ in local.journal.sync() }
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
    package func finish() async {
        reportFetched()
        await fetched.wait()
        report(isLast: reader.interruption.signal == nil)
        Output.notice(missing.summary)
    }

    /// Runs `merges`, then calls `finish` even if they throw.
    func finishing(_ merges: () async throws -> Void) async throws {
        do {
            try await merges()
        } catch {
            await finish()
            throw error
        }
        await finish()
    }

    /// Stops the download, and blocks until nothing is being written.
    package func halt() {
        reader.interruption.note(SIGINT)
        local.isHalted.store(true, ordering: .relaxed)
        local.conclude()
    }

    private func report(isLast: Bool) {
        local.conclude(
            reviews: isLast && (task.isTerminal || task.array != nil || destination.rounds == nil))
        let notice = local.writing.withLock { _ in
            destination.rounds?.takeNotice(of: task, isLast: isLast)
        }
        if let notice { local.user.say("client: \(notice)") }
    }

    /// Whether a part has the results of a task, rank or chunk that has ended.
    private func hasEnded(_ part: ResultPart) -> Bool {
        !part.isInputs && (task.isTerminal || task.array != nil && !part.isRound)
    }

    /// Where a part's files go.
    private func destination(of part: ResultPart) throws -> Destination {
        guard destination.isApart, let indices = part.members(in: task) else { return destination }
        var own = destination
        own.path = try memberFolders.path(ofMembers: indices)
        own.backups = (destination.path, LocalPath(own.path).names.suffix(1))
        return own
    }

    /// Fetches the parts' manifests and queues their blobs for download.
    ///
    /// Errors other than `Unreachable` are left for the merge to report.
    private func prefetch(_ parts: ArraySlice<ResultPart>) throws(Unreachable) {
        do {
            try reader.fetchManifests(of: parts)
            for part in parts where parts.count > 1 {
                guard let files = part.files, let prefetch = reader.prefetch,
                    prefetch.hasManifest(of: try files.tree().digest)
                else { continue }
                let (manifest, source) = try reader.open(files)
                let selection = try selection(of: part, manifest, source)
                let path = try destination(of: part).path
                let blobs = try TreeUnpacker.blobs(
                    toMerge: manifest, from: source, into: path,
                    options: options(for: part, selection, into: path, hasEnded: false))
                prefetch.plan(blobs, of: manifest.tree.digest)
            }
        } catch let error as Unreachable {
            throw error
        } catch {}
    }

    private func merge(_ part: ResultPart) async throws {
        do {
            let isWhole = try await reader.blocking { [self] in try write(part) }
            guard isWhole, hasEnded(part), let digest = part.resultDigest else { return }
            fetched.add(digest, chunk: part.share?.number)
            if fetched.isDue { reportFetched() }
        } catch {
            let isInterrupted = reader.interruption.signal != nil || ClientFailure(error).code > 128
            guard part.writer != .task, !(error is Unreachable), !isInterrupted else { throw error }
            if error is ServerError { reader.api.absenceMax = Self.laterAbsenceMax }
            let cause = (error as? ServerError)?.code == .notFound ? part.absence : nil
            hasFailed = true
            Output.notice(missing.add(part, cause ?? ClientFailure(error).message))
        }
    }

    /// Syncs the files to disk, then reports them as fetched, after which nodes may delete them.
    private func reportFetched() {
        guard !fetched.isEmpty else { return }
        let writes = local.unsynced.take()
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
        destination.comparison?.add(marks, from: part.marks)
        return try local.changing(until: reader.interruption) {
            guard try destination.rounds?.begin(part, reader) != false else { return false }
            if hasEnded(part) {
                local.origins.noteAncestors(task.spec?.wholeParents ?? [], of: task.id)
            }
            if destination.home != nil, !part.isRound {
                local.home.add(marks, isHomeCopied: destination.home?.wholeHome != nil)
                if task.array == nil, part.attempt != task.attempt {
                    local.home.attempt = part.attempt
                }
            }
            let isWhole = try part.files.map { try write(part, $0, marks) } ?? false
            try applySyncedDeletions(of: part, marks)
            destination.rounds?.end(part)
            return isWhole
        }
    }

    private func write(_ part: ResultPart, _ files: TreeView, _ marks: OutputMarks) throws -> Bool {
        guard reader.interruption.signal == nil else { throw CancellationError() }
        let (manifest, source) = try reader.open(files)
        if !unmatched.isEmpty {
            unmatched = try DownloadGlobs(unmatched).unmatched(in: manifest, from: source)
        }
        let selection = try selection(of: part, manifest, source)
        if selection.omitsGit, !part.isRound { local.noteOmittedGit(isInput: part.isInputs) }
        let untouchedCount = local.untouchedCount
        if selection.entryCount > 0 {
            try unpack(
                selection, of: part, into: try destination(of: part), manifest, source, marks)
        }
        let isHomeWhole = try writeHome(of: part, manifest, source, marks)
        try part.checkSnapshot(for: request, manifest, source)
        guard isHomeWhole else { return false }
        guard selection.isWhole, destination.needsAll, hasEnded(part) else {
            return selection.isWhole
        }
        let isCopied = !selection.omitsGit && local.untouchedCount == untouchedCount
        if !isCopied, task.results?.isAwaited == true || task.array != nil { local.noteLeftOut() }
        return isCopied
    }

    /// Applies what a task of `--sync` has deleted, if the part has all that it has left.
    private func applySyncedDeletions(of part: ResultPart, _ marks: OutputMarks) throws {
        let isStored =
            part.hasExited && part.unstored == nil && part.loss == nil && !part.isCheckpoint
            && !part.isExcerpt
        guard request.path.isEmpty, isStored || part.takenAfter != nil,
            let top = local.syncRecord?.folder.top,
            let tree = local.synced(part, hasEnded: hasEnded(part))
        else { return }
        let opened = try part.files.map(reader.open)
        let listing = try opened.map { try FileListing($0.tree.digest, from: $1) } ?? FileListing()
        // The comparison applies the inputs that an ended task has deleted.
        destination.comparison?.comparison?.synced = tree
        let deleted = try opened.flatMap {
            isStored ? nil : try CheckpointMarks(in: $0, from: $1).deleted
        }
        try local.syncedDeletions.apply(
            tree.conclude(listing, deleted: deleted ?? []), in: tree, of: task, local.journal,
            top: top)
    }

    private func selection(of part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader)
        throws -> FileSelection
    {
        var omission = part.omission
        if destination.home?.staysInside == false { omission.folders.append(.taskHome) }
        return try FileSelection(
            request, in: manifest, from: source, omitting: omission,
            tops: task.spec?.localPaths ?? [])
    }

    /// Copies files from the task's home to their local paths; returns `false` if results remain.
    private func writeHome(
        of part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader,
        _ marks: OutputMarks
    ) throws -> Bool {
        guard let home = destination.home else { return true }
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
            let target = Destination(
                path: (fills ? real : real.parent).path + "/", force: destination.force,
                backups: (local.user.home ?? destination.path, Array(names)), isHomePath: true)
            try unpack(selection, of: part, into: target, manifest, source, marks)
        }
        guard !part.isRound else { return true }
        HomeLinks.remember(found.links, into: home.paths, local.origins)
        let isInside = home.staysInside && !found.waiting.isEmpty
        local.home.add(found, copiedTo: isInside ? try destination(of: part).path : nil)
        return home.staysInside || found.isEnough
    }

    private func unpack(
        _ selection: FileSelection, of part: ResultPart, into destination: Destination,
        _ manifest: TreeManifest,
        _ source: BlobDownloader, _ marks: OutputMarks
    ) throws {
        let (path, rounds) = (destination.path, self.destination.rounds)
        var options = options(for: part, selection, into: path, hasEnded: hasEnded(part))
        options.heed(
            marks, patterns: request.patterns.nonEmpty ?? task.spec?.files?.download,
            destination.comparison)
        destination.placeBackups(of: selection.subpath, in: &options)
        options.provenance.hasChangedGit =
            !destination.isHomePath && history.hasChangedGit(part, selection, marks)
        options.provenance.sent = history.sent
        if let top = local.syncRecord?.folder.top,
            options.scope.isInPlace(in: local.user.real(path), below: top)
        {
            options.provenance.synced = local.synced(part, hasEnded: hasEnded(part))
        }
        if destination.isHomePath { options.policy.wasSentInPlace = { _ in true } }
        options.provenance.isPartial = part.unstored.map { $0.error == nil } ?? false
        Output.notice(part.notice)
        let isRenaming = local.isRenaming && !destination.isHomePath
        if part.share != nil {
            if isRenaming, copiedCount > 0 { try sharing.join(path, &options) }
            try sharing.share(
                &options, of: part, force: destination.force, in: destination, manifest, reader,
                source)
        } else {
            (options.policy.force, options.records.cache) = (destination.force, destination.cache)
            options.observer.conflict = { [local] in local.conflicts.add($0) }
        }
        // If a folder is copied onto a local file, keep the file and put the folder beside it.
        if selection.lastFile?.path != selection.subpath, LocalPath(path).type == S_IFREG {
            (
                options.provenance.lineage.submittedNanoseconds,
                options.policy.forcedUntilNanoseconds
            ) = (nil, nil)
        }
        // If an earlier round has created the folder, don't nest a copy inside it.
        if isRenaming, rounds != nil, !destination.namesCopy { options.scope.takesContent = true }
        if !part.isInputs {
            try sharing.separateRunFolders(&options, of: part, in: destination, manifest, source)
        }
        let sizeBytes = try rounds?.adjust(&options, for: part, of: task, into: path) {
            try FileListing(manifest.tree.digest, from: source)
        }
        // Show no progress bar while the task runs: its program is using the terminal.
        let bar =
            part.share != nil || part.isRound
            ? nil : ProgressBar("downloading", totalBytes: sizeBytes ?? selection.sizeBytes)
        defer { bar?.finish() }
        options.observer.progress = { bar?.update(doneBytes: $0.sizeBytes) }
        copiedCount += 1
        // Ignore errors: the merge will hit the same error and report it.
        try? FileAppender.extend(manifest, from: source, in: path, options: &options)
        let tree = manifest.tree.digest
        do {
            try TreeUnpacker.merge(tree, from: source, into: path, options: options)
        } catch let error as ServerError {
            try DamagedFiles.mergeRest(
                of: tree, after: error, from: source, into: path, options: options)
        }
    }

    private func options(
        for part: ResultPart, _ selection: FileSelection, into path: String, hasEnded: Bool
    ) -> MergeOptions {
        var options = local.options(for: part, selection, into: path, hasEnded: hasEnded)
        options.observer.isCanceled = { [reader, local] in
            reader.interruption.signal != nil || local.isHalted.load(ordering: .relaxed)
        }
        return options
    }
}
