import Console
import ControlAPI
import FileTrees
import Model

/// The state that the rounds of live sync and the task's last download share.
///
/// These downloads never overlap.
final class LiveSyncFiles: @unchecked Sendable {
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
    /// The conflicts that were reported; at most one for each file that was saved beside a local one.
    private var conflicts: Set<MergeConflict> = []

    /// `folder` was sent as `inputs`; `patterns` are from `--download`, `namedFolders` from `--checkpoint`.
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

    /// Notes that a download has failed; returns whether the previous one succeeded.
    func noteFailure() -> Bool {
        defer { isFailing = true }
        return !isFailing
    }

    /// Treats the synced files as the user's own once an attempt resumes from an older checkpoint,
    /// since that attempt lacks their changes.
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

    /// Records a merged checkpoint, and names the files that its attempt left unfinished; blocks.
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

    /// Says what an attempt has left unfinished, unless that was said.
    func tell(_ finding: StoppedAttempts.Finding) {
        if toldAttempts.insert(finding.attempt).inserted { Output.error(finding.line(of: task)) }
    }

    /// Excludes the files that are already synced from a merge; returns the size of the rest.
    func narrow(
        _ options: inout MergeOptions, to manifest: TreeManifest, _ source: BlobDownloader,
        of view: TaskView
    ) throws -> UInt64 {
        // The node has applied the patterns to the outputs, and added the targets of links.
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
            // Every merge finds the same untouched folders, so only the last reports them.
            if case .untouched = $0, !view.isTerminal { return }
            note($0)
        }
        options.isExcluded = { !changes.paths.contains($0) }
        return changes.sizeBytes
    }

    /// Whether a conflict is not yet reported; it recurs with every save.
    func isNews(_ conflict: MergeConflict) -> Bool { conflicts.insert(conflict).inserted }

    /// Undoes the sync of files that the task has removed: restores the sent version, or removes them; blocks.
    func withdraw(
        missingFrom manifest: TreeManifest, _ source: BlobDownloader, _ reader: PartReader
    ) throws {
        let gone = try history.changes(in: manifest, from: source) { _ in false }.gone
        guard !gone.isEmpty else { return }
        let selection = try FileSelection(.all(patterns: patterns), in: manifest, from: source)
        let options = local.options(for: selection, into: folder, hasEnded: false)
        // Old files in checkpoint folders are deleted, not kept: they would fill the disk.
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

    /// Restores the sent version of each path that has one; returns those paths and their folders.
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
