package import FileTrees
package import Model

extension BlobStore {
    /// A stored tree's manifest; `nil` if the tree is not on this node, or can't be read.
    package func manifest(of tree: BlobDigest) async -> TreeManifest? {
        try? await perform { [self] () throws(BlobError) in
            let source = try reader(of: tree)
            return try? TreeManifest(root: tree, from: source)
        }
    }

    /// The sketch of a stored tree; `nil` when it is not here, or can't be read.
    package func sketch(of tree: BlobDigest) async -> TreeSketch? {
        try? await perform { [self] () throws(BlobError) in
            let source = try reader(of: tree)
            return try? TreeManifest(root: tree, from: source).sketch(from: source)
        }
    }
}
