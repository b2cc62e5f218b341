import Foundation
import Glibc
package import Model

/// One node's images: content-addressed blobs, image names, and unpacked root file systems.
///
/// An image's ID is its manifest's digest. Files are hashed and synced in `work/` or `incoming/`,
/// then renamed into place; the next start removes what a crash left. Names are local to the store.
///
/// ```
/// blobs/sha256/…   manifests, configurations and layers
/// images/…         one empty file per image; its mtime is the image's last use
/// names.json       image names
/// unpacked/…       root file systems, shared read-only below the overlays of tasks
/// incoming/…       blobs that peers are sending
/// work/…, trash/…  what is being made and removed
/// ```
///
/// The directory is closed to others: layers hold set-user-ID programs and devices.
///
/// Blocking work runs on the store's own threads, never on Swift's cooperative ones.
package final class ImageStore: @unchecked Sendable {
    /// The store's bounds.
    package let limits: ImageLimits
    /// Messages about damaged data that was removed at startup.
    package let notices: [String]
    /// The node's blob store, which holds the images' blobs.
    package let blobs: BlobStore

    let directory: String
    let tools: ImageTools
    let trash: Trash
    /// Guards the in-memory state; never held during I/O.
    let lock = NSLock()
    /// Held while changing published files, on the store's own threads; taken before `lock`.
    let files = NSLock()
    /// The images' metadata; guarded by `lock`, and changed only while holding `files`.
    var catalog: ImageCatalog
    /// The hold counts of images and blobs that must not be removed; guarded by `lock`.
    ///
    /// After adding a hold, lock `files` once before relying on it: a removal may be under way.
    var holds: [ImageDigest: Int] = [:]
    /// The callers that wait for each image being unpacked; guarded by `lock`.
    var unpacking: [ImageDigest: [CheckedContinuation<Result<String, ImageError>, Never>]] = [:]
    /// The blobs that peers are sending; guarded by `lock`.
    var receiving: Set<ImageDigest> = []
    /// The queue for imports.
    let intake = BlockingQueue(width: ImageStore.heavyMax)
    /// The queue for pulls, so that a slow registry does not delay imports.
    let pulls = BlockingQueue(width: ImageStore.heavyMax)
    /// The queue for unpacking, so that a slow registry does not delay tasks.
    let unpacks = BlockingQueue(width: ImageStore.heavyMax)
    /// The queue for operations that take milliseconds.
    let light = BlockingQueue(width: ImageStore.lightMax)

    /// The queue for slow background work, such as deleting large trees.
    package let sweep: BlockingQueue

    /// How many imports run at a time; pulls and unpackings each have the same limit.
    ///
    /// It is high so that a small image need not wait for large ones.
    package static let heavyMax = 16
    /// How many short operations run at a time.
    package static let lightMax = 16

    /// Opens the store in a directory, which is made if it is not there.
    ///
    /// Blocks. An earlier run's unfinished files are removed in the background, to start quickly.
    ///
    /// - Parameters:
    ///   - directory: `images` below the node's data directory; one process at a time.
    ///   - blobs: The blob store of that data directory; `nil` for one with the default budget.
    ///   - limits: The limits on accepted images.
    ///   - searchPath: Where tools are looked for; `nil` for the usual directories.
    /// - Throws: When the directory can't be used, or `names.json` is not what the store wrote.
    package convenience init(
        directory: String, blobs: BlobStore? = nil, limits: ImageLimits = ImageLimits(),
        searchPath: [String]? = nil
    ) throws(ImageError) {
        try self.init(
            directory: directory, blobs: blobs, limits: limits, searchPath: searchPath,
            clock: ImageStore.realTime)
    }

    init(
        directory: String, blobs: BlobStore? = nil, limits: ImageLimits, searchPath: [String]?,
        clock: @escaping @Sendable () -> Int64, sweep: BlockingQueue = BlockingQueue(width: 1)
    ) throws(ImageError) {
        self.directory = directory
        self.sweep = sweep
        trash = Trash(directory: "\(directory)/trash")
        self.limits = limits
        tools = ImageTools(searchPath: searchPath ?? Programs.searchPath)
        do {
            for folder in ["blobs/sha256", "images", "unpacked", "incoming", "work", "trash"] {
                try Files.makeDirectory("\(directory)/\(folder)")
            }
        } catch { throw ImageError(error) }
        let dataDirectory = Files.realPath("\(directory)/..")
        let blobs = blobs ?? BlobStore(dataDirectory: dataDirectory, imageDirectory: directory)
        self.blobs = blobs
        guard chmod(directory, 0o700) == 0 else { throw .system("close", directory) }
        for folder in ["incoming", "work"].map({ "\(directory)/\($0)" }) {
            for name in Files.names(in: folder) { try trash.clear("\(folder)/\(name)") }
        }
        var catalog = try ImageCatalog(
            directory: directory, blobs: blobs.images, trash: trash, limits: limits, clock: clock)
        notices = try catalog.tidy()
        self.catalog = catalog
        for image in catalog.images.keys.sorted() where !catalog.isFlushed(image) {
            flushLater(image)
        }
        if !trash.isEmpty { emptyTrashLater() }
    }

    /// Empties the trash in the background; blocks while the disk is full, as startup needs room.
    private func emptyTrashLater() {
        let isEmptied = DispatchSemaphore(value: 0)
        sweep.add { [trash] in
            trash.empty()
            isEmptied.signal()
        }
        while DiskSpace(of: directory)?.isFull == true,
            isEmptied.wait(timeout: .now() + .milliseconds(10)) == .timedOut
        {}
    }

    // MARK: Names

    // MARK: Queries

    /// One image's names, sizes and last use.
    package struct Summary: Hashable, Sendable {
        /// The digest of the manifest.
        package var digest: ImageDigest
        /// The image's names, sorted; often empty.
        package var names: [ImageName]
        /// The size of the image's local blobs; images may share some.
        package var sizeBytes: UInt64
        /// The unpacked size; `nil` if the image is not unpacked.
        package var unpackedSizeBytes: UInt64?
        /// Whether all blobs are here.
        package var isComplete: Bool
        /// When the image was last used, in seconds since 1970.
        package var lastUse: Int64
    }

    /// All images, by digest.
    package func list() async throws(ImageError) -> [Summary] {
        try await withCatalog { $0.summaries() }
    }

    /// Reads an image's configuration.
    ///
    /// - Throws: `.notFound` and `.incomplete` when it is not here, `.corrupt` when it was damaged
    ///   on disk and is removed now.
    package func configuration(_ image: ImageDigest) async throws(ImageError) -> ImageConfiguration
    {
        try await perform(on: light) { [self] () throws(ImageError) in
            try readConfiguration(of: readManifest(image))
        }
    }

    /// Keeps an image from being removed until a matching `letGo`.
    ///
    /// For an image that is about to be used but is not yet listed as in use. Not persisted.
    ///
    /// - Throws: `.notFound` when it is not here; nothing is held then.
    package func hold(_ image: ImageDigest) async throws(ImageError) {
        try await perform(on: light) { [self] () throws(ImageError) in
            addHold(image)
            let isKnown = try locked { (catalog) throws(ImageError) in
                catalog.images[image] != nil
            }
            guard isKnown else {
                letGo(image)
                throw ImageError(.notFound, "image \(image) is not on this node")
            }
        }
    }

    /// Releases one `hold`.
    package func letGo(_ image: ImageDigest) {
        lock.withLock {
            let count = (holds[image] ?? 1) - 1
            holds[image] = count > 0 ? count : nil
        }
    }

    func addHold(_ digest: ImageDigest) { lock.withLock { holds[digest, default: 0] += 1 } }

    // MARK: Helpers for the other files

    /// Runs blocking work on `queue`.
    func perform<Value: Sendable>(
        on queue: BlockingQueue, _ body: @escaping @Sendable () throws(ImageError) -> Value
    ) async throws(ImageError) -> Value {
        try await queue.run { Result { () throws(ImageError) in try body() } }.get()
    }

    /// Runs a short catalog operation under the `files` mutex, on a thread that may block.
    func withCatalog<Value: Sendable>(
        _ body: @escaping @Sendable (inout ImageCatalog) throws(ImageError) -> Value
    ) async throws(ImageError) -> Value {
        try await perform(on: light) { [self] () throws(ImageError) in try locked(body) }
    }

    /// Runs `body` under the `files` mutex, and publishes its catalog changes even if it throws.
    func locked<Value>(
        _ body: (inout ImageCatalog) throws(ImageError) -> Value
    ) throws(ImageError) -> Value {
        files.lock()
        defer { files.unlock() }
        var changed = lock.withLock { () -> ImageCatalog in
            var current = catalog
            current.held = Set(holds.keys)
            return current
        }
        defer { lock.withLock { catalog = changed } }
        return try body(&changed)
    }

    /// Runs `body` with a temporary directory, which is always removed afterwards.
    func withWork<Value>(
        _ body: (String) throws(ImageError) -> Value
    ) throws(ImageError) -> Value {
        guard let path = Files.makeUniqueDirectory("\(directory)/work/") else {
            throw .system("create", "\(directory)/work")
        }
        defer { Files.remove(path) }
        return try body(path)
    }

    func readManifest(_ image: ImageDigest) throws(ImageError) -> ImageManifest {
        let bytes = try blobs.images.verified(image, sizeBytesMax: limits.manifestSizeBytesMax)
        return try ImageManifest(bytes, limits: limits)
    }

    /// Reads an image's configuration; from `file` if it is not in the store yet.
    func readConfiguration(of manifest: ImageManifest, from file: String? = nil) throws(ImageError)
        -> ImageConfiguration
    {
        let digest = manifest.configuration.digest
        let bytes =
            if let file { Files.read(file) ?? [] } else {
                try blobs.images.verified(digest, sizeBytesMax: limits.configurationSizeBytesMax)
            }
        let configuration = try ImageConfiguration(bytes, limits: limits)
        guard configuration.layers.count == manifest.layers.count else {
            throw ImageError(
                .notAnImage,
                "the image's manifest and configuration list different numbers of layers")
        }
        return configuration
    }

    var deadline: ContinuousClock.Instant { .now + limits.operationTimeMax }

    static let realTime: @Sendable () -> Int64 = {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1_000_000_000 + Int64(now.tv_nsec)
    }
}
