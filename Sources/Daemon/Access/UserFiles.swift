import Model
import Synchronization

/// The blobs and trees that each user recently uploaded to this node or was allowed to read.
///
/// The blob store is shared and content-addressed, so knowing a digest must not grant access: a
/// user may refer only to content that it has proven to have. Evicted entries are uploaded again.
final class UserFiles: Sendable {
    /// Whether a user has only the blob with a digest, or the whole tree with that root.
    ///
    /// A tree's root blob alone is no proof of having the tree.
    enum Kind { case blob, tree }

    /// The remembered (user, kind, digest) entries, as keyed 64-bit hashes in two sets; `older` is
    /// dropped when `newer` is full.
    private struct Generations {
        var newer: Set<Int> = []
        var older: Set<Int> = []
    }

    /// The minimum number of digests remembered; a data set has up to about 34 million blobs.
    static let rememberedCount = 36_000_000

    private let generations = Mutex(Generations())
    private let salt = UInt64.random(in: .min ... .max)
    private let capacity: Int

    init(capacity: Int = UserFiles.rememberedCount) {
        self.capacity = capacity
    }

    func add(_ kind: Kind, _ digest: BlobDigest, for user: String) {
        let key = key(kind, digest, user)
        generations.withLock { keep(key, in: &$0) }
    }

    /// Whether the digest is recorded for the user; a hit refreshes the entry.
    func has(_ kind: Kind, _ digest: BlobDigest, for user: String) -> Bool {
        let key = key(kind, digest, user)
        return generations.withLock { generations in
            if generations.newer.contains(key) { return true }
            guard generations.older.contains(key) else { return false }
            keep(key, in: &generations)
            return true
        }
    }

    private func keep(_ key: Int, in generations: inout Generations) {
        generations.newer.insert(key)
        guard generations.newer.count >= capacity else { return }
        generations = Generations(older: generations.newer)
    }

    private func key(_ kind: Kind, _ digest: BlobDigest, _ user: String) -> Int {
        var hasher = Hasher()
        hasher.combine(salt)
        hasher.combine(kind)
        hasher.combine(digest)
        hasher.combine(user)
        return hasher.finalize()
    }
}
