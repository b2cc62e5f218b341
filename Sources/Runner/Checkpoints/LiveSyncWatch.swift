import FileTrees
import Glibc
import Model

/// Stores a running task's files for live sync, once they are closed and no longer changing.
///
/// The `--checkpoint` folders are stored at the checkpoint interval, when all of them are quiet.
final class LiveSyncWatch: @unchecked Sendable {
    /// The delay between two scans of the open files.
    static let pause: Duration = .seconds(1)

    private let packer: LiveSyncPacker
    private let writers: LiveSyncWriters
    private let named: FolderActivity?
    /// When the `--checkpoint` folders must next be stored; only `store` accesses this.
    private var due: ContinuousClock.Instant

    init(_ packer: LiveSyncPacker, processes: @escaping @Sendable () -> [pid_t]) {
        self.packer = packer
        writers = LiveSyncWriters(of: packer.folder, processes: processes)
        named = packer.folder.namedPart.map { FolderActivity(of: $0, processes: processes) }
        due = .now + packer.folder.interval
    }

    /// Rescans for open files; blocks the thread.
    func glance(isStopping: Bool = false) {
        writers.look()
        if !isStopping { named?.glance() }
    }

    /// Stores the files for live sync, blocking while it waits for a quiet moment and reads them.
    ///
    /// - Parameters:
    ///   - previous: The tree that the core knows.
    ///   - quietTime: How long the named folders must have been quiet, until they are overdue.
    ///   - isCanceled: Aborts the read.
    ///   - isStopping: Whether a stop has begun, so that a closed file may be unfinished.
    /// - Returns: `nil` if a stop has begun.
    /// - Throws: An error for `CheckpointFailure.init(_:in:)`.
    func store(
        previous: BlobDigest?, quietTime: Duration, isCanceled: @escaping () -> Bool,
        isStopping: () -> Bool
    ) throws
        -> CheckpointResult?
    {
        let now = ContinuousClock.now
        let isOverdue = now >= due + packer.folder.interval
        let first = try packer.look(open: writers.look())
        let namedLook = now >= due ? try named?.look() : nil
        if namedLook == nil, packer.folder.isStored(first.version, as: previous) {
            return .unchanged
        }
        var obstacle = namedLook.flatMap {
            Self.obstacle($0, quietTime: isOverdue ? .zero : quietTime)
        }
        usleep(UInt32(CheckpointPacker.quietTimeMin.nanoseconds / 1_000))
        let result = try packer.store(
            after: first, named: obstacle == nil ? namedLook?.mapped : nil, previous: previous,
            isCanceled: isCanceled
        ) {
            if obstacle == nil, let namedLook, let after = try named?.look(),
                after.survey.fingerprint != namedLook.survey.fingerprint
                    || after.open != namedLook.open
            {
                obstacle = CheckpointFailure(.busy, detail: "it changed while it was read")
            }
            let busy = first.busyPaths(until: try packer.look(open: writers.look()))
            return isStopping()
                ? nil : LiveSyncPacker.Doubts(paths: busy, hasNamed: obstacle != nil)
        }
        guard let result, namedLook != nil else { return result }
        guard let obstacle else {
            due = .now + packer.folder.interval
            return result
        }
        // A reply holds either new files or a warning, so warn only if nothing changed.
        let isTold = result == .unchanged && (isOverdue || obstacle.cause != .busy)
        return isTold ? .notStored(obstacle) : result
    }

    private static func obstacle(_ look: FolderActivity.Look, quietTime: Duration)
        -> CheckpointFailure?
    {
        if let file = look.open.unfinished { return .busy(file, "is open for writing") }
        if let flaw = LiveSyncPacker.flaw(in: look.survey) { return flaw }
        guard look.quietTime < quietTime, let file = look.survey.latestChange?.path else {
            return nil
        }
        return .busy(file, "changed last")
    }
}
