import Glibc
package import Model

/// A copy of an unpacked tree's manifest, which lets a `TreeDelta` build on that tree after its
/// blobs are gone.
///
/// The file `pages` holds the concatenated manifest pages. The file `manifest` holds the root blob
/// and each page's size.
package struct SavedManifest: BlobSource {
    let manifest: TreeManifest
    /// The store's summaries of the pages that were read before.
    package let pageCache: PageCache?
    private let file: Descriptor
    private var places: [BlobDigest: (offset: Int, sizeBytes: Int)] = [:]

    /// Opens the manifest that was saved in `folder`; `nil` if it is missing or damaged.
    package init?(in folder: String, pageCache: PageCache?) {
        var reader = ByteReader(Files.read("\(folder)/manifest") ?? [])
        guard let root = try? reader.blob(max: TreeLimits.blobSizeBytesMax),
            let manifest = try? TreeManifest(rootBlob: Array(root)),
            let file = Descriptor(path: "\(folder)/pages", O_NOFOLLOW)
        else { return nil }
        (self.manifest, self.pageCache, self.file) = (manifest, pageCache, file)
        var offset = 0
        for page in manifest.pages {
            guard let size = try? reader.varint(max: UInt64(TreeLimits.blobSizeBytesMax))
            else { return nil }
            places[page] = (offset, Int(size))
            offset += Int(size)
        }
    }

    /// Saves the manifest's root and pages as files in `folder`.
    package static func save(
        _ manifest: TreeManifest, from source: some BlobSource, in folder: String
    ) throws {
        func write(_ name: String, _ fill: (Descriptor) throws -> Bool) throws {
            guard let file = Descriptor.workingDirectory.createFile(FileName("\(folder)/\(name)")),
                try fill(file)
            else { throw FileTreeError.system("write", "\(folder)/\(name)") }
        }
        var index = ByteWriter()
        index.blob(try source.verifiedBlob(manifest.tree.digest))
        try write("pages") { file in
            try manifest.pages.allSatisfy {
                let page = try source.verifiedBlob($0)
                index.varint(UInt64(page.count))
                return file.write(page[...])
            }
        }
        try write("manifest") { $0.write(index.bytes[...]) }
    }

    /// Reads a manifest page from the saved copy.
    package func blob(_ digest: BlobDigest) throws -> [UInt8] {
        guard let place = places[digest], lseek(file.number, off_t(place.offset), SEEK_SET) >= 0,
            let bytes = file.read(count: place.sizeBytes)
        else { throw FileTreeError.damaged("the copy of its manifest is incomplete") }
        return bytes
    }
}
