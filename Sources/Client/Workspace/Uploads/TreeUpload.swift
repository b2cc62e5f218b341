import APIClient
import Console
import ControlAPI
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
    /// The local paths that correspond to `/work` in the task.
    var rootPaths: [String] = []

    /// The delay before scanning the files for the progress bar's total; quick uploads skip that.
    private static let measureDelay: Duration = .milliseconds(LiveLine.isAvailable ? 300 : 3_000)

    /// How much an incremental upload must read before the progress bar's total is measured.
    ///
    /// Each file counts as at least 4 KiB. Measuring takes a second scan of the files, which would
    /// double the cost of uploading a small edit.
    private static let measuredSizeBytesMin: UInt64 = 8 << 20

    /// Above this much new data, a notice lists the project's largest folders.
    private static let quietSizeBytesMax: UInt64 = 2 << 30

    /// Uploads the tree, unless it is empty.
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
        // The bar has no total, since it is unknown how many bytes the other nodes lack.
        let bar = ProgressBar("copying to other nodes")
        defer { bar.finish() }
        try await api.copy(tree.digest, ack: ack) { bar.update(doneBytes: $0) }
    }

    /// The blobs of a cache that are worth reusing, and that the node has.
    static func presentBlobs(in cache: UploadCache?, _ api: BlobAPI) async throws -> BlobSet {
        var present = BlobSet()
        guard let cached = cache.map(ReusableBlobs.init) else { return present }
        while let blobs = cached.next(atLeast: BlobList.countMax).nonEmpty {
            let missing = try await api.missing(of: blobs)
            for blob in blobs where !missing.contains(blob) { present.insert(blob) }
        }
        return present
    }

    /// Packs files into an uploader, and returns once the node has all blobs.
    static func pack(
        _ sources: [PackSource], into uploader: BlobUploader, _ bar: ProgressBar,
        configure: @escaping @Sendable (inout PackOptions) -> Void
    ) async throws -> PackResult {
        defer { uploader.fail(CancellationError()) }
        return try await withTaskCancellationHandler {
            try await onThread {
                var options = PackOptions()
                options.auditsLinks = true
                options.progress = { bar.update(doneBytes: $0.sizeBytes) }
                configure(&options)
                let result = try TreePacker.pack(sources, into: uploader, options: options)
                try uploader.finish()
                return result
            }
        } onCancel: {
            uploader.fail(CancellationError())
        }
    }

    private func attempt() async throws -> PackResult {
        let bar = ProgressBar(label)
        defer { bar.finish() }
        let present = try await Self.presentBlobs(in: cache, api)
        let uploader = BlobUploader(api)
        let (reads, didRead) = AsyncStream.makeStream(of: UInt64.self)
        let measuring = Task {
            var readBytes: UInt64 = 0
            if !present.isEmpty {
                for await sizeBytes in reads {
                    readBytes += max(sizeBytes, 4_096)
                    if readBytes >= Self.measuredSizeBytesMin { break }
                }
            }
            didRead.finish()
            await measure(for: bar, uploader)
        }
        defer { measuring.cancel() }
        let result = try await Self.pack(sources, into: uploader, bar) { options in
            (options.cache, options.presentBlobs) = (cache, present)
            options.willRead = { didRead.yield($0) }
            (options.rootPaths, options.folderNanoseconds) = (rootPaths, folderNanoseconds)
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
                    + "tasks do not need to .magpieignore, or store data once with 'client data put'"
            )
        } catch let error as FileTreeError where [.limit, .clash].contains(error.code) {
            uploader.fail(error)
        } catch {
            // Ignore read errors; the packer reports them.
        }
    }
}
