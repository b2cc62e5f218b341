import FileTrees
import Glibc
import Synchronization

/// Tracks and records the files that a live-sync task has open for writing.
final class LiveSyncWriters: Sendable {
    private struct History {
        var latest: Set<TreePath>
        var recorded: Set<TreePath>
        /// The files open for writing when the task's stop began; they may be left incomplete.
        var atStop: Set<TreePath>?
    }

    private let folder: CheckpointFolder
    private let processes: @Sendable () -> [pid_t]
    private let history: Mutex<History>

    init(of folder: CheckpointFolder, processes: @escaping @Sendable () -> [pid_t]) {
        (self.folder, self.processes) = (folder, processes)
        let recorded = Self.recorded(in: folder)
        history = Mutex(History(latest: recorded, recorded: recorded))
    }

    /// The files that were open for writing when the task was stopped, or in the last two scans.
    ///
    /// One scan is not enough: the last may have run after the writer was killed.
    static func recorded(in folder: CheckpointFolder) -> Set<TreePath> {
        let bytes = Files.read(file(in: folder)) ?? []
        return Set(bytes.split(separator: 0).compactMap { TreePath(valid: Array($0)) })
    }

    /// Scans for the files that are now open for writing; blocks the thread.
    @discardableResult
    func look() -> Set<TreePath> {
        let open = OpenWriters(among: processes(), in: folder).paths
        history.withLock { history in
            if history.atStop == nil, folder.stopTime != nil { history.atStop = history.recorded }
            let record = open.union(history.latest).union(history.atStop ?? [])
            if record != history.recorded {
                try? Files.replace(Self.file(in: folder), with: record.flatMap { $0.bytes + [0] })
            }
            (history.latest, history.recorded) = (open, record)
        }
        return open
    }

    private static func file(in folder: CheckpointFolder) -> String {
        "\(folder.records)/desk-open"
    }
}
