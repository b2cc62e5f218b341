import CShims
import Dispatch
import Foundation
import Glibc
import Model

/// Logs after their container's end: stored as trees, and deleted from the node in time.
extension ContainerRunner {
    /// How long a monitor may take to write the last output of a container that was destroyed.
    private static let flushTimeMillisecondsMax: Int32 = 2_000
    /// How often ended logs and kept folders are looked after, in seconds.
    private static let expiryIntervalSeconds = 10.0

    /// Stores a container's log; `nil` when it is empty, or could not be stored.
    func storeLog(_ paths: ContainerPaths) -> FileTree? {
        // The monitor writes the exit file after the last output.
        if !Files.exists(paths.exitFile), Files.exists(paths.startedMark) { awaitMonitor(paths) }
        guard LogReader(directory: paths.log).sizeBytes > 0 else { return nil }
        defer { rotation.async { [self] in trim(paths.id) } }
        return logPacker.store(paths) { rotation.sync {} }
    }

    private func awaitMonitor(_ paths: ContainerPaths) {
        guard let monitor = monitor(of: paths) else { return }
        var polled = pollfd(fd: magpie_pidfd_open(monitor), events: Int16(POLLIN), revents: 0)
        guard polled.fd >= 0 else { return }
        defer { close(polled.fd) }
        while poll(&polled, 1, ContainerRunner.flushTimeMillisecondsMax) < 0, errno == EINTR {}
    }

    /// Starts the timer that deletes expired logs, and kept folders that fill the disk.
    func startExpiring() {
        let timer = DispatchSource.makeTimerSource(queue: DispatchQueue(label: "magpie.expiry"))
        let interval = ContainerRunner.expiryIntervalSeconds
        timer.schedule(deadline: .now() + interval, repeating: interval)
        timer.setEventHandler { [weak self] in
            self?.expireLogs(at: WallTime(milliseconds: Int64(time(nil)) * 1_000))
            self?.workFolders.freeDiskSpace(olderThan: WorkFolders.fullDiskTimeMax)
        }
        timer.resume()
        expiryTimer = timer
    }

    /// Deletes the raw logs that are due at this time.
    func expireLogs(at now: WallTime) {
        let deleted = endedLogs.expire(at: now) { id in
            lock.withLock { logFollowers.place(in: id, at: .now) != nil }
        }
        for id in deleted {
            retainedLogs.forget(id)
            // A late command may have made an entry, which nothing else would remove.
            if entry(id)?.isCreated == false { forget(id) }
            lock.withLock { logFollowers.forget(id) }
        }
    }
}
