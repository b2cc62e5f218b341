import CShims
import Foundation
import Glibc
package import Model

/// Unpacking images into root file systems.
extension ImageStore {
    /// Unpacks an image, if needed, into the read-only lower layer that tasks share.
    ///
    /// Concurrent callers share one unpacking. Each layer is hashed as it is unpacked.
    ///
    /// - Returns: The directory's path. It stays until the image is removed; `prune` and `remove`
    ///   skip images in `inUse`.
    /// - Throws: `.notFound` and `.incomplete` when it is not here, `.corrupt` when a blob was
    ///   damaged on disk and is removed now, `.otherPlatform`, `.tooLarge`, `.noSpace`,
    ///   `.missingProgram`, and errors for an invalid image. Nothing is left behind.
    package func unpack(_ image: ImageDigest) async throws(ImageError) -> String {
        // An image that is ready must not queue behind others that are being unpacked.
        let ready = try await withCatalog { [self] (catalog) throws(ImageError) -> String? in
            catalog.touch(image)
            return catalog.images[image] == nil ? nil : unpackedRoot(of: image)
        }
        if let ready { return ready }
        let result: Result<String, ImageError> = await withCheckedContinuation { continuation in
            let isFirst = lock.withLock {
                let isFirst = unpacking[image] == nil
                unpacking[image, default: []].append(continuation)
                if isFirst { holds[image, default: 0] += 1 }
                return isFirst
            }
            guard isFirst else { return }
            unpacks.add { [self] in
                let result = Result { () throws(ImageError) in try unpackNow(image) }
                let waiters = lock.withLock { unpacking.removeValue(forKey: image) ?? [] }
                letGo(image)
                for waiter in waiters { waiter.resume(returning: result) }
            }
        }
        return try result.get()
    }

    /// Where an image is unpacked; `nil` when it is not.
    package func unpackedRoot(of image: ImageDigest) -> String? {
        let path = "\(directory)/unpacked/\(image.hex)"
        let isHere = Files.isDirectory("\(path)/rootfs") && ImageCatalog.isOurs(path)
        return isHere ? "\(path)/rootfs" : nil
    }

    /// Whether unpacking failed because of this node rather than the image.
    ///
    /// Only then can a retry or another node help. Damaged blobs have been removed by now, so if
    /// none is missing, the image itself is faulty. If space ran out but the disk is not full now,
    /// the image is too large for it.
    package func isAtFault(for error: ImageError, unpacking image: ImageDigest) -> Bool {
        if error.isNodeFault { return true }
        if error.code == .noSpace { return DiskSpace(of: directory)?.isFull != false }
        let missing = try? lock.withLock { catalog }.missing(of: image)
        return missing?.isEmpty != true
    }

    /// The first file owner in an unpacked image whose ID this node cannot map, so that its files
    /// belong to root instead.
    package func foreigner(in image: ImageDigest) -> String? {
        Files.text("\(directory)/unpacked/\(image.hex)/foreigner")
    }

    private func unpackNow(_ image: ImageDigest) throws(ImageError) -> String {
        let isKnown = try locked { (catalog) throws(ImageError) in
            catalog.touch(image)
            return catalog.images[image] != nil
        }
        guard isKnown else { throw ImageError(.notFound, "image \(image) is not on this node") }
        if let path = unpackedRoot(of: image) { return path }
        let manifest = try readManifest(image)
        let missing = manifest.blobs.filter { blobs.images.sizeBytes(of: $0.digest) == nil }
        guard missing.isEmpty else {
            throw ImageError(
                .incomplete,
                "image \(image) is incomplete: \(missing.count) of \(manifest.blobs.count) blobs "
                    + "are missing"
            )
        }
        let configuration = try readConfiguration(of: manifest)
        try configuration.checkPlatform()
        return try withWork { (work) throws(ImageError) in
            let root = "\(work)/rootfs"
            guard mkdir(root, 0o755) == 0, chmod(root, 0o755) == 0 else {
                throw .system("create", root)
            }
            let (size, foreigner) = try unpackLayers(manifest, configuration, into: root)
            try Files.put(Array("\(size)".utf8), at: "\(work)/size")
            if let mark = RootlessUser.current?.mark {
                try Files.put(Array(mark.utf8), at: "\(work)/\(ImageCatalog.usersMark)")
            }
            if let foreigner { try Files.put(Array(foreigner.utf8), at: "\(work)/foreigner") }
            try Files.put(Array(Files.bootID.utf8), at: "\(work)/boot")
            let final = "\(directory)/unpacked/\(image.hex)"
            guard rename(work, final) == 0 else { throw .system("rename", work) }
            flushLater(image)
            return "\(final)/rootfs"
        }
    }

    /// Syncs an unpacked image in the background, and then marks it as flushed.
    ///
    /// Tasks need not wait: an unmarked image is valid until the machine reboots. The sync covers
    /// the whole file system, so it may be slow.
    func flushLater(_ image: ImageDigest) {
        // Use a descriptor: the image may be removed and unpacked again meanwhile.
        let path = "\(directory)/unpacked/\(image.hex)"
        guard let unpacked = Descriptor(path: path, O_DIRECTORY) else { return }
        sweep.add {
            guard magpie_sync_filesystem(unpacked.number) == 0 else { return }
            _ = unpacked.open(FileName(ImageCatalog.flushedMark), O_WRONLY | O_CREAT | O_NOFOLLOW)
        }
    }

    private func unpackLayers(
        _ manifest: ImageManifest, _ configuration: ImageConfiguration, into root: String
    ) throws(ImageError) -> (sizeBytes: UInt64, foreigner: String?) {
        var unpacker = try LayerUnpacker(root: root, limits: limits)
        for (layer, content) in zip(manifest.layers, configuration.layers) {
            let digest = layer.blob.digest
            do throws(ImageError) {
                guard blobs.images.has(layer.blob) else { throw blobs.images.removeDamaged(digest) }
                // Like docker, detect compression by content: media types are often wrong.
                let path = blobs.images.path(of: digest)
                let stream = try decompressed(
                    path, try compression(of: path), subject: "layer \(digest)")
                var tar = TarReader(stream, needsEnd: false)
                try unpacker.apply(&tar)
                guard try stream.finish(sizeBytesMax: limits.unpackedSizeBytesMax) == content else {
                    throw ImageError(
                        .corrupt,
                        "the content of layer \(digest) does not match the digest in the "
                            + "image's configuration")
                }
            } catch {
                // Verify the blob, to distinguish disk damage from a faulty image.
                if error.code != .noSpace, blobs.images.sizeBytes(of: digest) != nil {
                    try blobs.images.verify(digest, until: deadline)
                }
                throw error
            }
        }
        return (unpacker.sizeBytes, unpacker.foreigner)
    }
}
