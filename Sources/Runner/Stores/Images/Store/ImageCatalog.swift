import Foundation
import Glibc
import Model

/// The image store's metadata, and the small files that persist it.
struct ImageCatalog {
    /// One image's metadata.
    struct Record {
        var manifest: ImageManifest
        /// When the image was last used, in nanoseconds since 1970.
        var lastUse: Int64
        /// The `lastUse` value that was last written to disk.
        var lastUseOnDisk: Int64
    }

    /// How far `lastUseOnDisk` may lag behind `lastUse`, in nanoseconds.
    static let lastUseAgeMax: Int64 = 60_000_000_000

    private(set) var names: [ImageName: ImageDigest] = [:]
    private(set) var images: [ImageDigest: Record] = [:]
    /// The images and blobs in use, which must not be removed.
    var held: Set<ImageDigest> = []

    let directory: String
    let blobs: BlobDirectory
    /// The trash for removed images' unpacked files; the caller empties it outside the mutex.
    let trash: Trash
    private let limits: ImageLimits
    private let clock: @Sendable () -> Int64

    /// Loads the image names from disk.
    init(
        directory: String, blobs: BlobDirectory, trash: Trash, limits: ImageLimits,
        clock: @escaping @Sendable () -> Int64
    ) throws(ImageError) {
        self.directory = directory
        self.blobs = blobs
        self.trash = trash
        self.limits = limits
        self.clock = clock
        names = try readNames()
    }

    // MARK: Images

    /// Durably registers an image whose manifest blob is stored.
    mutating func register(
        _ image: ImageDigest, _ manifest: ImageManifest
    ) throws(ImageError) {
        guard images[image] != nil || images.count < limits.imagesMax else {
            throw ImageError(
                .tooLarge,
                "this node has reached its limit of \(limits.imagesMax) images; remove unused "
                    + "images")
        }
        try blobs.sync()
        let now = clock()
        if images[image] == nil {
            try Files.put([], at: mark(image))
            try Files.flush("\(directory)/images")
        }
        images[image] = Record(manifest: manifest, lastUse: now, lastUseOnDisk: 0)
        touch(image)
    }

    /// Updates an image's last-use time.
    mutating func touch(_ image: ImageDigest) {
        guard var record = images[image] else { return }
        record.lastUse = max(clock(), record.lastUse)
        if record.lastUse - record.lastUseOnDisk >= ImageCatalog.lastUseAgeMax {
            let time = timespec(
                tv_sec: Int(record.lastUse / 1_000_000_000),
                tv_nsec: Int(record.lastUse % 1_000_000_000))
            if utimensat(AT_FDCWD, mark(image), [time, time], 0) == 0 {
                record.lastUseOnDisk = record.lastUse
            }
        }
        images[image] = record
    }

    /// The blobs of an image that are missing or incomplete.
    func missing(of image: ImageDigest) throws(ImageError) -> [BlobDescriptor] {
        // A damaged manifest is removed, and must be fetched again first.
        guard let record = images[image], blobs.sizeBytes(of: image) != nil else {
            throw ImageError(.notFound, "image \(image) is not on this node")
        }
        return record.manifest.blobs.filter { !blobs.has($0) }
    }

    func summaries() -> [ImageStore.Summary] {
        var called: [ImageDigest: [ImageName]] = [:]
        for (name, digest) in names { called[digest, default: []].append(name) }
        return images.sorted { $0.key < $1.key }.map { digest, record in
            let parts = [digest] + record.manifest.blobs.map(\.digest)
            return ImageStore.Summary(
                digest: digest, names: (called[digest] ?? []).sorted(),
                sizeBytes: parts.compactMap { blobs.sizeBytes(of: $0) }.reduce(0, +),
                unpackedSizeBytes: unpackedSizeBytes(of: digest),
                isComplete: record.manifest.blobs.allSatisfy { blobs.has($0) },
                lastUse: record.lastUse / 1_000_000_000)
        }
    }

