package import APIClient
import Console
package import ControlAPI
package import FileTrees
import Glibc
import Model
import OperatingSystem
import Synchronization

/// Merges the files of an array's chunks, or of a task's ranks, into one local folder.
///
/// The first chunk to bring a path gets it. Other versions are saved beside it under their
/// member's index, and reported. Its calls must not overlap, except for `halt`.
package final class ArrayDownload: @unchecked Sendable {
    let interruption = Interruption()
    /// How many chunks had selected files.
    package private(set) var chunkCount = 0
    /// How many chunks' files are missing.
    package private(set) var failureCount = 0
    /// The `--download` patterns that have matched nothing so far.
    package private(set) var unmatched: [String] = []
    /// The `RetryChunks.replacements` of a retry.
    var replacements: [BlobDigest: [BlobDigest]] = [:]
    /// Whether each chunk stands for a rank.
    var isOfRanks = false
    /// What is left out of some chunks, by their numbers.
    var omissions: [Int: PathOmission] = [:]
    /// Whether the files are final, and no snapshots.
    var hasEnded = true
    /// Whether the user watches the run, so that what a local run would not share counts as fetched.
    package var isAttached = false
    /// The patterns by which the nodes have chosen the files, if `request` lacks them.
    var patterns: [String]?
    /// Compares the destination with the task's folder, if that was sent.
    package var comparison: LocalComparison?

    private var api: BlobAPI
    private let request: FileSelection.Request
    private let destination: String
    /// Whether the destination is the copy's name, and not a folder to put it in.
    private let isRenaming: Bool
    private let cache: UploadCache?
    private let local: LocalMerge
    private let unchangedSince: Int64?
    private var retried = PathTally()
    /// The members of each chunk whose partial files were taken.
    private var partial: [String] = []
    private var fetched: FetchedResults
    private var hasLeftOut = false
    /// The chunks of an array mostly have the same ones.
    private var latestMarks: (tree: TreeView?, marks: OutputMarks) = (nil, OutputMarks())
    /// Held while files are written.
    private let writing = Mutex(())

    /// How many chunks are fetched together, at most, and about how many entries they may have.
    private static let batchCountMax = 2_048
    private static let batchEntryCount: UInt64 = 200_000
    /// The same for their size, which bounds how much is compared with local files before any is written.
    private static let batchSizeBytes: UInt64 = 4 << 30
    private static let messagesMax = 20
    /// How long a chunk's files are asked for once others have not come.
    private static let laterAbsenceMax: Duration = .seconds(2)

    /// Prepares a download.
    ///
    /// - Parameters:
    ///   - request: Which files of each chunk to take.
    ///   - array: The array's whole ID: local files that changed after its time are kept.
    ///   - destination: The local folder, or the name of the copy.
    ///   - api: The node.
    ///   - force: Whether to replace every file that this download has not written.
    ///   - cache: The upload cache of the destination.
    package init(
        _ request: FileSelection.Request, of array: String, into destination: String,
        _ api: BlobAPI,
        force: Bool = false, cache: UploadCache? = nil
    ) {
        (self.api, self.request, self.destination, self.cache) = (api, request, destination, cache)
        local = LocalMerge(of: array, records: UploadCacheFolder())
        fetched = FetchedResults(of: array, api.connection)
        isRenaming =
            LocalPath(destination).type != S_IFDIR && destination.utf8.last != UInt8(ascii: "/")
        if case .all(let patterns) = request { (unmatched, self.patterns) = (patterns, patterns) }
        // The ID's time may be ahead of this clock, and no chunk may replace another's file.
        let start = Self.nextFileTime()
        unchangedSince =
            force ? start : TreeDownload.nanoseconds(of: array).map { min($0, start) }
    }

    /// Whether the comparison has learned of deleted files.
    var hasDeletions: Bool { comparison?.comparison.hasDeletions == true }

    /// Writes the files of some chunks; one whose files cannot be had is reported and skipped.
    ///
    /// - Throws: `Unreachable`, or `ClientFailure` after an interruption.
    package func merge(_ chunks: [ChunkView], merged: () -> Void = {}) async throws {
        var stored = chunks.filter { chunk in
            if let cause = unstoredCause(of: chunk) { fail(chunk, cause) }
            guard chunk.outputs?.lost == true else {
                return chunk.outputs?.files != nil
                    || chunk.outputs?.marks != nil && comparison != nil
            }
            fail(chunk, "no reachable node has them")
            return false
        }
        for _ in stored.count..<chunks.count { merged() }
        while !stored.isEmpty {
            var (entryCount, sizeBytes) = (UInt64(0), UInt64(0))
            let batch = stored.prefix(Self.batchCountMax).prefix {
                let hasRoom = entryCount < Self.batchEntryCount && sizeBytes < Self.batchSizeBytes
                entryCount += $0.outputs?.files?.entries ?? 0
                sizeBytes += $0.outputs?.files?.sizeBytes ?? 0
                return hasRoom
            }
            stored.removeFirst(batch.count)
            let prefetch = try await onThread { [self] in try self.prefetch(batch) }
            for chunk in batch {
                try await merge(chunk, prefetch, isBorrowed: chunk.outputs?.kept != nil)
                merged()
            }
        }
    }

    /// Writes the files of a chunk that could not store them, as far as `path` may select them.
    func merge(unstored chunk: ChunkView, path: String) async throws {
        var chunk = chunk
        do {
            let files = try await TaskTree.borrow(
                chunk.outputs?.kept, of: firstMember(of: chunk), path: path, api.connection)
            if chunk.outputs?.error == nil { partial.append(chunk.members) }
            chunk.outputs?.files = files
            chunk.outputs?.error = nil
        } catch let error as ServerError {
            // A path that only other chunks have is no loss.
            if error.code == .notFound, !path.isEmpty, chunk.outputs?.kept != nil { return }
            let cause = chunk.outputs?.error.map { ": \($0)" } ?? ""
            return fail(chunk, "they were not stored\(cause); \(error.message)")
        }
        try await merge(chunk, nil, isBorrowed: true)
    }

    /// Reports what had no message of its own, and tells the cluster what has arrived.
    package func finish() async {
        await fetched.report()
        writing.withLock { _ in local.report() }
        if hasLeftOut, hasEnded { Output.error(LocalMerge.leftOutMessage(for: fetched.task)) }
        if let files = retried.text {
            Output.notice("took the retry's version, and not its failed chunk's, of \(files)")
        }
        if !partial.isEmpty {
            Output.notice(
                "took partial files, which may be half-written, of \(partial.abridged)")
        }
        if failureCount > Self.messagesMax {
            Output.notice(
                "the files of \(failureCount - Self.messagesMax) more "
                    + "\(isOfRanks ? "ranks" : "chunks") are missing")
        }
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
        interruption.note(SIGINT)
        writing.withLock { _ in local.report() }
    }

    /// Fetches the chunks' manifests, and plans their data; `nil` leaves a failure to the merge that meets it.
    private func prefetch(_ chunks: ArraySlice<ChunkView>) throws(Unreachable) -> TreePrefetch? {
        do {
            let trees = try chunks.flatMap { [$0.outputs?.files, $0.outputs?.marks] }.compactMap {
                try $0?.tree().digest
            }
            let prefetch = try TreePrefetch(trees, api) { self.interruption.signal != nil }
            for chunk in chunks {
                guard let tree = try chunk.outputs?.files?.tree().digest,
                    prefetch.hasManifest(of: tree)
                else { continue }
                let source = BlobDownloader(api, tree: tree, prefetch: prefetch)
                let manifest = try TreeManifest(root: tree, from: source)
                let options = options(
                    for: chunk, try selection(of: chunk, manifest, source), hasEnded: false)
                prefetch.plan(
                    try TreeUnpacker.blobs(
                        toMerge: manifest, from: source, into: destination, options: options),
                    of: tree)
            }
            return prefetch
        } catch let error as Unreachable {
            throw error
        } catch {
            return nil
        }
    }

    private func selection(of chunk: ChunkView, _ manifest: TreeManifest, _ source: BlobDownloader)
        throws -> FileSelection
    {
        try FileSelection(
            request, in: manifest, from: source, omitting: omissions[chunk.number] ?? .init())
    }

    private func options(for chunk: ChunkView, _ selection: FileSelection, hasEnded: Bool)
        -> MergeOptions
    {
        var options = local.options(for: selection, into: destination, hasEnded: hasEnded)
        options.conflictSuffix += "-\(chunk.indices.prefix(while: \.isNumber))"
        options.isCanceled = { self.interruption.signal != nil }
        return options
    }

    private func merge(_ chunk: ChunkView, _ prefetch: TreePrefetch?, isBorrowed: Bool) async throws
    {
        do {
            let whole = try await onThread { [self] () -> BlobDigest? in
                if latestMarks.tree != chunk.outputs?.marks {
                    let marks = try LocalComparison.marks(of: chunk.outputs, api, prefetch)
                    latestMarks = (chunk.outputs?.marks, marks)
                    comparison?.comparison.add(marks)
                }
                guard let tree = try chunk.outputs?.files?.tree().digest else { return nil }
                let source = BlobDownloader(api, tree: tree, prefetch: prefetch) {
                    self.interruption.signal != nil
                }
                let isWhole = try writing.withLock { _ in try write(chunk, tree, from: source) }
                guard isBorrowed else { return isWhole ? tree : nil }
                let manifest = try TreeManifest(root: tree, from: source)
                if let omission = try KeptFilesView.omission(from: request, in: manifest, source) {
                    failureCount += 1
                    if failureCount <= Self.messagesMax {
                        Output.notice("\(name(of: chunk)): \(omission)")
                    }
                    return nil
                }
                guard isWhole, case .all = request else { return nil }
                return chunk.outputs?.kept.flatMap { BlobDigest($0.name) }
            }
            if let whole, hasEnded { fetched.add(whole, chunk: chunk.number) }
        } catch let error as Unreachable {
            throw error
        } catch {
            if let signal = interruption.signal {
                throw ClientFailure("the download was interrupted", code: 128 + signal)
            }
            if error is ServerError { api.absenceMax = Self.laterAbsenceMax }
            let cause = (error as? ServerError)?.code == .notFound ? chunk.results?.absence : nil
            fail(chunk, cause ?? ClientFailure(error).message)
        }
    }

    /// Returns whether all of the tree is on this machine.
    private func write(_ chunk: ChunkView, _ tree: BlobDigest, from source: BlobDownloader) throws
        -> Bool
    {
        guard interruption.signal == nil else { throw CancellationError() }
        let manifest = try TreeManifest(root: tree, from: source)
        if !unmatched.isEmpty {
            unmatched = try DownloadGlobs(unmatched).unmatched(in: manifest, from: source)
        }
        let selection = try selection(of: chunk, manifest, source)
        if selection.omitsGit { local.noteOmittedGit() }
        let untouchedCount = local.untouchedCount
        var isAtHome: Bool {
            let isCopied = !selection.omitsGit && local.untouchedCount == untouchedCount
            if selection.isWhole, !isCopied, !isAttached { hasLeftOut = true }
            return selection.isWhole && (isCopied || isAttached)
        }
        guard selection.entryCount > 0 else { return isAtHome }
        var options = options(for: chunk, selection, hasEnded: hasEnded)
        options.group = options.author
        options.author += " \(chunk.indices)"
        options.heed(latestMarks.marks, patterns: patterns, comparison)
        options.isExcluded = try excluding(retriedFilesOf: manifest, and: options.isExcluded)
        // The first chunk creates the copy, which later ones must not take for a folder to copy into.
        if isRenaming, chunkCount > 0 {
            guard LocalPath(destination).linkTarget == nil || LocalPath(destination).type != S_IFDIR
            else {
                throw ClientFailure(
                    "another \(noun) has made \(destination) a link to a folder; copy them into a "
                        + "new folder, whose name ends with a slash")
            }
            options.takesContent = true
        }
        options.unchangedSinceNanoseconds = unchangedSince
        options.cache = try cache(for: manifest, source)
        options.conflict = { self.report($0, chunk) }
        chunkCount += 1
        try DamagedFiles.merge(tree, from: source, into: destination, options: options)
        return isAtHome
    }

    /// The cache, if the chunk may replace a local file: each use reads and writes all of it.
    private func cache(for manifest: TreeManifest, _ source: BlobDownloader) throws -> UploadCache?
    {
        guard let cache else { return nil }
        var meetsLocalFile = false
        try manifest.forEachEntry(from: source) { entry in
            guard !meetsLocalFile, entry.kind != .folder else { return }
            let path = FileName(Array("\(destination)/".utf8) + entry.path.bytes)
            meetsLocalFile = Descriptor.workingDirectory.rawStatus(of: path) != nil
        }
        return meetsLocalFile ? cache : nil
    }

    /// Also leaves out the files of a failed chunk that a retry of its members wrote again.
    private func excluding(
        retriedFilesOf manifest: TreeManifest, and isExcluded: @escaping (TreePath) -> Bool
    ) throws -> (TreePath) -> Bool {
        let later = replacements[manifest.tree.digest] ?? []
        let replaced = try manifest.files(replacedBy: later) { BlobDownloader(api, tree: $0) }
        return { path in
            if isExcluded(path) { return true }
            if replaced.contains(path) { self.retried.add(path) }
            return replaced.contains(path)
        }
    }

    /// Why a chunk has no stored files, and how to get those that its node keeps.
    private func unstoredCause(of chunk: ChunkView) -> String? {
        guard let outputs = chunk.outputs, outputs.files == nil else { return nil }
        let cause = "they were not stored" + (outputs.error.map { ": \($0)" } ?? "")
        guard let kept = outputs.kept else { return outputs.error == nil ? nil : cause }
        return "\(cause); they \(kept.whereabouts)"
            + (kept.isThere ? "; to get them, run: \(FileReturn.command(for: fetched.task))" : "")
    }

    private func firstMember(of chunk: ChunkView) -> String {
        "\(fetched.task)_\(chunk.indices.prefix(while: \.isNumber))"
    }

    private var noun: String { isOfRanks ? "rank" : "member" }

    private func name(of chunk: ChunkView) -> String {
        isOfRanks ? "rank \(chunk.number)" : chunk.members
    }

    private func report(_ conflict: MergeConflict, _ chunk: ChunkView) {
        local.conflicts.add(
            conflict, change: "another \(noun) wrote too, or which has changed here",
            version: "the version of \(name(of: chunk))")
    }

    private func fail(_ chunk: ChunkView, _ cause: String) {
        failureCount += 1
        guard failureCount <= Self.messagesMax else { return }
        Output.notice("the files of \(name(of: chunk)) are missing: \(cause)")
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

extension ChunkView {
    /// Its members in words, such as `member 7` or `members 1-100`.
    package var members: String {
        (indices.allSatisfy(\.isNumber) ? "member " : "members ") + indices
    }
}
