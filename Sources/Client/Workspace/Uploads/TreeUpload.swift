import APIClient
import Console
import FileTrees
import Model
import Synchronization

/// Packs local files, and stores them on a node as a tree.
struct TreeUpload: Sendable {
    let api: BlobAPI
    let sources: [PackSource]
    let cache: UploadCache?
    /// The progress bar's label.
    var label = "uploading"
    /// A fixed mtime for all folders.
    var folderNanoseconds: Int64?
    /// The local paths that lead to `/work` in the task.
    var rootPaths: [String] = []

    /// The delay before a second walk measures the total, so that quick uploads skip it.
    private static let measureDelay: Duration = .milliseconds(LiveLine.isAvailable ? 300 : 3_000)

    /// Above this much new data, a notice lists the project's largest folders.
    private static let quietSizeBytesMax: UInt64 = 2 << 30

    /// Uploads; a tree without entries is not stored.
    func store() async throws -> PackResult {
        do {
            return try await attempt()
        } catch let error as ServerError where error.status == 409 {
            // Retry: the node has removed blobs that it had reported as present.
            return try await attempt()
        }
    }

    /// Uploads the entries of an array.
    static func send(_ entries: EntryList, ack: String?, to api: BlobAPI) async throws -> FileTree {
        let uploader = BlobUploader(api)
        defer { uploader.fail(CancellationError()) }
        let tree = try await onThread {
            let tree = try entries.pack(into: uploader)
            try uploader.finish()
            return tree
        }
        try await api.store(tree)
        try await copy(tree, ack: ack, api)
        return tree
    }

    /// Waits until as many nodes as `ack` requires store the tree.
    static func copy(_ tree: FileTree, ack: String?, _ api: BlobAPI) async throws {
        // No total: the other nodes' missing bytes are unknown.
        let bar = ProgressBar("copying to other nodes")
        defer { bar.finish() }
        try await api.copy(tree.digest, ack: ack) { bar.update(doneBytes: $0) }
    }

    private func attempt() async throws -> PackResult {
        let bar = ProgressBar(label)
        defer { bar.finish() }
        let cached = cache?.blobs() ?? []
        let present = Set(cached).subtracting(try await api.missing(of: cached))
        let uploader = BlobUploader(api)
        let measuring = Task { await measure(for: bar, uploader) }
        defer {
            measuring.cancel()
            uploader.fail(CancellationError())
        }
        let result = try await withTaskCancellationHandler {
            try await onThread {
                var options = PackOptions()
                options.cache = cache
                options.presentBlobs = present
                options.rootPaths = rootPaths
                options.auditsLinks = true
                options.folderNanoseconds = folderNanoseconds
                options.progress = { bar.update(doneBytes: $0.sizeBytes) }
                let result = try TreePacker.pack(sources, into: uploader, options: options)
                try uploader.finish()
                return result
            }
        } onCancel: {
            uploader.fail(CancellationError())
        }
        if result.tree.entryCount > 0 { try await api.store(result.tree) }
        return result
    }

    /// Computes the progress bar's total, and aborts an upload that would exceed the limits.
    private func measure(for bar: ProgressBar, _ uploader: BlobUploader) async {
        let isProject = sources.first?.ignoreContext?.isProject == true
        let delay = isProject ? min(Self.measureDelay, .seconds(1)) : Self.measureDelay
        guard (try? await Task.sleep(for: delay)) != nil else { return }
        let isCanceled = Atomic(false)
        do {
            let sizes = try await withTaskCancellationHandler {
                try await onThread {
                    var options = PackOptions()
                    options.isCanceled = { isCanceled.load(ordering: .relaxed) }
                    options.cache = isProject ? cache : nil
                    return try UploadSizes(of: sources, options: options)
                }
            } onCancel: {
                isCanceled.store(true, ordering: .relaxed)
            }
            bar.update(totalBytes: sizes.total.sizeBytes)
            let newBytes = sizes.parts.reduce(0) { $0 + $1.sizeBytes }
            guard isProject, newBytes > Self.quietSizeBytesMax else { return }
            let largest = UploadReport.list(
                sizes.parts.filter { $0.sizeBytes >= sizes.parts[0].sizeBytes / 20 })
            Output.notice(
                "sending \(UsageText.bytes(newBytes)) of new data, mostly \(largest); add what "
                    + "tasks do not need to .magpieignore")
        } catch let error as FileTreeError where [.limit, .clash].contains(error.code) {
            uploader.fail(error)
        } catch {
            // Ignore read errors; the packer reports them.
        }
    }
}
