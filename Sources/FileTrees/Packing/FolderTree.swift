package import Model
import Synchronization

/// A tree backed by a folder: the manifest is in memory, and data blobs are rebuilt on demand.
package struct FolderTree: Sendable {
    /// A range of a file that forms part of a blob; a blob is the concatenation of its pieces.
    private struct Piece: Sendable {
        let path: TreePath
        let fileOffset: Int
        let length: Int
    }

    /// The file tree that describes the folder.
    package let tree: FileTree
    private let manifest: [BlobDigest: [UInt8]]
    private var pieces: [BlobDigest: (sizeBytes: Int, all: [Piece])] = [:]

    /// Builds the manifest of the entries that `options` select, without storing any data.
    ///
    /// The call blocks its thread.
    package init(of folder: String, options: PackOptions) throws {
        var options = options
        options.contentSink = NoBlobs()
        let blobs = MemoryBlobs()
        tree = try TreePacker.pack([PackSource(path: folder)], into: blobs, options: options).tree
        manifest = blobs.all.withLock { $0 }
        var extents: [Extent] = []
        try TreeManifest(root: tree.digest, from: blobs).forEachEntry(from: blobs) {
            extents.append($0)
        } entry: { entry in
            var fileOffset = 0
            for extent in extents {
                // Record a blob's pieces only the first time it occurs.
                if pieces[extent.blob]?.sizeBytes ?? 0 == extent.offset {
                    let piece = Piece(
                        path: entry.path, fileOffset: fileOffset, length: extent.length)
                    pieces[extent.blob, default: (0, [])].all.append(piece)
                    pieces[extent.blob]?.sizeBytes += extent.length
                }
                fileOffset += extent.length
            }
            extents = []
        }
    }

    /// The manifest's root blob or one of its pages; `nil` for any other digest.
    package func manifestBlob(_ digest: BlobDigest) -> [UInt8]? { manifest[digest] }

    /// Rebuilds a data blob from the folder, following no link; `nil` for an unknown digest.
    package func contentBlob(_ digest: BlobDigest, from folder: String) throws -> [UInt8]? {
        guard let pieces = pieces[digest]?.all else { return nil }
        let top = try OutputFolder.destination(folder).file
        var content: [UInt8] = []
        for piece in pieces {
            let parent = piece.path.parent.names.reduce(top) { $0?.enterFolder(FileName($1)) }
            guard
                let bytes = parent?.openFile(FileName(piece.path.name))?
                    .read(count: piece.length, at: piece.fileOffset)
            else { throw FileTreeError.system("read", "\(piece.path)") }
            content += bytes
        }
        let stored = content.withUnsafeBytes { BlobCodec().encode($0) }
        guard BlobDigest(hashing: stored) == digest else {
            throw FileTreeError.changed("\(pieces[0].path)")
        }
        return stored
    }
}

private struct NoBlobs: BlobSink {
    func put(_ bytes: [UInt8], as digest: BlobDigest) {}
}

private final class MemoryBlobs: BlobSink, BlobSource {
    let all = Mutex<[BlobDigest: [UInt8]]>([:])

    var isTrusted: Bool { true }

    func put(_ bytes: [UInt8], as digest: BlobDigest) { all.withLock { $0[digest] = bytes } }

    func blob(_ digest: BlobDigest) -> [UInt8] { all.withLock { $0[digest] } ?? [] }
}
