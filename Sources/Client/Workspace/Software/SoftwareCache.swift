import Console
import Foundation
import Glibc
import Model
import OperatingSystem

/// What the client keeps for one installed folder: its latest tree, and its bytecode.
///
/// It only saves time. One client uses it at a time, so that many at once compile and send only once.
final class SoftwareCache: Sendable {
    /// A tree that was sent.
    struct Record: Sendable {
        let tree: FileTree
        /// What was said about its omissions.
        let notices: [String]
    }

    /// Beyond this many, those that were used longest ago are removed.
    static let countMax = 32

    private let path: String
    private let lock: Descriptor

    /// Opens or creates the cache in this directory, waiting for other clients; blocks.
    init?(at path: String) {
        self.path = path
        mkdir(path, 0o700)
        guard let lock = Self.lock(path, waits: true) else { return nil }
        self.lock = lock
        futimens(lock.number, nil)
    }

    /// The folder of `.pyc` files.
    var bytecodePath: String { "\(path)/bytecode" }

    /// The tree that was sent when the folder had this fingerprint.
    func record(for fingerprint: BlobDigest?) -> Record? {
        let lines = LocalPath("\(path)/tree").lines
        guard lines.count >= 4, lines[0] == fingerprint?.description,
            let digest = BlobDigest(lines[1]), let sizeBytes = UInt64(lines[2]),
            let entryCount = UInt64(lines[3])
        else { return nil }
        return Record(
            tree: FileTree(digest: digest, sizeBytes: sizeBytes, entryCount: entryCount),
            notices: Array(lines[4...]))
    }

    func keep(_ record: Record, for fingerprint: BlobDigest) {
        let tree = record.tree
        let lines = ["\(fingerprint)", "\(tree.digest)", "\(tree.sizeBytes)", "\(tree.entryCount)"]
        _ = write(Array((lines + record.notices).joined(separator: "\n").utf8), to: "tree")
    }

    /// Stores a list for another program, and returns its path.
    func write(listing: [UInt8]) -> String? { write(listing, to: "listing") }

    /// Enforces the limit among the caches in a directory; those in use stay.
    static func prune(in directory: String) {
        let caches = LocalPath(directory).entries.map {
            (path: $0, time: Files.target($0)?.modifiedNanoseconds ?? 0)
        }
        for cache in caches.sorted(by: { $0.time > $1.time }).dropFirst(countMax) {
            guard let lock = lock(cache.path, waits: false) else { continue }
            try? FileManager.default.removeItem(atPath: cache.path)
            lock.close()
        }
    }

    private func write(_ bytes: [UInt8], to name: String) -> String? {
        let file = "\(path)/\(name)"
        return (try? Data(bytes).write(to: URL(filePath: file), options: .atomic)).map { file }
    }

    private static func lock(_ path: String, waits: Bool) -> Descriptor? {
        guard let folder = Descriptor(path: path, O_DIRECTORY) else { return nil }
        // On a file system without locks, clients may do the same work twice.
        let isLocked = flock(folder.number, waits ? LOCK_EX : LOCK_EX | LOCK_NB) == 0
        return isLocked || errno != EWOULDBLOCK ? folder : nil
    }
}
