import FileTrees
import Model

/// One metadata-only scan of the files that live sync stores individually.
struct LiveSyncScan {
    /// The status of each path that the task wrote; a folder's size and times are redundant, so
    /// they are set to zero.
    private var entries: [TreePath: FileStatus] = [:]
    /// The files that are open for writing.
    let open: Set<TreePath>
    /// A digest of the scanned metadata, which reflects all changes except writes to `open` files.
    let version: BlobDigest

    /// Scans the files that the task wrote, skipping the folders listed in `whole`.
    init(of work: WorkFolder, without whole: [TreePath], open: Set<TreePath>) throws {
        var (entries, hasher) = ([TreePath: FileStatus](), BlobHasher())
        var options = PackOptions()
        options.isUntrusted = true
        options.filter = { path, found in
            guard !whole.contains(path) else { return .skip }
            var status = found
            if status.kind == .folder || open.contains(path) {
                (status.sizeBytes, status.modifiedNanoseconds, status.changedNanoseconds) = (
                    0, 0, 0
                )
            }
            entries[path] = status
            var stamp = ByteWriter()
            stamp.blob(path.bytes)
            for number in [status.inode, status.sizeBytes, UInt64(status.mode)] {
                stamp.varint(number)
            }
            stamp.signed(status.changedNanoseconds)
            hasher.update(stamp.bytes)
            return .include
        }
        _ = try TreePacker.measure([PackSource(path: work.root)], options: work.confined(options))
        (self.entries, self.open, version) = (entries, open, hasher.digest())
    }

    /// The paths that are open in this scan or in `later`, or that differ between the two scans.
    func busyPaths(until later: LiveSyncScan) -> Set<TreePath> {
        let changed = entries.filter { later.entries[$0.key] != $0.value }.keys
        let new = later.entries.keys.filter { entries[$0] == nil }
        return open.union(later.open).union(changed).union(new)
    }

    /// The regular files.
    var files: [TreePath: FileStatus] { entries.filter { $1.kind == .file } }

    func hasFile(_ path: TreePath) -> Bool { entries[path]?.kind == .file }

    /// The regular files that have changed at or after a time.
    func files(changedSince time: WallTime) -> [TreePath] {
        entries.filter {
            $0.value.kind == .file
                && WallTime(milliseconds: $0.value.changedNanoseconds / 1_000_000) >= time
        }.map(\.key)
    }
}
