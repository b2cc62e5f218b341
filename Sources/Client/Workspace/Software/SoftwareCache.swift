import Console
import FileTrees
import Foundation
import Glibc
import Model
import OperatingSystem

/// The client's cache for one installed folder: its latest tree and its bytecode.
///
/// Losing it only costs time. A file lock makes concurrent clients compile and send only once.
final class SoftwareCache: Sendable {
    /// The tree last uploaded for an installed folder, and that upload's notices.
    struct Record: Sendable {
        let tree: FileTree
        let notices: [String]
    }

    /// The maximum number of caches; the least recently used are evicted.
    static let countMax = 32
    /// How long a client waits for another before it says so; a first upload takes a while.
    private static let quietWait: Duration = .seconds(30)

    private let path: String
    private let lock: Descriptor

    /// Opens or creates the cache in this directory, waiting for other clients; blocks the thread.
    init?(at path: String) {
        self.path = path
        mkdir(path, 0o700)
        guard let lock = Descriptor(path: path, O_DIRECTORY) else { return nil }
        let wait = LockWait(for: "another upload of this environment", quietTime: Self.quietWait)
        while !Self.lock(lock) {
            wait.tell(LockPlace(path: path))
            usleep(10_000)
        }
        self.lock = lock
        futimens(lock.number, nil)
    }

    /// The folder of `.pyc` files.
    var bytecodePath: String { "\(path)/bytecode" }

    /// The tree last uploaded for this folder, if the folder still has the same `fingerprint`.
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

    /// Writes the file list for the bytecode compiler, and returns its path.
    func write(listing: [UInt8]) -> String? { write(listing, to: "listing") }

    /// Evicts a directory's caches beyond `countMax`, except those in use.
    static func prune(in directory: String) {
        let caches = LocalPath(directory).entries.map {
            (path: $0, time: Files.target($0)?.modifiedNanoseconds ?? 0)
        }
        for cache in caches.sorted(by: { $0.time > $1.time }).dropFirst(countMax) {
            guard let folder = Descriptor(path: cache.path, O_DIRECTORY), lock(folder) else {
                continue
            }
            try? FileManager.default.removeItem(atPath: cache.path)
            folder.close()
        }
    }

    private func write(_ bytes: [UInt8], to name: String) -> String? {
        let file = "\(path)/\(name)"
        return (try? Data(bytes).write(to: URL(filePath: file), options: .atomic)).map { file }
    }

    /// Takes a cache's lock; `false` if another client has it.
    private static func lock(_ folder: Descriptor) -> Bool {
        // On a file system without locks, clients may do the same work twice.
        flock(folder.number, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK
    }
}
