import FileTrees
import Glibc
import Synchronization

/// Tracks which outputs a job has open for writing; one that stays open counts as a log, as a trajectory is.
final class OutputsWatch: Sendable {
    private let folder: CheckpointFolder
    private let writers: LiveSyncWriters
    /// Since when each file has been open.
    private let opened: Mutex<[TreePath: ContinuousClock.Instant]>

    init(of folder: CheckpointFolder, processes: @escaping @Sendable () -> [pid_t]) {
        (self.folder, writers) = (folder, LiveSyncWriters(of: folder, processes: processes))
        let long = ContinuousClock.now - folder.interval
        opened = Mutex(
            Dictionary(uniqueKeysWithValues: Self.lastingPaths(in: folder).map { ($0, long) }))
    }

    /// The files that had been open for half a checkpoint interval, at the last scan before any stop.
    static func lastingPaths(in folder: CheckpointFolder) -> Set<TreePath> {
        let bytes = Files.read(file(in: folder)) ?? []
        return Set(bytes.split(separator: 0).compactMap { TreePath(valid: Array($0)) })
    }

    /// Scans for the files that are now open for writing; blocks the thread.
    @discardableResult
    func look() -> Set<TreePath> {
        let (open, now) = (writers.look(), ContinuousClock.now)
        opened.withLock { opened in
            opened = Dictionary(uniqueKeysWithValues: open.map { ($0, opened[$0] ?? now) })
            let lasting = Set(opened.filter { now - $1 >= folder.interval / 2 }.keys)
            // A scan just after a kill finds nothing open.
            guard !open.isEmpty, folder.stopTime == nil, lasting != Self.lastingPaths(in: folder)
            else { return }
            try? Files.replace(Self.file(in: folder), with: lasting.flatMap { $0.bytes + [0] })
        }
        return open
    }

    private static func file(in folder: CheckpointFolder) -> String { "\(folder.records)/lasting" }
}
