import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// The state shared by the periodic downloads of `--follow` and the final download of the results.
///
/// Only code that holds `local.writing` may call its methods.
final class FollowedFiles: @unchecked Sendable {
    let local: LocalMerge
    /// Whether the destination is the new name of the copy, rather than a folder to copy into.
    ///
    /// This is decided before the first download.
    let isRenaming: Bool
    /// Tells a `--follow` download in progress to stop.
    let isHalted = Atomic(false)

    private let interim: InterimFiles
    /// The ranks or chunks whose final results have arrived, which no late snapshot may overwrite.
    private var settled: Set<Int> = []

    init(of task: String, into destination: Download.Destination) {
        local = LocalMerge(of: task, records: destination.records())
        interim = InterimFiles(local.origins)
        isRenaming = destination.namesCopy
    }

    /// Whether any file from a snapshot has not yet been reconciled with the final results.
    var hasLeftovers: Bool { !interim.openWriters.isEmpty }

    /// Lists the files newly deferred to the final download; each is listed only once.
    func takeWithheld() -> String? { interim.takeWithheld() }

    /// Removes the local copies of files that a running rank or chunk has deleted.
    ///
    /// It does nothing and returns `false` if the part's final results have already arrived.
    func begin(_ part: ResultPart, _ reader: PartReader) throws -> Bool {
        guard !settled.contains(part.writerKey) else { return false }
        try withdraw(missingFrom: part, reader)
        return true
    }

    /// Writes the changes in a snapshot of a running task, rank or chunk.
    func merge(
        _ part: ResultPart, _ manifest: TreeManifest, _ source: BlobDownloader, into path: String,
        options: MergeOptions
    ) throws {
        var options = options
        // Record the whole task as the author of these files, so that the results of any rank or
        // chunk can replace them.
        options.author = options.group ?? options.author
        options.note = { [note = options.note] in
            switch $0 {
            // Leave these notes for the final download to report.
            case .untouched, .dangling, .unfollowed: break
            default: note($0)
            }
        }
        try interim.merge(
            manifest, from: source, into: path, of: part.writerKey,
            attempt: part.attempt?.description,
            options: options)
    }

    /// Marks a part as final, and removes previously downloaded files that are not in the part's
    /// final results.
    ///
    /// It removes nothing if the final results are incomplete.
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
