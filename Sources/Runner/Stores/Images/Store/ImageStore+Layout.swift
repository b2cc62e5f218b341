import Glibc
package import Model

/// Importing images from OCI image layouts.
///
/// Source: OCI image specification, `image-layout.md`.
extension ImageStore {
    /// The deepest allowed nesting of image indexes.
    static let indexDepthMax = 4

    /// Imports an image from a layout, verifying each blob.
    ///
    /// If `isOurs`, the layout's files may be moved instead of copied.
    func importLayout(
        at path: String, _ wish: ImportWish, in work: String, isOurs: Bool
    ) throws(ImageError) -> ImageDigest {
        let (name, platform) = (wish.name, wish.platform)
        let layout = LayoutDirectory(path: path, limits: limits)
        guard
            let index = Files.readInside(path, "index.json", limit: limits.manifestSizeBytesMax + 1)
        else { throw ImageError(.notAnImage, "\(path) has no index.json") }
        let tag = name.tag
        var chosen = try ImageIndex(index, limits: limits).choose(tag: tag, of: name, for: platform)
        for _ in 0..<ImageStore.indexDepthMax where chosen.isIndex {
            let bytes = try layout.read(chosen.blob, sizeBytesMax: limits.manifestSizeBytesMax)
            chosen = try ImageIndex(bytes, limits: limits).choose(tag: tag, of: name, for: platform)
        }
        guard !chosen.isIndex else {
            throw ImageError(.tooLarge, "\(path) has too many nested image indexes")
        }
        var parts = ImageParts(
            manifest: try layout.read(chosen.blob, sizeBytesMax: limits.manifestSizeBytesMax))
        let manifest = try ImageManifest(parts.manifest, limits: limits)
        let held = try holdPresent(manifest.blobs)
        defer { for digest in held { letGo(digest) } }
        for blob in manifest.blobs where !held.contains(blob.digest) {
            let file = "\(work)/\(blob.digest.hex)"
            try layout.take(blob, to: file, isOurs: isOurs, until: deadline)
            parts.files[blob.digest] = file
        }
        try readConfiguration(of: manifest, from: parts.files[manifest.configuration.digest])
            .checkPlatform(platform)
        if wish.refusesPrivate { try privateEntries(in: manifest, parts).check() }
        return try commit(parts, as: name, in: work)
    }

    /// Reads all layers, whether they are among `parts` or in the store.
    private func privateEntries(in manifest: ImageManifest, _ parts: ImageParts) throws(ImageError)
        -> PrivateEntries
    {
        var entries = PrivateEntries()
        for digest in manifest.layers.map(\.blob.digest) {
            let path = parts.files[digest] ?? blobs.images.path(of: digest)
            let stream = try decompressed(
                path, try compression(of: path), subject: "layer \(digest)")
            do throws(ImageError) {
                try entries.add(layer: stream, limits: limits)
            } catch {
                // An image with a truncated layer cannot be unpacked, which its tasks report.
                guard error.code == .truncated else { throw error }
            }
        }
        return entries
    }

    /// The architecture of a stored image; this machine's if the image names none.
    package func architecture(of image: ImageDigest) async throws(ImageError) -> Architecture {
        try await perform(on: light) { [self] () throws(ImageError) in
            Architecture(try readConfiguration(of: readManifest(image)).architecture) ?? .current
        }
    }

    /// Keeps the blobs that are here already from being removed.
    private func holdPresent(_ wanted: [BlobDescriptor]) throws(ImageError) -> [ImageDigest] {
        for blob in wanted { addHold(blob.digest) }
        return try locked { (catalog) throws(ImageError) in
            wanted.compactMap { blob in
                if catalog.blobs.has(blob) { return blob.digest }
                letGo(blob.digest)
                return nil
            }
        }
    }
}

extension ImageConfiguration {
    /// Refuses an image for another kind of machine.
    func checkPlatform(_ platform: Platform = Platform()) throws(ImageError) {
        let isFitting =
            (operatingSystem.isEmpty || operatingSystem == "linux")
            && (architecture.isEmpty || platform.accepts(Architecture(architecture)))
        guard isFitting else {
            throw ImageError(
                .otherPlatform,
                "the image is built for \(operatingSystem)/\(architecture), but \(platform.need)"
            )
        }
    }
}

/// An untrusted OCI layout directory, read without letting symlinks escape.
struct LayoutDirectory {
    let path: String
    let limits: ImageLimits

    private func path(of digest: ImageDigest) -> String { "blobs/sha256/\(digest.hex)" }

    /// Reads a small blob, and checks it.
    func read(_ blob: BlobDescriptor, sizeBytesMax: Int) throws(ImageError) -> [UInt8] {
        guard blob.sizeBytes <= UInt64(sizeBytesMax) else {
            throw ImageError(
                .tooLarge, "blob \(blob.digest) is larger than \(sizeBytesMax) bytes")
        }
        guard let bytes = Files.readInside(path, path(of: blob.digest), limit: sizeBytesMax + 1)
        else { throw missing(blob) }
        try check(blob, ImageDigest(of: bytes), UInt64(bytes.count))
        return bytes
    }

    /// Verifies a blob and copies it to `file`, or moves it if `isOurs`.
    func take(
        _ blob: BlobDescriptor, to file: String, isOurs: Bool,
        until deadline: ContinuousClock.Instant
    ) throws(ImageError) {
        let root = try Descriptor(path, O_DIRECTORY, to: "open")
        guard let source = root.openInside(FileName(path(of: blob.digest)), O_NONBLOCK),
            let status = source.rawStatus, status.isFile
        else { throw missing(blob) }
        let sink = isOurs ? nil : try Files.create(file)
        let stream = ByteStream(
            file: source, subject: "blob \(blob.digest)", copyingTo: sink, until: deadline)
        let digest = try stream.finish(sizeBytesMax: blob.sizeBytes)
        try check(blob, digest, stream.countBytes)
        guard isOurs else { return }
        // Check the inode: `rename` would move a symlink, not the file that was hashed.
        let given = "\(path)/\(path(of: blob.digest))"
        guard Files.status(given)?.st_ino == status.st_ino, rename(given, file) == 0
        else { throw missing(blob) }
    }

    private func check(
        _ blob: BlobDescriptor, _ digest: ImageDigest, _ size: UInt64
    ) throws(ImageError) {
        guard size >= blob.sizeBytes else {
            throw ImageError(
                .truncated, "blob \(blob.digest) is truncated: \(size) of \(blob.sizeBytes) bytes")
        }
        guard digest == blob.digest, size == blob.sizeBytes else {
            throw ImageError(.corrupt, "blob \(blob.digest) does not match its digest")
        }
    }

    private func missing(_ blob: BlobDescriptor) -> ImageError {
        ImageError(.truncated, "blob \(blob.digest) is missing from \(path)")
    }
}
