import Foundation
import Glibc
package import Model

/// What a blob store reports, in the order in which it happened.
package enum BlobStoreEvent: Hashable, Sendable {
    /// The trees on disk; the first event.
    case inventory([StoredTree])
    /// A tree was committed.
    case stored(StoredTree)
    /// Trees were damaged, and are no longer stored.
    case lost([BlobDigest])
    /// How much space the trees take.
    case usage(usedBytes: UInt64)
}

/// Which trees are stored, and which are being read.
///
/// Each tree has an empty file named `DIGEST-DISKBYTES`, so listing one folder gives the inventory.
/// Events are reported under the lock, which keeps them in order. All methods block.
final class TreeCatalog: @unchecked Sendable {
    let directory: BlobDirectory

    private let lock = NSLock()
    private var records: [BlobDigest: StoredTree] = [:]
    private var lastSerial: UInt64 = 0
    /// The trees whose files are being synced, counted; they cannot be dropped.
    private var recording: [BlobDigest: Int] = [:]
    private var holds: [BlobDigest: Int] = [:]
    private var handler: (@Sendable (BlobStoreEvent) -> Void)?

    init(directory: String) {
        self.directory = BlobDirectory(path: directory)
    }

    /// Reads the records of an earlier run.
    func load() throws(BlobError) {
        var found: [BlobDigest: StoredTree] = [:]
        try directory.forEachName { name in
            let parts = name.utf8.split(separator: UInt8(ascii: "-")).compactMap { String($0) }
            guard parts.count == 2, let digest = BlobDigest(hex: parts[0]),
                let diskBytes = UInt64(parts[1])
            else { return }
            let record = StoredTree(digest: digest, diskBytes: diskBytes, serial: 0)
            if let duplicate = found.updateValue(record, forKey: digest) {
                unlink(path(of: duplicate))
            }
        }
        lock.withLock { records = found }
    }

    // MARK: Events

    /// Reports the inventory, and all that happens from then on.
    func observe(_ handler: @escaping @Sendable (BlobStoreEvent) -> Void) {
        lock.withLock {
            self.handler = handler
            handler(.inventory(Array(records.values)))
        }
    }

    func stopObserving() { lock.withLock { handler = nil } }

    func report(usedBytes: UInt64) { lock.withLock { handler?(.usage(usedBytes: usedBytes)) } }

    // MARK: Changes

    /// Gives a stored tree a new serial; returns `false` when it is not stored.
    func renew(_ tree: BlobDigest) -> Bool {
        lock.withLock {
            guard let record = records[tree] else { return false }
            announce(record)
            return true
        }
    }

    /// Records a tree whose blobs are durable; the record is on disk when this returns.
    func record(_ tree: BlobDigest, diskBytes: UInt64) throws(BlobError) {
        let record = StoredTree(digest: tree, diskBytes: diskBytes, serial: 0)
        lock.withLock { recording[tree, default: 0] += 1 }
        defer {
            lock.withLock {
                recording[tree] = recording[tree].flatMap { $0 > 1 ? $0 - 1 : nil }
                if recording[tree] == nil, records[tree] == nil { unlink(path(of: record)) }
            }
        }
        try Files.put([], at: path(of: record))
        try directory.sync()
        lock.withLock { announce(record) }
    }

    /// Removes the records whose serial has not changed; returns their trees.
    ///
    /// The caller syncs the folder before it removes their blobs.
    func remove(_ wanted: [StoredTree], areLost: Bool) -> [BlobDigest] {
        lock.withLock {
            var removed: [BlobDigest] = []
            for tree in wanted {
                guard let record = records[tree.digest], record.serial == tree.serial,
                    recording[tree.digest] == nil
                else { continue }
                unlink(path(of: record))
                records[tree.digest] = nil
                removed.append(tree.digest)
            }
            if areLost, !removed.isEmpty { handler?(.lost(removed)) }
            return removed
        }
    }

    // MARK: Holds

    /// Keeps a tree's blobs until it is released as often; returns `false` when it is not stored.
    func hold(_ tree: BlobDigest) -> Bool {
        lock.withLock {
            guard records[tree] != nil else { return false }
            holds[tree, default: 0] += 1
            return true
        }
    }

    /// Ends one hold; returns whether nothing needs the tree any more.
    func release(_ tree: BlobDigest) -> Bool {
        lock.withLock {
            holds[tree] = holds[tree].flatMap { $0 > 1 ? $0 - 1 : nil }
            return holds[tree] == nil && records[tree] == nil
        }
    }

    // MARK: Queries

    subscript(tree: BlobDigest) -> StoredTree? { lock.withLock { records[tree] } }

    /// Whether a tree is stored or held.
    func isNeeded(_ tree: BlobDigest) -> Bool {
        lock.withLock { records[tree] != nil || holds[tree] != nil }
    }

    /// All trees that are stored or held.
    var needed: [BlobDigest] {
        lock.withLock { Array(records.keys) + holds.keys.filter { records[$0] == nil } }
    }

    private func announce(_ record: StoredTree) {
        var record = record
        lastSerial += 1
        record.serial = lastSerial
        records[record.digest] = record
        handler?(.stored(record))
    }

    private func path(of record: StoredTree) -> String {
        "\(directory.path(of: record.digest))-\(record.diskBytes)"
    }
}
