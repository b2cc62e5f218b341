import Glibc
import Model
import Synchronization

/// Holds the raw logs of removed containers, and deletes them as `LogExpiry` decides.
final class EndedLogs: Sendable {
    /// The suffix of a log folder's name while it is being deleted.
    static let removedSuffix = ".removed"

    private let configuration: RunnerConfiguration
    private let packer: LogPacker
    private let empty: EmptyLogs
    private let expiry = Mutex(LogExpiry())

    init(_ configuration: RunnerConfiguration, packer: LogPacker) {
        self.configuration = configuration
        self.packer = packer
        empty = EmptyLogs(directory: "\(configuration.dataDirectory)/empty-logs")
    }

    func add(_ ids: [ContainerID]) {
        let logs = ids.compactMap { id -> LogExpiry.Log? in
            let paths = ContainerPaths(id, configuration)
            guard let ended = Files.written(paths.endedMark) ?? Files.written(paths.log) else {
                return nil
            }
            // Cap the size at the log's limit, since any excess is trimmed once followers have read
            // it.
            let usual = configuration.logSizeBytesMax(memberCount: paths.memberCount)
            let size = min(LogReader(directory: paths.log).sizeBytes, usual)
            return LogExpiry.Log(
                id: id, ended: ended, sizeBytes: size,
                isRedundant: size == 0 || Files.exists(paths.storedLogMark))
        }
        let sorted = logs.sorted { $0.ended < $1.ended }
        expiry.withLock { expiry in
            for log in sorted { expiry.add(log) }
        }
    }

    /// Deletes a log whose task is gone.
    func remove(_ id: ContainerID) {
        delete(ContainerPaths(id, configuration).log)
        expiry.withLock { $0.remove(id) }
        empty.remove(upTo: id)
    }

    /// Whether a log that has expired was empty.
    func wasEmpty(_ id: ContainerID) -> Bool { empty.contains(id) }

    /// Deletes the expired logs that nobody is reading; blocks the thread.
    ///
    /// - Returns: The logs that were deleted.
    func expire(at now: WallTime, isRead: (ContainerID) -> Bool) -> [ContainerID] {
        expiry.withLock { $0.takeDue(at: now) }.compactMap { log in
            let paths = ContainerPaths(log.id, configuration)
            guard Files.exists(paths.log) else { return nil }
            var log = log
            if !isRead(log.id) {
                // Check again that the log is stored: its tree may have been dropped.
                if !log.isRedundant
                    || (log.sizeBytes == 0 ? empty.add(log.id) : packer.isStored(paths))
                {
                    delete(paths.log)
                    return log.id
                }
                log.isRedundant = false
            }
            expiry.withLock { [log] in $0.add(log) }
            return nil
        }
    }

    /// Deletes a log atomically, so that no reader mistakes a part for the whole.
    private func delete(_ directory: String) {
        let away = directory + EndedLogs.removedSuffix
        Files.remove(rename(directory, away) == 0 ? away : directory)
    }
}
