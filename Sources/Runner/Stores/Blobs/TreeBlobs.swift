package import FileTrees
import Foundation
import Glibc
import Model

/// The blobs of file trees on disk, and what protects each of them from removal.
///
/// A blob is first staged: written to `incoming/` and verified, but not synced. A commit syncs it and
/// moves it to `sha256/`, so a file there has the right content after a power cut. Staged files of an
/// earlier run are hashed again before they are trusted. All methods block.
final class TreeBlobs: @unchecked Sendable {
    let durable: BlobDirectory
    let staged: BlobDirectory
    let pageCache = PageCache()

    /// Guards the state below, and makes each check atomic with its rename or unlink.
    private let lock = NSLock()
    private var pins: [BlobKey: Int] = [:]
    /// When each blob was last reported to a client as present, in nanoseconds since 1970.
    private var leases: [BlobKey: Int64] = [:]
    private var unverified: Set<BlobDigest> = []
    /// The `Checksum`s of recently hashed blobs, which let reads skip hashing them again.
    private var checksums: [BlobKey: UInt64] = [:]
    private var durableBytes: UInt64 = 0
    private var stagedBytes: UInt64 = 0
    /// The sizes of blobs that became durable during the current `measure` call; otherwise `nil`.
    private var addedMeanwhile: [BlobDigest: UInt64]?
    private let leasesMax: Int

    /// The size limit of `checksums`; enough for 80 GiB of large files.
    private static let checksumsMax = 65_536

    init(directory: String, leasesMax: Int) {
        durable = BlobDirectory(path: "\(directory)/sha256")
        staged = BlobDirectory(path: "\(directory)/incoming")
        self.leasesMax = leasesMax
    }

    // MARK: Start

    /// Adopts an earlier daemon's uncommitted blobs, and removes its half-written files.
    func recover() throws(BlobError) {
        lock.lock()
        defer { lock.unlock() }
        (unverified, stagedBytes) = ([], 0)
        try staged.forEachName { name in
            guard let digest = BlobDigest(hex: name), durable.sizeBytes(of: digest) == nil else {
                unlink("\(staged.path)/\(name)")
                return
            }
            unverified.insert(digest)
            stagedBytes += staged.diskBytes(of: digest) ?? 0
        }
    }

    /// Re-measures the durable blobs' disk usage; may overlap with writes, but not with a sweep.
    func measure() {
        lock.withLock { addedMeanwhile = [:] }
        var foundBytes: UInt64 = 0
        let isComplete: Void? = try? durable.forEachBlob { digest in
            guard lock.withLock({ addedMeanwhile?[digest] == nil }) else { return }
            foundBytes += durable.diskBytes(of: digest) ?? 0
        }
        lock.withLock {
            let added = addedMeanwhile.take() ?? [:]
            if isComplete != nil { durableBytes = added.values.reduce(foundBytes, +) }
        }
    }

    // MARK: Protection

    /// Keeps a blob from being swept until a matching `unpin`.
    func pin(_ key: BlobKey) { lock.withLock { pins[key, default: 0] += 1 } }

    func unpin(_ keys: Set<BlobKey>) {
        lock.withLock {
            for key in keys { pins[key] = pins[key].flatMap { $0 > 1 ? $0 - 1 : nil } }
        }
    }

    /// Whether a blob is stored; if so, protects it from garbage collection for a while.
    func lease(_ digest: BlobDigest, at now: Int64) -> Bool {
        let key = BlobKey(digest)
        pin(key)
        defer { unpin([key]) }
        guard let place = locate(digest) else { return false }
        if place.isStaged { TreeBlobs.touch(staged.path(of: digest), at: now) }
        lock.withLock {
            if leases.count < leasesMax || leases[key] != nil { leases[key] = now }
        }
        return true
    }

    /// Stops protecting the blobs that were last reported to a client as present before `time`.
    func endLeases(before time: Int64) {
        lock.withLock { leases = leases.filter { $0.value >= time } }
    }

    /// Ends the leases of blobs that a tree now protects, so that they go when the tree does.
    func endLeases(of keys: Set<BlobKey>) {
        lock.withLock { for key in keys { leases[key] = nil } }
    }

    // MARK: Reading

    /// The disk space of committed (durable) blobs, and of uncommitted (staged) ones.
    var usage: (durableBytes: UInt64, stagedBytes: UInt64) {
        lock.withLock { (durableBytes, stagedBytes) }
    }

    /// Where a blob is, and its disk space; `nil` when it is not here.
    func locate(_ digest: BlobDigest) -> (isStaged: Bool, diskBytes: UInt64)? {
        if lock.withLock({ unverified.contains(digest) }) {
            guard (try? read(digest)) != nil else { return nil }
            lock.withLock { _ = unverified.remove(digest) }
        }
        // Check the durable folder first (the usual case) and last (a commit may move the blob).
        if let diskBytes = durable.diskBytes(of: digest) { return (false, diskBytes) }
        if let diskBytes = staged.diskBytes(of: digest) { return (true, diskBytes) }
        return durable.diskBytes(of: digest).map { (false, $0) }
    }

    /// Opens a blob, staged or durable.
    func open(_ digest: BlobDigest) throws(BlobError) -> BlobFile {
        do {
            return try BlobFile(digest, in: staged)
        } catch {
            guard error.code == .notFound else { throw error }
            return try BlobFile(digest, in: durable)
        }
    }

