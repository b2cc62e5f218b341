import APIClient
import Console
import ControlAPI
import FileTrees
import Model

/// Reads the trees of result parts from a node, on a thread that may block; calls must not overlap.
final class PartReader: @unchecked Sendable {
    var api: BlobAPI
    let interruption = Interruption()
    /// The manifests of the latest batch of parts.
    private(set) var prefetch: TreePrefetch?
    private var batch: Set<TreeView> = []
    /// The output marks last read, cached since an array's chunks mostly have the same ones.
    private var latest: (tree: TreeView?, marks: OutputMarks) = (nil, OutputMarks())

    init(_ api: BlobAPI) { self.api = api }

    /// Hands a part's manifest to `body`; `nil` for a part without files.
    func read<Value: Sendable>(
        _ part: ResultPart,
        _ body: @escaping @Sendable (TreeManifest, BlobDownloader) throws -> Value
    ) async throws -> Value? {
        guard let files = part.files else { return nil }
        return try await blocking { [self] in
            if !batch.contains(files) { try fetchManifests(of: [part]) }
            let (manifest, source) = try open(files)
            return try body(manifest, source)
        }
    }

    /// Runs `body` on a thread that may block.
    ///
    /// - Throws: `ClientFailure` with the signal's exit code after an interruption.
    func blocking<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws
        -> Value
    {
        do {
            return try await onThread(body)
        } catch {
            guard let signal = interruption.signal else { throw error }
            throw ClientFailure("the download was interrupted", code: 128 + signal)
        }
    }

    /// Makes a request from a thread that may block.
    func wait<Value: Sendable>(for work: @escaping @Sendable () async throws -> Value) throws
        -> Value
    {
        try BlobFeed(api) { [interruption] in interruption.signal != nil }.wait(for: work)
    }

    /// Fetches the manifests of several parts together; blocks the thread.
    func fetchManifests(of parts: some Collection<ResultPart>) throws {
        let trees = parts.flatMap { [$0.files, $0.marks] }.compactMap { $0 }
        let earlier = prefetch.take()
        batch = Set(trees)
        prefetch = try TreePrefetch(trees.map { try $0.tree().digest }, after: earlier, api) {
            [interruption] in
            interruption.signal != nil
        }
    }

    /// A tree's manifest, and the source of its blobs; blocks the thread.
    func open(_ tree: TreeView) throws -> (TreeManifest, BlobDownloader) {
        let digest = try tree.tree().digest
        let source = BlobDownloader(api, tree: digest, prefetch: prefetch) { [interruption] in
            interruption.signal != nil
        }
        return (try TreeManifest(root: digest, from: source), source)
    }

    /// Reads which inputs the part's task, rank or chunk deleted or left unchanged (blocking).
    func marks(of part: ResultPart) throws -> OutputMarks {
        guard let tree = try part.marks?.tree().digest else { return OutputMarks() }
        if latest.tree != part.marks {
            let source = BlobDownloader(api, tree: tree, prefetch: prefetch)
            latest = (part.marks, try OutputMarks(tree, from: source))
        }
        return latest.marks
    }

    /// The parts without those members of a sequence whose files a later one has too (blocking).
    func joiningSequence(in parts: [ResultPart]) throws -> [ResultPart] {
        let members = try parts.indices.filter { try marks(of: parts[$0]).isOfSequence }
        guard let last = members.last else { return parts }
        var all = parts
        let earlier = Set(members.dropLast())
        all[last].continued = members.dropLast().map { parts[$0] }
        return all.indices.filter { !earlier.contains($0) }.map { all[$0] }
    }

    /// The paths in a failed chunk's results that a retry has rewritten; blocks the calling thread.
    func replacedFiles(of part: ResultPart, _ manifest: TreeManifest) throws -> Set<TreePath> {
        try manifest.files(replacedBy: part.replacedBy) { BlobDownloader(api, tree: $0) }
    }
}
