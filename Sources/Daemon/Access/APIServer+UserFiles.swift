import Cluster
import FileTrees
import Model

/// Keeps a user to its own blobs and trees; other roles may use all of them.
extension APIServer {
    /// Notes that the caller has sent this content, or was given it.
    func grant(_ kind: UserFiles.Kind, _ digest: BlobDigest) {
        if caller.isRestricted { userFiles.add(kind, digest, for: caller.name) }
    }

    func mayUse(blob: BlobDigest) -> Bool {
        !caller.isRestricted || userFiles.has(.blob, blob, for: caller.name)
    }

    /// Whether the tree is the caller's upload or snapshot, or one of its tasks names it.
    func mayUse(tree: BlobDigest) async throws -> Bool {
        if !caller.isRestricted || userFiles.has(.tree, tree, for: caller.name) { return true }
        return try await driver.read { [name = caller.name] in $0.isTree(tree, namedBy: name) }
    }

    /// Refuses a user unless the tree is its own and the blob is in it, or is its own too.
    func authorizeReading(_ digest: BlobDigest, of tree: BlobDigest) async throws {
        guard try await mayUse(tree: tree) else { throw foreign(tree) }
        guard digest != tree, !mayUse(blob: digest) else { return }
        // The store serves any blob beside a tree that it has, so the manifest must decide.
        do {
            for page in try TreeManifest(rootBlob: try await blob(tree, of: tree)).pages {
                grant(.blob, page)
                for data in try TreeManifest.dataBlobs(inPage: try await blob(page, of: tree)) {
                    grant(.blob, data)
                }
            }
        } catch let error as FileTreeError {
            throw Refusal(.storage, "could not read tree \(tree.short): \(error)")
        }
        guard mayUse(blob: digest) else {
            throw Refusal(.notFound, "tree \(tree.short) has no blob \(digest.short)")
        }
    }

    /// The refusal for a tree that is not the caller's; it does not say whether the tree exists.
    func foreign(_ tree: BlobDigest) -> AccessDenied {
        .forbidden(
            "tree \(tree.short) is not among the files of \(caller.name)'s tasks or recent uploads "
                + "to this node, and the role user is limited to those; upload the files again")
    }
}
