import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// What the rounds of `--follow` share with the download of the results.
///
/// Only code that holds `local.writing` may call its methods.
final class FollowedFiles: @unchecked Sendable {
    let local: LocalMerge
    /// Whether the destination was the copy's name before the first round made it.
    let isRenaming: Bool
    /// Tells a round in progress to stop.
    let isHalted = Atomic(false)

    private let interim: InterimFiles
    /// The writers whose results have arrived; a round that was under way must not undo those.
    private var settled: Set<Int> = []

    init(of task: String, into destination: Download.Destination) {
        local = LocalMerge(of: task, records: destination.records())
        interim = InterimFiles(local.origins)
        isRenaming = destination.namesCopy
    }

    /// Whether any file from a round has not been settled by its writer's results.
    var hasLeftovers: Bool { !interim.openWriters.isEmpty }

    /// Names the files that a round has newly left for the end.
    func takeWithheld() -> String? { interim.takeWithheld() }

    /// Removes what a running writer has removed; returns whether its files are still wanted.
    func begin(_ part: ResultPart, _ reader: PartReader) throws -> Bool {
        guard !settled.contains(part.writerKey) else { return false }
        try withdraw(missingFrom: part, reader)
        return true
    }

    /// Writes a running writer's changes.
    func merge(
        _ part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader, into path: String,
        options: MergeOptions
    ) throws {
        var options = options
        // Under the run's own name, the results of any rank or member replace these files.
        options.author = options.group ?? options.author
        options.note = { [note = options.note] in
            switch $0 {
            // The download of the results reports these.
            case .untouched, .dangling, .unfollowed: break
            default: note($0)
            }
        }
        try interim.merge(
            manifest, from: source, into: path, of: part.writerKey,
            attempt: part.attempt?.description,
            options: options)
    }

    /// Takes back what an ended writer's results lack, unless those are only some of what it wrote.
    func settle(_ part: ResultPart, _ reader: PartReader) throws {
        settled.insert(part.writerKey)
        guard part.files != nil || part.hasExited, part.loss == nil, part.unstored == nil,
            part.notice == nil
        else { return }
        try withdraw(missingFrom: part, reader)
        interim.release(part.writerKey)
    }

    private func withdraw(missingFrom part: ResultPart, _ reader: PartReader) throws {
        let listing = try part.files.map(reader.open).map {
            try FileListing($0.tree.digest, from: $1)
        }
        try interim.withdraw(
            of: part.writerKey, missingFrom: listing ?? FileListing(),
            attempt: part.attempt?.description
        ) { local.add($0, canRepeat: false) }
    }
}