    /// Reads and verifies a blob, staged or durable.
    ///
    /// - Throws: `.notFound`, or `.corrupt` when it was damaged; it is removed then.
    func read(_ digest: BlobDigest) throws(BlobError) -> [UInt8] {
        let file = try open(digest)
        do {
            let bytes = try file.read(from: 0, count: TreeLimits.blobSizeBytesMax + 1)
            if let known = lock.withLock({ checksums[BlobKey(digest)] }),
                known == Checksum(bytes[...]).value
            {
                return bytes
            }
            if BlobDigest(hashing: bytes) == digest { return bytes }
        } catch {
            guard error.code == .corrupt else { throw error }
        }
        lock.withLock {
            unlinkStaged(digest)
            unlinkDurable(digest)
        }
        throw .damaged(digest)
    }

    // MARK: Writing

    /// Notes the checksum of bytes that match a digest.
    func note(_ checksum: Checksum, of digest: BlobDigest) {
        lock.withLock {
            if checksums.count >= Self.checksumsMax { checksums.removeAll(keepingCapacity: true) }
            checksums[BlobKey(digest)] = checksum.value
        }
    }

    /// Stages a verified file as a blob, unless the blob already exists.
    func stage(_ file: String, as digest: BlobDigest, at now: Int64) throws(BlobError) {
        TreeBlobs.touch(file, at: now)
        lock.lock()
        defer { lock.unlock() }
        guard durable.sizeBytes(of: digest) == nil else { return }
        // Keep an existing staged file: a commit may have synced it and be about to move it.
        guard staged.sizeBytes(of: digest) == nil else { return }
        try staged.adopt(file, as: digest)
        unverified.remove(digest)
        stagedBytes += staged.diskBytes(of: digest) ?? 0
    }

    /// Syncs a pinned blob and moves it to the durable folder, which the caller then syncs.
    func makeDurable(_ digest: BlobDigest) throws(BlobError) {
        guard durable.sizeBytes(of: digest) == nil else { return }
        do {
            try BlobFile(digest, in: staged).sync()
        } catch {
            // Another commit may have moved the blob to the durable folder meanwhile.
            if durable.sizeBytes(of: digest) != nil { return }
            // Discard the blob: a failed fsync may lose data, and a retry would not report it.
            lock.withLock { unlinkStaged(digest) }
            throw error
        }
        lock.lock()
        defer { lock.unlock() }
        guard durable.sizeBytes(of: digest) == nil else { return }
        try durable.adopt(staged.path(of: digest), as: digest)
        let diskBytes = durable.diskBytes(of: digest) ?? 0
        stagedBytes -= min(stagedBytes, diskBytes)
        durableBytes += diskBytes
        addedMeanwhile?[digest] = diskBytes
    }

    // MARK: Removal

    /// Removes a durable blob unless it is pinned or leased; returns whether it is gone.
    func removeUnlessProtected(_ digest: BlobDigest) -> Bool {
        lock.withLock {
            guard !isProtected(digest) else { return false }
            unlinkDurable(digest)
            return true
        }
    }

    /// Removes the uncommitted blobs that `isLeftover` selects, unless they are pinned or leased.
    ///
    /// `isLeftover` is given the time of a blob's last use, in nanoseconds since 1970.
    func removeStaged(where isLeftover: (BlobDigest, Int64) -> Bool) {
        guard usage.stagedBytes > 0 else { return }
        try? staged.forEachBlob { digest in
            lock.withLock {
                guard !isProtected(digest), let status = Files.status(staged.path(of: digest))
                else {
                    return
                }
                let (seconds, rest) = (status.st_mtim.tv_sec, status.st_mtim.tv_nsec)
                let lastUse = Int64(seconds) &* 1_000_000_000 &+ Int64(rest)
                if isLeftover(digest, lastUse) { unlinkStaged(digest) }
            }
        }
    }

    private func isProtected(_ digest: BlobDigest) -> Bool {
        pins[BlobKey(digest)] != nil || leases[BlobKey(digest)] != nil
    }

    private func unlinkStaged(_ digest: BlobDigest) {
        guard let diskBytes = staged.diskBytes(of: digest), unlink(staged.path(of: digest)) == 0
        else { return }
        unverified.remove(digest)
        stagedBytes -= min(stagedBytes, diskBytes)
    }

    private func unlinkDurable(_ digest: BlobDigest) {
        guard let diskBytes = durable.diskBytes(of: digest), unlink(durable.path(of: digest)) == 0
        else { return }
        durableBytes -= min(durableBytes, diskBytes)
    }

    private static func touch(_ path: String, at now: Int64) {
        let time = timespec(tv_sec: Int(now / 1_000_000_000), tv_nsec: Int(now % 1_000_000_000))
        utimensat(AT_FDCWD, path, [time, time], 0)
    }
}

/// Lets the manifest code read from a store's files.
struct TreeBlobSource: BlobSource {
    let blobs: TreeBlobs
    /// Called for each blob that is read.
    var didRead: @Sendable () -> Void = {}
    /// Whether to bypass the cache and read every manifest page from disk, to detect damage.
    var readsAllPages = false

    var isTrusted: Bool { true }
    var pageCache: PageCache? { readsAllPages ? nil : blobs.pageCache }

    func blob(_ digest: BlobDigest) throws -> [UInt8] {
        didRead()
        return try blobs.read(digest)
    }

    /// Visits the root, the pages and the data blobs of a tree; a blob may be visited repeatedly.
    func forEachBlob(of tree: BlobDigest, _ body: (BlobDigest) throws -> Void) throws(BlobError) {
        try BlobError.readingManifest {
            try body(tree)
            let manifest = try TreeManifest(root: tree, from: self)
            for page in manifest.pages { try body(page) }
            try manifest.forEachDataBlob(from: self, body)
        }
    }
}

extension BlobStore {
    /// A source of file trees' blobs; the caller must keep those trees from being removed.
    package var treeSource: any BlobSource { TreeBlobSource(blobs: trees) }
}
