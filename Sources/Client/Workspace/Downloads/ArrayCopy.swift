import APIClient
import Console
import ControlAPI
import FileTrees
import Model
import Synchronization

/// `client cp` from a whole array: the files of all chunks that have ended.
///
/// A retry also gives those of the members that were complete before it.
struct ArrayCopy: Sendable {
    let api: BlobAPI
    let array: TaskView
    /// What to take of each chunk; empty for all.
    let path: String

    private var request: FileSelection.Request { .init(path) }

    /// Merges the files into a folder.
    func copy(into destination: String, force: Bool, _ comparison: LocalComparison?) async throws {
        let download = ArrayDownload(request, of: array.id, into: destination, api, force: force)
        (download.comparison, download.patterns) = (comparison, array.spec?.files?.download)
        download.interruption.begin()
        let bar = LiveLine()
        let done = ChunkCounter()
        let retry = try await retryChunks()
        download.replacements = try retry?.replacements() ?? [:]
        let total = retry?.chunks.count ?? array.array?.chunks ?? 0
        bar.start { done.text(of: total, columns: $0) }
        defer { bar.finish() }
        var notices = FileNotices()
        try await download.finishing {
            try await forEachBatch(of: retry) { chunks in
                notices.show(chunks)
                func isUnstored(_ chunk: ChunkView) -> Bool {
                    chunk.outputs?.kept?.isThere ?? (chunk.outputs?.error != nil)
                }
                try await download.merge(chunks.filter { !isUnstored($0) }) { done.add(1) }
                for chunk in chunks where isUnstored(chunk) {
                    try await download.merge(unstored: chunk, path: path)
                    done.add(1)
                }
            }
        }
        if let text = array.unreportedText { throw ClientFailure(text) }
        guard download.failureCount == 0, retry?.isIncomplete != true else { throw ClientExit(1) }
        guard download.chunkCount > 0 || download.hasDeletions else {
            throw TaskTree.absence(of: path, in: array)
        }
        guard !array.isTerminal else { return }
        Output.notice("the array has not ended; copied the files of the chunks that have")
    }

    /// The tree of the only chunk that has made a file at the path, or else of one that has kept it.
    func onlyTree() async throws -> BlobDigest {
        var found: BlobDigest?
        var kept: [TreePath: BlobDigest] = [:]
        let retry = try await retryChunks()
        if retry?.isIncomplete == true { throw ClientExit(1) }
        let replacements = try retry?.replacements() ?? [:]
        try await forEachBatch(of: retry) { chunks in
            for outputs in chunks.compactMap(\.outputs) {
                guard let tree = try outputs.files?.tree().digest,
                    let (file, isMade) = try await file(
                        in: tree, of: outputs, replacedBy: replacements[tree] ?? [])
                else { continue }
                kept[file] = tree
                guard kept.count == 1, !isMade || found == nil else {
                    throw ClientFailure(
                        "cp: '-' takes one file, but several chunks have one; name a member, as in "
                            + "ID_17:PATH, or copy them to a folder")
                }
                if isMade { found = tree }
            }
        }
        guard let found = found ?? kept.values.first else {
            throw TaskTree.absence(of: path, in: array)
        }
        return found
    }

    /// The last selected file of a chunk, unless a retry has replaced its only one.
    private func file(in tree: BlobDigest, of outputs: OutputsView, replacedBy later: [BlobDigest])
        async throws -> (path: TreePath, isMade: Bool)?
    {
        try await TreeDownload(api: api, tree: tree, task: array).read { manifest, source in
            let selection = try FileSelection(request, in: manifest, from: source)
            guard let file = selection.lastFile?.path else { return nil }
            guard selection.fileCount == 1 else { return (file, true) }
            let replaced = try manifest.files(replacedBy: later) { BlobDownloader(api, tree: $0) }
            guard !replaced.contains(file) else { return nil }
            return (file, try LocalComparison.marks(of: outputs, api).isMade(file))
        }
    }

    /// All chunks of a retry and of the arrays before it; `nil` for any other array.
    private func retryChunks() async throws -> RetryChunks? {
        guard array.array?.retryOf != nil else { return nil }
        var retry = try await RetryChunks(before: array, api.connection)
        var own: [ChunkView] = []
        try await forEachBatch(of: nil) { own += $0 }
        retry.add(own.sorted { $0.number < $1.number })
        return retry
    }

    private func forEachBatch(
        of retry: RetryChunks?, _ handle: ([ChunkView]) async throws -> Void
    ) async throws {
        if let chunks = retry?.chunks { return try await handle(chunks) }
        if array.spec?.files == nil, let problem = TaskTree.problem(of: array) {
            throw ClientFailure("task \(array.id) \(problem)")
        }
        var feed = ChunkFeed(of: array.id, api.connection)
        // The node may know that the array has ended before it knows every chunk's result.
        guard array.isTerminal, array.unconfirmed else {
            return try await feed.readEnded(handle: handle)
        }
        _ = try await feed.follow(handle: handle)
    }
}

/// Counts the chunks that were copied, for a progress bar.
private final class ChunkCounter: Sendable {
    private let count = Atomic(0)

    func add(_ more: Int) { count.add(more, ordering: .relaxed) }

    func text(of total: Int, columns: Int) -> String {
        let done = count.load(ordering: .relaxed)
        return ProgressLine.text(
            label: "downloading", fraction: Double(done) / Double(max(total, 1)),
            figures: "\(done) of \(total) chunks", figuresColumns: 26, columns: columns)
    }
}
