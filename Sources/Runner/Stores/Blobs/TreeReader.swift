package import FileTrees
package import Model

/// Reads a stored tree, and keeps its blobs on disk for the reader's lifetime.
package final class TreeReader: BlobSource, Sendable {
    private let tree: BlobDigest
    private let store: BlobStore

    /// Makes a reader that takes ownership of the caller's `TreeCatalog.hold` on the tree.
    init(holding tree: BlobDigest, in store: BlobStore) {
        self.tree = tree
        self.store = store
    }

    deinit { store.sweeper.endHold(on: tree) }

    /// Always true: this reader verifies each blob itself, so that it can report damage.
    package var isTrusted: Bool { true }

    /// The store's cache of summaries of manifest pages.
    package var pageCache: PageCache? { store.trees.pageCache }

    /// Reads and verifies a blob; blocks the thread.
    ///
    /// - Throws: `.notFound` or `.corrupt`; if the tree needs the blob, the tree is reported as lost.
    package func blob(_ digest: BlobDigest) throws(BlobError) -> [UInt8] {
        do {
            return try store.trees.read(digest)
        } catch {
            store.check(tree, after: error)
            throw error
        }
    }
}