    // MARK: Names

    mutating func setName(_ name: ImageName, to image: ImageDigest) throws(ImageError) {
        guard images[image] != nil else {
            throw ImageError(.notFound, "image \(image) is not on this node")
        }
        guard names[name] != nil || names.count < limits.namesMax else {
            throw ImageError(
                .tooLarge,
                "this node has reached its limit of \(limits.namesMax) image names; remove unused "
                    + "names")
        }
        var changed = names
        changed[name] = image
        try write(changed)
    }

    /// Removes the matching names, in one write.
    mutating func removeNames(where isGone: (ImageName, ImageDigest) -> Bool) throws(ImageError) {
        let kept = names.filter { !isGone($0.key, $0.value) }
        if kept.count < names.count { try write(kept) }
    }

    private mutating func write(_ changed: [ImageName: ImageDigest]) throws(ImageError) {
        let entries = changed.sorted { $0.key < $1.key }.map {
            ["name": $0.key.storedText, "digest": "\($0.value)"]
        }
        let object: [String: Any] = ["version": 1, "names": entries]
        let options: JSONSerialization.WritingOptions = [.sortedKeys, .prettyPrinted]
        guard let data = try? JSONSerialization.data(withJSONObject: object, options: options)
        else { throw ImageError(.failed, "could not encode the image names") }
        let fresh = "\(directory)/work/names.json"
        defer { unlink(fresh) }
        try Files.put(Array(data), at: fresh)
        try Files.flush(fresh)
        guard rename(fresh, "\(directory)/names.json") == 0 else {
            throw .system("rename", fresh)
        }
        names = changed
        try Files.flush(directory)
    }

    private func readNames() throws(ImageError) -> [ImageName: ImageDigest] {
        let path = "\(directory)/names.json"
        guard Files.exists(path) else { return [:] }
        let damaged = ImageError(
            .corrupt, "\(path) is damaged; remove it to continue without the stored image names")
        guard let bytes = Files.read(path),
            let object = try? JSONText.object(bytes, path),
            let entries = try? object.objects("names", countMax: limits.namesMax)
        else { throw damaged }
        var names: [ImageName: ImageDigest] = [:]
        for entry in entries {
            guard let name = (try? entry.text("name")).flatMap({ ImageName($0) }),
                let digest = (try? entry.text("digest")).flatMap({ ImageDigest($0) })
            else { throw damaged }
            names[name] = digest
        }
        return names
    }

    // MARK: What is unpacked

    func unpackedPath(of image: ImageDigest) -> String { "\(directory)/unpacked/\(image.hex)" }

    /// The marker file of an unpacked image that has been synced to disk.
    static let flushedMark = "flushed"

    /// The file that records the ID mapping with which a rootless node unpacked an image.
    static let usersMark = "users"

    /// Whether an image was unpacked with the current ID mapping, so that its owners are right.
    static func isOurs(_ path: String) -> Bool {
        Files.text("\(path)/\(usersMark)") == RootlessUser.current?.mark
    }

    /// Whether the unpacked image has been synced to disk.
    func isFlushed(_ image: ImageDigest) -> Bool {
        Files.exists("\(unpackedPath(of: image))/\(ImageCatalog.flushedMark)")
    }

    /// Whether an unpacked image is usable.
    ///
    /// It must have the current ID mapping, and be fsynced unless it was unpacked in this boot.
    private func isIntact(_ image: ImageDigest) -> Bool {
        let path = unpackedPath(of: image)
        guard ImageCatalog.isOurs(path) else { return false }
        return isFlushed(image) || Files.text("\(path)/boot") == Files.bootID
    }

    /// An image's unpacked size; `nil` if it is not unpacked.
    func unpackedSizeBytes(of image: ImageDigest) -> UInt64? {
        Files.number("\(unpackedPath(of: image))/size")
    }

    // MARK: Removal

