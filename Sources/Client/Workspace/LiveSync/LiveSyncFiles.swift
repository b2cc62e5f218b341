import Console
import ControlAPI
import FileTrees
import Model

/// The rules of live sync, which the task's final download continues; the two never run concurrently.
///
/// A file that is edited on both sides gets one conflict copy, and what the task removes is backed up.
final class LiveSyncFiles: Rounds, @unchecked Sendable {
    let local: LocalMerge

    private let task: String
    private let patterns: [String]
    private let namedFolders: [TreePath]
    /// The author of the synced files; attempts that continue each other's files share one.
    private var author: String
    /// The newest checkpoint downloaded so far.
    private var merged: CheckpointView?
    /// The fencing token of the latest attempt that is known to have started.
    private var attempt: String?
    private var isFailing = false
    private var toldAttempts: Set<Int?> = []
    /// The conflicts already reported, at most one per file.
    private var conflicts: Set<MergeConflict> = []

    /// Creates the state of live sync; `patterns` come from `--download`.
    init(of task: TaskView, into destination: Download.Destination, patterns: [String]) {
        (self.task, author, self.patterns) = (task.id, task.id, patterns)
        namedFolders = (task.spec?.checkpointFolders ?? []).compactMap { try? TreePath($0) }.filter
        { !$0.isRoot }
        local = LocalMerge(of: task, into: destination)
    }

    /// Whether no file has been synced yet.
    var isEmpty: Bool { local.journal.openWriters.isEmpty }

    func lacks(_ checkpoint: CheckpointView) -> Bool { checkpoint.files != merged?.files }

    /// Notes that a download has failed; returns whether the previous one succeeded.
    func noteFailure() -> Bool {
        defer { isFailing = true }
        return !isFailing
    }

    /// Starts over if an attempt resumed from a checkpoint older than the synced files.
    ///
    /// The attempt lacks the newer changes, so the synced files are then protected like user edits.
    func heedAttempts(of view: TaskView) {
        guard let latest = view.attempts.last(where: { $0.began != nil }), latest.token != attempt
        else { return }
        attempt = latest.token
        guard latest.began?.caveat != nil, let time = merged.flatMap({ WallTime(api: $0.time) }),
            latest.began?.checkpoint.flatMap({ WallTime(api: $0) }).map({ $0 < time }) ?? true
        else { return }
        author = "\(task) \(latest.token)"
        try? local.changing { local.journal.release(0) }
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

    func begin(_ part: ResultPart, _ reader: PartReader) -> Bool { true }

    func adjust(
        _ options: inout MergeOptions, for part: ResultPart, of view: TaskView, into path: String,
        _ listing: () throws -> FileListing
    ) throws -> UInt64? {
        guard options.scope.subpath.isRoot else { return nil }
        (options.provenance.lineage.author, options.provenance.lineage.attempt) = (author, 1)
        options.observer.note = { [note = options.observer.note] in
            // Every merge skips the same folders, so report them only in the last merge.
            if case .untouched = $0, !view.isTerminal { return }
            note($0)
        }
        // Each save of a file repeats its conflict.
        options.observer.conflict = { [self, report = options.observer.conflict] in
            if conflicts.insert($0).inserted { report($0) }
        }
        // Don't filter final outputs: the node has applied the patterns, and added symlink targets.
        let globs =
            view.outputs?.files == part.files || patterns.isEmpty
            ? nil : try DownloadGlobs(patterns)
        let isBackdated = options.policy.editNanoseconds != nil
        return MergeRound.begin(
            &options, try listing(), into: path,
            isWanted: { globs?.matches($0.path, isFolder: $0.kind == .folder) != false },
            isDue: { view.isTerminal && (isBackdated || !$0.exists(in: path)) })
    }

    func end(_ part: ResultPart) { if !part.isRound { local.journal.release(0) } }

    func takeNotice(of task: TaskView, isLast: Bool) -> String? { nil }

    /// Takes back the sync of each file that the task has since deleted; blocks the calling thread.
    func withdraw(
        missingFrom manifest: TreeManifest, _ source: BlobDownloader, _ reader: PartReader
    ) throws {
        let listing = try FileListing(manifest.tree.digest, from: source)
        let options = local.options(for: ResultPart(writer: .task))
        try local.changing(until: reader.interruption) {
            // Delete old files in checkpoint folders outright: backups would fill the disk.
            try MergeRound.withdraw(missingFrom: listing, options, comparesModes: false) { path in
                !namedFolders.contains { $0.contains(path) }
            }
        }
    }
}
