import FileTrees
import Glibc
import Model

/// Adds a job's other outputs to its checkpoint; it never fails the checkpoint.
///
/// A log is taken as it is, and any other file that may be half-written keeps its last version.
struct OutputsPacker: Sendable {
    /// A checkpoint with the outputs.
    struct Packed {
        let tree: FileTree
        /// Names what did not fit.
        var remark: CheckpointRemark?
        /// Whether no file had to keep its last version.
        var isCurrent = false
    }

    private let files: LiveSyncPacker
    private let blobs: BlobStore
    /// Finds the files that may be half-written, given a scan from before the read.
    private let doubts: @Sendable (LiveSyncScan) throws -> Set<TreePath>
    /// Finds the files that are open for writing.
    private let open: @Sendable () -> Set<TreePath>
    private let isFinal: Bool

    /// The outputs may take this part of the room on the node's disk.
    private static let roomShare: UInt64 = 4
    /// The most files; the checkpoint's own must fit beside them.
    private static let fileCountMax = Int(TreeLimits.entryCountMax / 4)
    /// How much of a file shows whether it is text.
    private static let sampleSizeBytes = 4_096

    /// Makes a packer for a running task.
    init(_ files: LiveSyncPacker, _ packer: CheckpointPacker, watch: OutputsWatch) {
        (self.files, blobs, isFinal, open) = (files, packer.blobs, false, watch.look)
        doubts = { first in first.busyPaths(until: try files.look(open: watch.look())) }
    }

    /// Makes a packer for a container that has ended; `nil` unless its checkpoints have outputs.
    init?(
        ending folder: CheckpointFolder, _ packer: CheckpointPacker, _ request: CheckpointRequest,
        _ paths: ContainerPaths
    ) {
        guard let files = folder.outputsPart.flatMap({ LiveSyncPacker($0, packer) }) else {
            return nil
        }
        (self.files, blobs, isFinal) = (files, packer.blobs, true)
        open = { files.openAtEnd(request, paths) }
        doubts = { files.doubtsAtEnd(in: $0, request, paths) }
    }

    /// Returns `named` with the outputs; if those cannot be stored, with the ones of the last checkpoint.
    func add(
        to named: FileTree, into writer: TreeWriter, _ options: PackOptions, previous: BlobDigest?
    ) -> Packed {
        let before = files.latestTree(previous)
        defer { withExtendedLifetime(before) {} }
        let old = before.flatMap { try? FileListing($0.tree, from: $0.reader) } ?? FileListing()
        func joined(_ outputs: FileListing) throws -> FileTree {
            var all = outputs
            all.take(
                Set(files.namedPaths), from: try FileListing(named.digest, from: blobs.treeSource))
            return try all.write(into: writer)
        }
        do {
            let (first, lasting) = (
                try files.look(open: open()), OutputsWatch.lastingPaths(in: files.folder)
            )
            let surplus = surplus(
                among: currentSizes(of: first), beside: old,
                max: options.sizeBytesMax.less(named.sizeBytes))
            var logs: [TreePath: Bool] = [:]
            func isLog(_ path: TreePath) -> Bool {
                if logs[path] == nil { logs[path] = lasting.contains(path) || looksLikeLog(path) }
                return logs[path] == true
            }
            var own = options
            own.uncachedPaths = first.open
            var outputs = try files.packLoose(
                without: surplus.union(first.open.filter { !isLog($0) }), into: writer, own)
            let busy = try doubts(first).filter {
                first.hasFile($0) ? !isLog($0) : outputs.items[$0]?.entry.kind == .file
            }
            outputs.take(busy.union(surplus), from: old)
            outputs.markUnfinished(isFinal ? busy : [])
            let tally = surplus.sorted().reduce(into: PathTally()) { $0.add($1) }
            return Packed(
                tree: try joined(outputs),
                remark: tally.text.map {
                    CheckpointRemark(.outputsLeftOut, detail: "\($0) did not fit")
                },
                isCurrent: busy.isEmpty)
        } catch {
            return Packed(
                tree: (try? joined(old)) ?? named,
                remark: CheckpointRemark(.outputsLeftOut, detail: files.folder.work.describe(error))
            )
        }
    }

    /// The sizes of the scanned files; a scan leaves out those of open ones.
    private func currentSizes(of scan: LiveSyncScan) -> [TreePath: UInt64] {
        let root = Descriptor(path: files.folder.work.root, O_DIRECTORY)
        return scan.files.reduce(into: [:]) { sizes, file in
            let opened =
                scan.open.contains(file.key)
                ? root?.openInside(FileName(file.key.bytes), O_NONBLOCK | O_NOFOLLOW) : nil
            sizes[file.key] = opened?.rawStatus.map { UInt64($0.st_size) } ?? file.value.sizeBytes
        }
    }

    /// The largest files, for which there is no room.
    private func surplus(
        among sizes: [TreePath: UInt64], beside old: FileListing, max limit: UInt64
    ) -> Set<TreePath> {
        let storedBytes = sizes.keys.reduce(0) { $0 + (old.items[$1]?.entry.sizeBytes ?? 0) }
        let freeBytes = DiskSpace(of: files.folder.work.directory)?.sizeBytes ?? limit
        var roomBytes = min(limit, (freeBytes + storedBytes) / Self.roomShare)
        let ranked = sizes.sorted { ($0.value, $0.key) < ($1.value, $1.key) }
        let fitting = ranked.prefix(Self.fileCountMax).prefix { _, sizeBytes in
            defer { roomBytes = roomBytes.less(sizeBytes) }
            return sizeBytes <= roomBytes
        }
        return Set(ranked.dropFirst(fitting.count).map(\.key))
    }

    /// Whether a file is text, or TensorBoard's; the beginning of either is of use.
    private func looksLikeLog(_ path: TreePath) -> Bool {
        if path.name.contains("tfevents".utf8) { return true }
        let root = Descriptor(path: files.folder.work.root, O_DIRECTORY)
        let start = root?.openInside(FileName(path.bytes), O_NONBLOCK | O_NOFOLLOW)?.read(
            offset: 0, limit: Self.sampleSizeBytes)
        return start.map { !$0.isEmpty && !$0.contains(0) } ?? false
    }
}
