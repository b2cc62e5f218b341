import Cluster
import FileTrees
import Model

/// Limits a user to its own blobs and trees, and to data sets; other roles may use all.
struct FileAccess: Sendable {
    private let driver: NodeDriver
    private let trees: ClusterTrees
    private let userFiles = UserFiles()

    init(_ driver: NodeDriver, _ trees: ClusterTrees) {
        (self.driver, self.trees) = (driver, trees)
    }

    /// Lets the caller use content that it has uploaded or received.
    func grant(_ kind: UserFiles.Kind, _ digest: BlobDigest, to caller: Caller) {
        if caller.isRestricted { userFiles.add(kind, digest, for: caller.name) }
    }

    func mayUse(blob: BlobDigest, _ caller: Caller) -> Bool {
        !caller.isRestricted || userFiles.has(.blob, blob, for: caller.name)
    }

    /// Throws unless the user uploaded or snapshotted the tree, it belongs to one of the user's
    /// tasks, or it is a data set.
    ///
    /// The refusal does not say whether the tree exists.
    func authorize(tree: BlobDigest, for caller: Caller) async throws {
        if !caller.isRestricted || userFiles.has(.tree, tree, for: caller.name) { return }
        if try await driver.read({ $0.isTree(tree, namedBy: caller.name) || $0.isDataSet(tree) }) {
            return
        }
        throw AccessDenied.forbidden(
            "tree \(tree.short) is not among the files of \(caller.name)'s tasks or recent uploads "
                + "to this node, and the role user is limited to those; upload the files again")
    }

    /// Requires that a user owns the tree, and that the blob either belongs to that tree or to the
    /// user.
    func authorize(blob digest: BlobDigest, of tree: BlobDigest, for caller: Caller) async throws {
        try await authorize(tree: tree, for: caller)
        guard digest != tree, !mayUse(blob: digest, caller) else { return }
        // The store does not check that a blob belongs to the tree, so check the manifest.
        try await grantBlobs(of: tree, to: caller)
        guard mayUse(blob: digest, caller) else {
            throw Refusal(.notFound, "tree \(tree.short) has no blob \(digest.short)")
        }
    }

    /// Lets the caller use all blobs of a tree that it may read.
    func grantBlobs(of tree: BlobDigest, to caller: Caller) async throws {
        guard caller.isRestricted else { return }
        do {
            for page in try TreeManifest(rootBlob: try await trees.blob(tree, of: tree)).pages {
                grant(.blob, page, to: caller)
                for data in try TreeManifest.dataBlobs(inPage: try await trees.blob(page, of: tree))
                {
                    grant(.blob, data, to: caller)
                }
            }
        } catch let error as FileTreeError {
            throw Refusal(.storage, "could not read tree \(tree.short): \(error)")
        }
    }
}
