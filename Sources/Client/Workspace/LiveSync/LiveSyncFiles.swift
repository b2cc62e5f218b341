import Console
import ControlAPI
import FileTrees
import Model

/// The rules of live sync, which the task's final download continues; the two never run concurrently.
///
/// A file that is edited on both sides gets one conflict copy, and what the task removes is backed up.
final class LiveSyncFiles: Rounds, @unchecked Sendable {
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
    init(of task: TaskView, patterns: [String]) {
        (self.task, author, self.patterns) = (task.id, task.id, patterns)
        namedFolders = (task.spec?.checkpointFolders ?? []).compactMap { try? TreePath($0) }.filter
        { !$0.isRoot }
    }

    func lacks(_ checkpoint: CheckpointView) -> Bool { checkpoint.files != merged?.files }

    /// Notes that a download has failed; returns whether the previous one succeeded.
    func noteFailure() -> Bool {
        defer { isFailing = true }
        return !isFailing
    }

    /// Starts over if an attempt resumed from a checkpoint older than the synced files.
    ///
    /// The attempt lacks the newer changes, so the synced files are then protected like user edits.
    func heedAttempts(of view: TaskView, in session: DownloadSession) {
        guard let latest = view.attempts.last(where: { $0.began != nil }), latest.token != attempt
        else { return }
        attempt = latest.token
        guard latest.began?.caveat != nil, let time = merged.flatMap({ WallTime(api: $0.time) }),
            latest.began?.checkpoint.flatMap({ WallTime(api: $0) }).map({ $0 < time }) ?? true
        else { return }
        author = "\(task) \(latest.token)"
        try? session.changing { session.journal.release(0) }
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

    func rule(for merge: PartMerge) throws -> RoundRule? {
        guard merge.selection.subpath.isRoot else { return nil }
        let (view, path) = (merge.task, merge.place.path)
        // Don't filter final outputs: the node has applied the patterns, and added symlink targets.
        let globs =
            view.outputs?.files == merge.part.files || patterns.isEmpty
            ? nil : try DownloadGlobs(patterns)
        var rule = RoundRule(
            isWanted: { globs?.matches($0.path, isFolder: $0.kind == .folder) != false },
            // Every merge skips the same files, so report them only in the last merge.
            tells: {
                switch $0 {
                case .untouched, .withheld: view.isTerminal
                default: true
                }
            })
        rule.isDue = { view.isTerminal && ($1 || !$0.exists(in: path)) }
        // Each save of a file repeats its conflict.
        rule.isNews = { [self] in conflicts.insert($0).inserted }
        (rule.author, rule.joinsAttempts) = (author, true)
        return rule
    }

    func settles(_ part: ResultPart) -> Bool { !part.isRound }

    /// Takes back the sync of each file that the task has since deleted; blocks the calling thread.
    func withdraw(
        missingFrom manifest: TreeManifest, _ source: BlobDownloader, _ reader: PartReader,
        in session: DownloadSession
    ) throws {
        let listing = try FileListing(manifest.tree.digest, from: source)
        let options = session.withdrawal(for: ResultPart(writer: .task))
        try session.changing(until: reader.interruption) {
            // Delete old files in checkpoint folders outright: backups would fill the disk.
            try MergeRound.withdraw(missingFrom: listing, options, comparesModes: false) { path in
                !namedFolders.contains { $0.contains(path) }
            }
        }
    }
}
