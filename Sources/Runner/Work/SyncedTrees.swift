import CShims
import Dispatch
import Glibc
import Synchronization

/// Syncs unpacked trees in the background and marks them, so that they can be trusted after a reboot.
final class SyncedTrees: Sendable {
    /// The smallest tree worth an fsync; smaller ones are cheaper to unpack again after a reboot.
    static let sizeBytesMin: UInt64 = 64 << 20
    private static let mark = "synced"

    private let queue = DispatchQueue(label: "magpie.unpacked-sync")
    /// The folders that wait for a sync, and those of the sync that is under way.
    private let folders = Mutex<(waiting: Set<String>, syncing: Set<String>)>(([], []))

    /// Moves the trees that were synced to disk in an earlier boot to the current boot's directory.
    static func move(from earlier: String, to directory: String) {
        for key in Files.names(in: earlier) where Files.exists("\(earlier)/\(key)/\(mark)") {
            try? Files.makeDirectory(directory)
            rename("\(earlier)/\(key)", "\(directory)/\(key)")
        }
    }

    /// Syncs the folders of complete trees soon.
    func add(_ paths: [String]) {
        let unmarked = paths.filter { !Files.exists("\($0)/\(Self.mark)") }
        guard !unmarked.isEmpty else { return }
        folders.withLock { $0.waiting.formUnion(unmarked) }
        queue.async { [self] in sync() }
    }

    /// Durably removes a tree's synced marker; call it before deleting any of the tree's files.
    func remove(_ path: String) {
        folders.withLock {
            $0.waiting.remove(path)
            $0.syncing.remove(path)
            if unlink("\(path)/\(Self.mark)") == 0 { Self.flush(path) }
        }
    }

    private static func flush(_ path: String) {
        if let folder = try? Files.open(path) { fsync(folder.number) }
    }

    private func sync() {
        let first: String? = folders.withLock {
            ($0.syncing, $0.waiting) = ($0.waiting, [])
            return $0.syncing.first
        }
        // One `syncfs` is far quicker than an `fsync` for each of a million files.
        guard let first, let folder = try? Files.open(first),
            magpie_sync_filesystem(folder.number) == 0
        else { return }
        folders.withLock {
            for path in $0.syncing {
                try? Files.write([], to: "\(path)/\(Self.mark)")
                Self.flush(path)
            }
            $0.syncing = []
        }
    }
}
