import Console
import ControlAPI
import FileTrees
import Model

/// State shared by live sync and the task's final download; the two never run concurrently.
final class LiveSyncFiles: @unchecked Sendable {
    private(set) var local: LocalMerge
    private var history = MergeHistory()

    private let task: String
    private let folder: String
    private let inputs: TreeView?
    private let patterns: [String]
    private let namedFolders: [TreePath]
    private let records: UploadCacheFolder?
    /// The newest checkpoint downloaded so far.
    private var merged: CheckpointView?
    /// The fencing token of the latest attempt that is known to have started.
    private var attempt: String?
    private var isFailing = false
    private var toldAttempts: Set<Int?> = []
    /// The conflicts already reported, at most one per file.
    private var conflicts: Set<MergeConflict> = []

    /// Creates the state of live sync; `inputs` is the tree that was uploaded from `folder`.
    ///
    /// `patterns` come from `--download`, and `namedFolders` from `--checkpoint`.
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

    /// Whether no file has been synced yet.
    var isEmpty: Bool { history.isEmpty }

    func lacks(_ checkpoint: CheckpointView) -> Bool { checkpoint.files != merged?.files }

    /// Notes that a download has failed; returns whether the previous one succeeded.
    func noteFailure() -> Bool {
        defer { isFailing = true }
        return !isFailing
    }

    /// Resets the sync history if an attempt resumed from a checkpoint older than the synced files.
    ///
    /// The attempt lacks the newer changes, so the synced files are then protected like user edits.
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

    /// Records a checkpoint as merged, and warns of files that its attempt left unfinished (blocking).
    func noteMerged(
        _ checkpoint: CheckpointView, of view: TaskView, _ manifest: TreeManifest,
        _ source: BlobDownloader
    ) throws {
        (merged, isFailing) = (checkpoint, false)
        guard let attempt = view.attempts.last(where: { $0.token == checkpoint.token }),
            let names = try CheckpointMarks.unfinished(in: manifest, from: source).text
        else { return }
        let text = LiveSyncText.unfinished(names, attempt: attempt.attempt)
        tell(StoppedAttempts.Finding(text: text, attempt: attempt.attempt))
    }

    /// Prints a notice of an attempt's unfinished files, only once.
    func tell(_ finding: StoppedAttempts.Finding) {
        if toldAttempts.insert(finding.attempt).inserted { Output.error(finding.line(of: task)) }
    }

    /// Excludes the files that are already synced from a merge; returns the size of the rest.
    func narrow(
        _ options: inout MergeOptions, to manifest: TreeManifest, _ source: BlobDownloader,
        of view: TaskView
    ) throws -> UInt64 {
        // Don't filter final outputs: the node has applied the patterns, and added symlink targets.
        let isOutputs = try view.outputs?.files?.tree().digest == manifest.tree.digest
        let globs = isOutputs || patterns.isEmpty ? nil : try DownloadGlobs(patterns)
        let (isExcluded, isBackdated) = (options.isExcluded, options.editNanoseconds != nil)
        let changes = try history.changes(in: manifest, from: source) { entry in
            !isExcluded(entry.path)
                && globs?.matches(entry.path, isFolder: entry.kind == .folder) != false
        } isDue: { path in
            view.isTerminal && (isBackdated || !MergeHistory.exists(path, in: folder))
        }
        options.history = history
        options.note = { [note = options.note] in
            // Every merge skips the same folders, so report them only in the last merge.
            if case .untouched = $0, !view.isTerminal { return }
            note($0)
        }
        options.isExcluded = { !changes.paths.contains($0) }
        return changes.sizeBytes
    }

    /// Records a conflict and returns whether it is new, since each save of a file repeats its
    /// conflict.
    func isNews(_ conflict: MergeConflict) -> Bool { conflicts.insert(conflict).inserted }

    /// Undoes the sync of each file that the task has since deleted: restores the uploaded version,
    /// or else removes the local file.
    ///
    /// Blocks the calling thread.
    func withdraw(
        missingFrom manifest: TreeManifest, _ source: BlobDownloader, _ reader: PartReader
    ) throws {
        let gone = try history.changes(in: manifest, from: source) { _ in false }.gone
        guard !gone.isEmpty else { return }
        let selection = try FileSelection(.all(patterns: patterns), in: manifest, from: source)
        let options = local.options(for: selection, into: folder, hasEnded: false)
        // Delete old files in checkpoint folders outright: backups would fill the disk.
        func isNamed(_ path: TreePath) -> Bool { namedFolders.contains { $0.contains(path) } }
        let ours = gone.filter { !isNamed($0) && history.isUnchanged($0, in: folder, options) }
        let restored = try restoreSent(among: Set(ours), options, reader)
        for path in gone {
            if restored.contains(path) {
                history.forget(path)
            } else {
                try history.withdraw(path, from: folder, keeps: !isNamed(path), options)
            }
        }
    }

    /// Restores the uploaded versions of `paths`, if any; returns the restored files and their
    /// folders.
    private func restoreSent(
        among paths: Set<TreePath>, _ options: MergeOptions, _ reader: PartReader
    ) throws -> Set<TreePath> {
        guard !paths.isEmpty, let inputs else { return [] }
        let (manifest, source) = try reader.open(inputs)
        let sent = try MergeHistory().changes(in: manifest, from: source) {
            $0.kind != .folder && paths.contains($0.path)
        }.paths
        guard !sent.isEmpty else { return [] }
        var options = options
        options.isExcluded = { !sent.contains($0) }
        options.keepsAllReplaced = true
        try TreeUnpacker.merge(manifest.tree.digest, from: source, into: folder, options: options)
        return sent
    }
}
