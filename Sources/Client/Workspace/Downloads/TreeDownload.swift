import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Copies files of a task's tree to this machine.
struct TreeDownload: Sendable {
    let api: BlobAPI
    let tree: BlobDigest
    /// The task: local files that changed after the time in its ID are kept.
    let task: TaskView
    var force = false
    /// The upload cache of the destination, which learns of the files that are written.
    var cache: UploadCache?
    var records: @Sendable () -> UploadCacheFolder? = { UploadCacheFolder() }
    /// The earlier downloads that this one continues, if the task is a desk.
    var liveSync: LiveSyncFiles?
    /// The task's patterns, if its view lacks them.
    var patterns: [String]?
    var comparison: LocalComparison?
    let interruption = Interruption()

    /// Reads the manifest and hands it to `body`, which runs on a thread that may block.
    ///
    /// - Throws: `ClientFailure` with the signal's exit code after an interruption.
    func read<Value: Sendable>(
        _ body: @escaping @Sendable (TreeManifest, BlobDownloader) throws -> Value
    ) async throws -> Value {
        do {
            return try await onThread {
                let isCanceled = { interruption.signal != nil }
                let trees = [tree, try task.outputs?.marks?.tree().digest].compactMap { $0 }
                let prefetch = try TreePrefetch(trees, api, isCanceled: isCanceled)
                let source = BlobDownloader(
                    api, tree: tree, prefetch: prefetch, isCanceled: isCanceled)
                return try body(try TreeManifest(root: tree, from: source), source)
            }
        } catch {
            guard let signal = interruption.signal else { throw error }
            throw ClientFailure("the download was interrupted", code: 128 + signal)
        }
    }

    /// Writes the selected entries, and reports the local files that were kept; blocks.
    ///
    /// - Returns: Whether no local folder has kept some of them out.
    @discardableResult
    func merge(_ selection: FileSelection, from source: BlobDownloader, into destination: String)
        throws -> Bool
    {
        let local = liveSync?.local ?? LocalMerge(of: task.id, records: records())
        var options = local.options(for: selection, into: destination, hasEnded: task.isTerminal)
        let isOutputs = try task.outputs?.files?.tree().digest == tree
        let marks = try LocalComparison.marks(
            of: isOutputs ? task.outputs : nil, api, source.prefetch)
        comparison?.comparison.add(marks)
        options.heed(marks, patterns: patterns ?? task.spec?.files?.download, comparison)
        let sizeBytes = try liveSync?.narrow(&options, to: self, source) ?? selection.sizeBytes
        // While a desk runs, the terminal is its program's.
        let bar =
            liveSync == nil || task.isTerminal
            ? ProgressBar("downloading", totalBytes: sizeBytes) : nil
        defer {
            bar?.finish()
            local.report()
        }
        options.unchangedSinceNanoseconds = TreeDownload.nanoseconds(of: task.id)
        options.force = force
        options.cache = cache
        options.progress = { bar?.update(doneBytes: $0.sizeBytes) }
        options.isCanceled = { interruption.signal != nil }
        options.conflict = { if liveSync?.isNews($0) != false { local.conflicts.add($0) } }
        try DamagedFiles.merge(tree, from: source, into: destination, options: options)
        return local.untouchedCount == 0
    }

    /// The Unix time at which a task's ID was drawn; `nil` for an ID that holds none.
    static func nanoseconds(of task: String) -> Int64? {
        guard let high = TaskID(MemberID(task)?.array ?? task)?.value.high, high >> 12 & 0xF == 7
        else { return nil }
        let time = Int64(high >> 16).multipliedReportingOverflow(by: 1_000_000)
        return time.overflow ? nil : time.partialValue
    }
}
