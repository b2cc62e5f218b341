package import Model

/// Removing images and their unshared blobs.
extension ImageStore {
    /// The result of removing images.
    package struct Removal: Hashable, Sendable {
        /// The removed images, in order of removal.
        package var images: [ImageDigest] = []
        /// The removed names.
        package var names: [ImageName] = []
        /// The store's size before the removal.
        package var sizeBytesBefore: UInt64 = 0
        /// The store's size after the removal.
        package var sizeBytesAfter: UInt64 = 0
    }

    /// Removes a name, and its image if that has no other name and is not in use.
    ///
    /// - Parameters:
    ///   - name: The name.
    ///   - inUse: The images of tasks that are on this node.
    /// - Returns: What was removed; `nil` when there is no such name.
    /// - Throws: When a file can't be written or removed; the name may be gone already.
    package func remove(
        _ name: ImageName, keeping inUse: Set<ImageDigest>
    ) async throws(ImageError) -> Removal? {
        let removal = try await withCatalog { (catalog) throws(ImageError) -> Removal? in
            guard let image = catalog.names[name] else { return nil }
            var removal = Removal(names: [name], sizeBytesBefore: catalog.sizeBytes)
            try catalog.removeNames { candidate, _ in candidate == name }
            let isNamed = catalog.names.values.contains(image)
            if !isNamed, catalog.candidates(besides: inUse).contains(image) {
                try catalog.remove(image)
                removal.images = [image]
            }
            removal.sizeBytesAfter = catalog.sizeBytes
            return removal
        }
        await emptyTrash()
        return removal
    }

    /// Evicts images down to a size limit: unnamed ones first, then least recently used.
    ///
    /// - Parameters:
    ///   - inUse: The images of tasks that are on this node, or will be: they stay, whatever the limit.
    ///   - limitBytes: How much may stay.
    ///   - sparesNamed: Whether images with a name stay too.
    /// - Returns: What was removed. More than the limit is left when the rest must stay.
    /// - Throws: When a file can't be written or removed; some images may be gone already.
    package func prune(
        keeping inUse: Set<ImageDigest>, limitBytes: UInt64, sparesNamed: Bool = false
    ) async throws(ImageError) -> Removal {
        let removal = try await withCatalog { (catalog) throws(ImageError) -> Removal in
            var removal = Removal(sizeBytesBefore: catalog.sizeBytes)
            catalog.removeOrphans()
            removal.sizeBytesAfter = catalog.sizeBytes
            for image in catalog.candidates(besides: inUse)
            where removal.sizeBytesAfter > limitBytes {
                let names = catalog.names.filter { $0.value == image }.keys.sorted()
                if sparesNamed, !names.isEmpty { continue }
                try catalog.remove(image)
                removal.images.append(image)
                removal.names += names
                removal.sizeBytesAfter = catalog.sizeBytes
            }
            return removal
        }
        await emptyTrash()
        return removal
    }

    /// What all images take on disk, in bytes.
    package func sizeBytes() async throws(ImageError) -> UInt64 {
        try await withCatalog { $0.sizeBytes }
    }

    private func emptyTrash() async {
        await sweep.run { [trash] in trash.empty() }
    }
}
