import Console
import ControlAPI
import FileTrees
import Model

/// What the downloads of one desk share, the last one too, so that they agree with each other.
///
/// They take turns; none runs beside another.
package final class LiveSyncFiles: @unchecked Sendable {
    private(set) var local: LocalMerge
    private var history = MergeHistory()

    private let task: String
    private let folder: String
    private let inputs: TreeView?
    private let patterns: [String]
    private let namedFolders: [TreePath]
    private let records: UploadCacheFolder?
    /// The newest checkpoint that has come back.
    private var merged: CheckpointView?
    /// The token of the latest attempt whose start is known.
    private var attempt: String?
    private var isFailing = false
    private var toldAttempts: Set<Int?> = []
    /// At most one for each file that lies beside a local one.
    private var conflicts: Set<MergeConflict> = []

    /// Describes where the files of a task go.
    ///
    /// - Parameters:
    ///   - task: The task's ID.
    ///   - folder: The folder that was sent.
    ///   - inputs: What was sent.
    ///   - patterns: Those of `--download`.
    ///   - namedFolders: Those of `--checkpoint`.
    ///   - records: What is known of local files.
    init(
        of task: String, in folder: String = ".", inputs: TreeView? = nil, patterns: [String],
        namedFolders: [String],
        records: UploadCacheFolder?
    ) {
        (self.task, self.folder, self.patterns, self.records) = (task, folder, patterns, records)
        self.inputs = inputs
        self.namedFolders = namedFolders.compactMap { try? TreePath($0) }.filter { !$0.isRoot }
        local = LocalMerge(of: task, records: records)
    }

    /// Whether nothing has come back yet.
    var isEmpty: Bool { history.isEmpty }

    func lacks(_ checkpoint: CheckpointView) -> Bool { checkpoint.files != merged?.files }

    /// Notes that a download has failed; returns whether the one before has not.
    func noteFailure() -> Bool {
        defer { isFailing = true }
        return !isFailing
    }

    /// An attempt that began behind what has come back lacks that work, so from then on those files
    /// count as the user's own.
    func heedAttempts(of view: TaskView) {
        guard let latest = view.attempts.last(where: { $0.began != nil }), latest.token != attempt
        else { return }
        attempt = latest.token
        guard latest.began?.caveat != nil, let time = merged.flatMap({ WallTime(api: $0.time) }),
            latest.began?.checkpoint.flatMap({ WallTime(api: $0) }).map({ $0 < time }) ?? true
        else { return }
        local = LocalMerge(of: task, records: records, author: "\(task) \(latest.token)")
        history = MergeHistory()
    }

    /// Merges what is new in a checkpoint, and takes back what the task has removed; blocks.
    func update(
        to checkpoint: CheckpointView, _ download: TreeDownload, _ manifest: TreeManifest,
        _ source: BlobDownloader, onlyWithdraws: Bool
    ) throws {
        let selection = try FileSelection(.all(patterns: patterns), in: manifest, from: source)
        if !onlyWithdraws { try download.merge(selection, from: source, into: folder) }
        let gone = try history.changes(in: manifest, from: source) { _ in false }.gone
        if !gone.isEmpty { try withdraw(gone, selection, download) }
        guard !onlyWithdraws else { return }
        (merged, isFailing) = (checkpoint, false)
        guard let attempt = download.task.attempts.last(where: { $0.token == checkpoint.token }),
            let names = try CheckpointMarks.unfinished(in: manifest, from: source).text
        else { return }
        let text = LiveSyncText.unfinished(names, attempt: attempt.attempt)
        tell(StoppedAttempts.Finding(text: text, attempt: attempt.attempt))
    }

    /// Says what an attempt has left unfinished, unless that was said.
    func tell(_ finding: StoppedAttempts.Finding) {
        if toldAttempts.insert(finding.attempt).inserted { Output.error(finding.line(of: task)) }
    }

    /// Leaves out of a merge what has come back already; returns the size of the rest.
    func narrow(_ options: inout MergeOptions, to download: TreeDownload, _ source: BlobDownloader)
        throws -> UInt64
    {
        // The node has applied the patterns to the outputs, and added the targets of links.
        let isOutputs = try download.task.outputs?.files?.tree().digest == download.tree
        let globs = isOutputs || patterns.isEmpty ? nil : try DownloadGlobs(patterns)
        let (isExcluded, isBackdated) = (options.isExcluded, options.editNanoseconds != nil)
        let changes = try history.changes(
            in: TreeManifest(root: download.tree, from: source), from: source
        ) { entry in
            !isExcluded(entry.path)
                && globs?.matches(entry.path, isFolder: entry.kind == .folder) != false
        } isDue: { path in
            download.task.isTerminal && (isBackdated || !MergeHistory.exists(path, in: folder))
        }
        options.history = history
        options.note = { [note = options.note] in
            // Every merge finds such a folder again, and the last one tells.
            if case .untouched = $0, !download.task.isTerminal { return }
            note($0)
        }
        options.isExcluded = { !changes.paths.contains($0) }
        return changes.sizeBytes
    }

    /// Whether the user is yet to be told of a conflict; it recurs with every save.
    func isNews(_ conflict: MergeConflict) -> Bool { conflicts.insert(conflict).inserted }

    /// Leaves these paths as a run without a desk would: with the file that was sent, or with none.
    private func withdraw(_ gone: [TreePath], _ selection: FileSelection, _ download: TreeDownload)
        throws
    {
        defer { local.report() }
        let options = local.options(for: selection, into: folder, hasEnded: false)
        // A program replaces its checkpoints often, and their old versions would fill the disk.
        func isNamed(_ path: TreePath) -> Bool { namedFolders.contains { $0.contains(path) } }
        let ours = gone.filter { !isNamed($0) && history.isUnchanged($0, in: folder, options) }
        let restored = try restoreSent(among: Set(ours), options, download)
        for path in gone {
            if restored.contains(path) {
                history.forget(path)
            } else {
                try history.withdraw(path, from: folder, keeps: !isNamed(path), options)
            }
        }
    }

    /// Puts back those of the files that were sent; returns them and their folders.
    private func restoreSent(
        among paths: Set<TreePath>, _ options: MergeOptions, _ download: TreeDownload
    ) throws -> Set<TreePath> {
        guard !paths.isEmpty, let inputs = try inputs?.tree().digest
        else { return [] }
        let source = BlobDownloader(download.api, tree: inputs) {
            download.interruption.signal != nil
        }
        let manifest = try TreeManifest(root: inputs, from: source)
        let sent = try MergeHistory().changes(in: manifest, from: source) {
            $0.kind != .folder && paths.contains($0.path)
        }.paths
        guard !sent.isEmpty else { return [] }
        var options = options
        options.isExcluded = { !sent.contains($0) }
        options.keepsAllReplaced = true
        try TreeUnpacker.merge(inputs, from: source, into: folder, options: options)
        return sent
    }
}
