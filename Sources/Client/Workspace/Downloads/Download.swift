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
/// The first rank or chunk to bring a path gets it. Other versions are saved beside it under their
/// writer's index, and reported. Calls must not overlap, except for `halt`.
package final class Download: @unchecked Sendable {
    /// Why the files are downloaded.
    enum Purpose: Equatable {
        /// `client cp`; with `force`, it also replaces local files that have changed.
        case copy(force: Bool)
        /// An attached run; files that a local run would not share count as fetched.
        case run
        /// A round of live sync; nothing counts as fetched.
        case liveSync
    }

    /// The local folder, and what is known of it.
    struct Destination {
        /// The folder, or the name of the copy.
        var path: String
        /// The upload cache of the folder, which learns of the files that are written.
        var cache: UploadCache?
        /// Compares the folder with the task's, if it was sent.
        var comparison: LocalComparison?
        /// The state of live sync, if this download continues it.
        var liveSync: LiveSyncFiles?
        var records: @Sendable () -> UploadCacheFolder? = { UploadCacheFolder() }
    }

    let reader: PartReader
    /// How many parts had selected files.
    package private(set) var copiedCount = 0
    /// The `--download` patterns of an attached run that have matched nothing so far.
    package private(set) var unmatched: [String] = []
    /// Whether a rank's or a chunk's files exist but did not come, so that trying again may help.
    private(set) var hasFailed = false
    /// How many parts have been merged or skipped; any thread may read it.
    let doneCount = Atomic(0)

    private let task: TaskView
    private let request: FileSelection.Request
    private let purpose: Purpose
    private let destination: Destination
    /// Whether the destination is the copy's name, and not a folder to put it in.
    private let isRenaming: Bool
    private let local: LocalMerge
    private var fetched: FetchedResults
    private var missing = MissingParts()
    /// Local files from before this time were not written by another rank or chunk.
    private lazy var startNanoseconds = Self.nextFileTime()
    /// Held while files are written.
    private let writing = Mutex(())

    /// The most parts that are fetched together, and about how many entries they may have.
    private static let batchCountMax = 2_048
    private static let batchEntryCount: UInt64 = 200_000
    /// About their size, which bounds how much is compared with local files before any is written.
    private static let batchSizeBytes: UInt64 = 4 << 30
    /// How long a part's files are asked for once another part's have not come.
    private static let laterAbsenceMax: Duration = .seconds(2)

    /// Local files that changed after the time in the task's ID are kept.
    init(
        _ request: FileSelection.Request, of task: TaskView, for purpose: Purpose,
        into destination: Destination, _ api: BlobAPI
    ) {
        (self.request, self.task, self.purpose) = (request, task, purpose)
        (self.destination, reader) = (destination, PartReader(api))
        local =
            destination.liveSync?.local ?? LocalMerge(of: task.id, records: destination.records())
        fetched = FetchedResults(of: task.id, api.connection)
        isRenaming =
            LocalPath(destination.path).type != S_IFDIR
            && destination.path.utf8.last != UInt8(ascii: "/")
        if purpose == .run, case .all(let patterns) = request { unmatched = patterns }
    }

    /// Whether the files of any part are missing.
    package var isIncomplete: Bool { missing.count > 0 }

    /// Writes the files of some parts; a rank or chunk whose files cannot be had is reported and skipped.
    ///
    /// - Throws: `Unreachable`, an interruption, or any failure of a task that has only one part.
    package func merge(_ parts: [ResultPart]) async throws {
        for part in parts { Output.notice(part.loss.flatMap { missing.add(part, $0) }) }
        var due = parts.filter {
            $0.files != nil || $0.marks != nil && destination.comparison != nil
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
            try await reader.blocking { [self] in try prefetch(batch) }
            for part in batch {
                try await merge(part)
                doneCount.add(1, ordering: .relaxed)
            }
        }
    }

    /// Reports what had no message of its own, and tells the cluster what has arrived.
    package func finish() async {
        reportFetched()
        await fetched.wait()
        writing.withLock { _ in local.report() }
        Output.notice(missing.summary)
    }

    /// Runs the merges of a whole download, and finishes it however they end.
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
        writing.withLock { _ in local.report() }
    }

    /// Whether the files are final, and no snapshots; those of an array's chunks always are.
    private var hasEnded: Bool { task.isTerminal || task.array != nil }

    /// Fetches the parts' manifests, and plans their data; leaves a failure to the merge that meets it.
    private func prefetch(_ parts: ArraySlice<ResultPart>) throws(Unreachable) {
        do {
            try reader.fetchManifests(of: parts)
            for part in parts where parts.count > 1 {
                guard let files = part.files, let prefetch = reader.prefetch,
                    prefetch.hasManifest(of: try files.tree().digest)
                else { continue }
                let (manifest, source) = try reader.open(files)
                let selection = try FileSelection(
                    request, in: manifest, from: source, omitting: part.omission)
                let blobs = try TreeUnpacker.blobs(
                    toMerge: manifest, from: source, into: destination.path,
                    options: options(for: part, selection, hasEnded: false))
                prefetch.plan(blobs, of: manifest.tree.digest)
            }
        } catch let error as Unreachable {
            throw error
        } catch {}
    }

    private func merge(_ part: ResultPart) async throws {
        do {
            let isWhole = try await reader.blocking { [self] in
                let marks = try reader.marks(of: part)
                destination.comparison?.add(marks, from: part.marks)
                guard let files = part.files else { return false }
                return try writing.withLock { _ in try write(part, files, marks) }
            }
            guard isWhole, hasEnded, purpose != .liveSync, let digest = part.resultDigest else {
                return
            }
            fetched.add(digest, chunk: part.share?.number)
            if fetched.isDue { reportFetched() }
        } catch {
            guard part.writer != .task, !(error is Unreachable), reader.interruption.signal == nil
            else { throw error }
            if error is ServerError { reader.api.absenceMax = Self.laterAbsenceMax }
            let cause = (error as? ServerError)?.code == .notFound ? part.absence : nil
            hasFailed = true
            Output.notice(missing.add(part, cause ?? ClientFailure(error).message))
        }
    }

    /// Nodes may remove what is fetched, so the files must first be on this machine's disk.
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

    /// Returns whether all of the part is on this machine.
    private func write(_ part: ResultPart, _ files: TreeView, _ marks: OutputMarks) throws -> Bool {
        guard reader.interruption.signal == nil else { throw CancellationError() }
        let (manifest, source) = try reader.open(files)
        if !unmatched.isEmpty {
            unmatched = try DownloadGlobs(unmatched).unmatched(in: manifest, from: source)
        }
        let selection = try FileSelection(
            request, in: manifest, from: source, omitting: part.omission)
        if selection.omitsGit, purpose != .liveSync { local.noteOmittedGit() }
        let untouchedCount = local.untouchedCount
        if selection.entryCount > 0 { try unpack(selection, of: part, manifest, source, marks) }
        try part.checkSnapshot(for: request, manifest, source)
        guard selection.isWhole, case .copy = purpose else { return selection.isWhole }
        let isCopied = !selection.omitsGit && local.untouchedCount == untouchedCount
        if !isCopied, task.results?.isAwaited == true || task.array != nil { local.noteLeftOut() }
        return isCopied
    }

    private func unpack(
        _ selection: FileSelection, of part: ResultPart, _ manifest: TreeManifest,
        _ source: BlobDownloader, _ marks: OutputMarks
    ) throws {
        var options = options(for: part, selection, hasEnded: hasEnded)
        var patterns = task.spec?.files?.download
        if purpose == .run, case .all(let given) = request { patterns = given }
        options.heed(marks, patterns: patterns, destination.comparison)
        options.unchangedSinceNanoseconds = MergeOptions.submissionTime(of: task.id)
        var bar: ProgressBar?
        defer { bar?.finish() }
        if case .copy = purpose { Output.notice(part.notice) }
        if let (_, indices) = part.share {
            try share(&options, as: indices, part, manifest, source)
        } else {
            let liveSync = destination.liveSync
            let sizeBytes = try liveSync?.narrow(&options, to: manifest, source, of: task)
            // While live sync runs, the terminal belongs to the task's program.
            if liveSync == nil || hasEnded {
                bar = ProgressBar("downloading", totalBytes: sizeBytes ?? selection.sizeBytes)
            }
            (options.force, options.cache) = (purpose == .copy(force: true), destination.cache)
            options.progress = { [bar] in bar?.update(doneBytes: $0.sizeBytes) }
            options.conflict = { [local] in
                if liveSync?.isNews($0) != false { local.conflicts.add($0) }
            }
        }
        copiedCount += 1
        try DamagedFiles.merge(
            manifest.tree.digest, from: source, into: destination.path, options: options)
    }

    private func options(for part: ResultPart, _ selection: FileSelection, hasEnded: Bool)
        -> MergeOptions
    {
        var options = local.options(for: selection, into: destination.path, hasEnded: hasEnded)
        options.conflictSuffix +=
            part.share.map { "-\($0.indices.prefix(while: \.isNumber))" } ?? ""
        options.isCanceled = { [reader] in reader.interruption.signal != nil }
        return options
    }

    /// Sets the options for a rank or chunk, which shares the destination with the others.
    private func share(
        _ options: inout MergeOptions, as indices: String, _ part: ResultPart,
        _ manifest: TreeManifest, _ source: BlobDownloader
    ) throws {
        let (path, noun) = (destination.path, task.ranks == nil ? "member" : "rank")
        // The first part creates the copy, which later ones must not take for a folder to copy into.
        if isRenaming, copiedCount > 0 {
            guard LocalPath(path).linkTarget == nil || LocalPath(path).type != S_IFDIR else {
                throw ClientFailure(
                    "another \(noun) has made \(path) a link to a folder; copy them into a "
                        + "new folder, whose name ends with a slash")
            }
            options.takesContent = true
        }
        options.group = options.author
        options.author += " \(indices)"
        // The ID's time may be ahead of this clock, and no part may replace another's file.
        let start = startNanoseconds
        options.unchangedSinceNanoseconds =
            purpose == .copy(force: true)
            ? start : options.unchangedSinceNanoseconds.map { min($0, start) }
        let replaced = try reader.replacedFiles(of: part, manifest)
        options.isExcluded = { [local, isExcluded = options.isExcluded] path in
            if isExcluded(path) { return true }
            if replaced.contains(path) { local.retried.add(path) }
            return replaced.contains(path)
        }
        options.conflict = { [local] in
            local.conflicts.add(
                $0, change: "another \(noun) wrote too, or which has changed here",
                version: "the version of \(part.label)")
        }
        if let unstored = part.unstored, unstored.error == nil {
            local.partialParts.append(part.label)
        }
        // Each use of the cache reads and writes all of it, so it is used only to replace a file.
        guard let cache = destination.cache else { return }
        try manifest.forEachEntry(from: source) { entry in
            guard options.cache == nil, entry.kind != .folder else { return }
            let name = FileName(Array("\(path)/".utf8) + entry.path.bytes)
            if Descriptor.workingDirectory.rawStatus(of: name) != nil { options.cache = cache }
        }
    }

    /// Waits for the next tick of the clock that stamps files, and returns it in Unix nanoseconds.
    private static func nextFileTime() -> Int64 {
        func now() -> Int64 {
            var time = timespec()
            clock_gettime(CLOCK_REALTIME_COARSE, &time)
            return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
        }
        let first = now()
        while now() == first { usleep(500) }
        return now()
    }
}
