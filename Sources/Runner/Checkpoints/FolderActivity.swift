import FileTrees
import Glibc
import Model
import Synchronization

/// Looks at a running task's checkpoint folder, and tells from successive looks what it is doing there.
final class FolderActivity: Sendable {
    /// What one look has found.
    struct Look {
        /// With the open files set aside.
        let survey: FolderSurvey
        let open: OpenFileRecord
        let mapped: Set<TreePath>
        /// For how long nothing but logs has changed.
        let quietTime: Duration
    }

    private struct OpenFile {
        var status: FileStatus
        var since: ContinuousClock.Instant
    }

    private struct History {
        var files: [TreePath: OpenFile] = [:]
        var record: OpenFileRecord
        /// The last fingerprint, and since when it was seen.
        var unchanged: (fingerprint: BlobDigest, since: ContinuousClock.Instant)?
        /// When a file that was no log was last found to have been closed.
        var closed: ContinuousClock.Instant?
    }

    private let folder: CheckpointFolder
    private let processes: @Sendable () -> [pid_t]
    private let history: Mutex<History>

    init(of folder: CheckpointFolder, processes: @escaping @Sendable () -> [pid_t]) {
        (self.folder, self.processes) = (folder, processes)
        history = Mutex(History(record: folder.openFiles))
    }

    /// Follows the open files, and walks the folder only if there are any; blocks.
    func glance() {
        let isIdle = history.withLock { $0.record == OpenFileRecord() }
        if isIdle, OpenWriters(among: processes(), in: folder).paths.isEmpty { return }
        _ = try? look()
    }

    /// Blocks.
    func look() throws -> Look {
        try history.withLock { history in
            let writers = OpenWriters(among: processes(), in: folder)
            let seenNanoseconds = FolderSurvey.nowNanoseconds
            let survey = try folder.survey(settingAside: writers.paths)
            let now = ContinuousClock.now
            var record = follow(survey.setAside, at: now, &history)
            if record.unfinished != nil { record.seenNanoseconds = seenNanoseconds }
            if record.unfinished == nil, history.record.unfinished != nil { history.closed = now }
            if record != history.record { folder.record(record) }
            history.record = record
            if history.unchanged?.fingerprint != survey.fingerprint {
                history.unchanged = (survey.fingerprint, now)
            }
            // The second measure holds when the wall clock was set back.
            let quietTime = max(
                .nanoseconds(seenNanoseconds - (survey.latestChange?.nanoseconds ?? 0)),
                now - (history.unchanged?.since ?? now))
            return Look(
                survey: survey, open: record, mapped: writers.mapped,
                quietTime: history.closed.map { min(quietTime, now - $0) } ?? quietTime)
        }
    }

    /// A file that was replaced, or has shrunk, was reopened.
    private func follow(
        _ open: [TreePath: FileStatus], at now: ContinuousClock.Instant, _ history: inout History
    ) -> OpenFileRecord {
        var files: [TreePath: OpenFile] = [:]
        var record = OpenFileRecord()
        for (path, status) in open.sorted(by: { $0.key < $1.key }) {
            var since = now
            if let known = history.files[path] {
                if known.status.inode == status.inode, known.status.sizeBytes <= status.sizeBytes {
                    since = known.since
                }
            } else if history.record.logs.contains(path) {
                // An earlier daemon has seen it.
                since = now - folder.interval
            }
            files[path] = OpenFile(status: status, since: since)
            if now - since >= folder.interval {
                record.logs.insert(path)
            } else {
                record.unfinished = record.unfinished ?? path
            }
        }
        history.files = files
        return record
    }
}