    /// The store's total disk usage, counting shared blobs once.
    var sizeBytes: UInt64 {
        let stored = blobs.all.compactMap { blobs.sizeBytes(of: $0) }.reduce(0, +)
        return stored + images.keys.compactMap { unpackedSizeBytes(of: $0) }.reduce(0, +)
    }

    /// The removable images in eviction order: unnamed ones first, then least recently used.
    func candidates(besides inUse: Set<ImageDigest>) -> [ImageDigest] {
        let named = Set(names.values)
        func isBefore(_ left: (ImageDigest, Record), _ right: (ImageDigest, Record)) -> Bool {
            let (leftNamed, rightNamed) = (named.contains(left.0), named.contains(right.0))
            if leftNamed != rightNamed { return rightNamed }
            return (left.1.lastUse, left.0) < (right.1.lastUse, right.0)
        }
        return images.filter { !inUse.contains($0.key) && !held.contains($0.key) }
            .sorted { isBefore(($0.key, $0.value), ($1.key, $1.value)) }.map(\.key)
    }

    /// Removes an image with its names, its unpacked files, and its unshared blobs.
    mutating func remove(_ image: ImageDigest) throws(ImageError) {
        // In this order, a crash never leaves a partial image that looks complete.
        try removeNames { _, digest in digest == image }
        try trash.clear(unpackedPath(of: image))
        guard unlink(mark(image)) == 0 || errno == ENOENT else {
            throw .system("remove", mark(image))
        }
        images[image] = nil
        removeOrphans()
    }

    /// Removes the blobs and partial downloads that no image or hold needs.
    func removeOrphans() {
        var needed: Set<ImageDigest> = []
        for (digest, record) in images {
            needed.insert(digest)
            needed.formUnion(record.manifest.blobs.map(\.digest))
        }
        for digest in blobs.all where !needed.contains(digest) && !held.contains(digest) {
            unlink(blobs.path(of: digest))
        }
        for file in Files.names(in: "\(directory)/incoming") {
            guard let digest = ImageDigest(hex: file), !needed.contains(digest),
                !held.contains(digest)
            else { continue }
            unlink("\(directory)/incoming/\(file)")
        }
    }

    /// Loads the images of an earlier run, and removes broken ones.
    ///
    /// - Returns: Messages about what was lost.
    mutating func tidy() throws(ImageError) -> [String] {
        var notices: [String] = []
        for file in Files.names(in: "\(directory)/images") {
            guard let digest = ImageDigest(hex: file) else { continue }
            do {
                let bytes = try blobs.verified(digest, sizeBytesMax: limits.manifestSizeBytesMax)
                let manifest = try ImageManifest(bytes, limits: limits)
                let time = Files.status(mark(digest))?.modifiedNanoseconds ?? 0
                images[digest] = Record(
                    manifest: manifest, lastUse: time, lastUseOnDisk: time)
            } catch {
                notices.append("dropped image \(digest), which could not be loaded: \(error)")
                unlink(mark(digest))
            }
        }
        for (name, digest) in names.sorted(by: { $0.key < $1.key }) where images[digest] == nil {
            notices.append("dropped image name \(name) because its image \(digest) is missing")
        }
        let known = images
        try removeNames { _, digest in known[digest] == nil }
        for folder in Files.names(in: "\(directory)/unpacked") {
            if let digest = ImageDigest(hex: folder), images[digest] != nil, isIntact(digest) {
                continue
            }
            let path = "\(directory)/unpacked/\(folder)"
            if !ImageCatalog.isOurs(path) {
                // This daemon may lack the old ID mapping needed to remove these files.
                notices.append(
                    "an image was unpacked under a different UID mapping; files that this daemon "
                        + "cannot remove remain in "
                        + trash.directory)
            }
            try trash.clear(path)
        }
        removeOrphans()
        return notices
    }

    private func mark(_ image: ImageDigest) -> String { "\(directory)/images/\(image.hex)" }
}
