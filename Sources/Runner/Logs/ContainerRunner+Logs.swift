import CShims
import Dispatch
import Foundation
import Glibc
package import Model

/// Logs: read while they are written, and kept within their bound.
extension ContainerRunner {
    /// Reads a container's log, and waits for output when there is none yet.
    ///
    /// - Returns: `nil` when there is no such log, or it has expired and is left to its tree.
    package func readLog(
        _ id: ContainerID, from start: LogStart, waitAtMost: Duration
    ) async -> LogChunk? {
        let clock = ContinuousClock()
        let end = clock.now + waitAtMost
        var start = start
        var begin: LogCursor?
        while true {
            let seen = logChanges.count(of: id)
            let place = start
            guard var chunk = await onThread({ [self] in readLogOnce(id, from: place) }) else {
                return nil
            }
            lock.withLock { logFollowers.read(chunk, of: id, from: place, at: clock.now) }
            // Several looks are one excerpt, as long as nothing is missing between them.
            if let begin, chunk.begin == start.fallback { chunk.begin = begin }
            begin = chunk.begin
            let isWaitOver = clock.now >= end || Task.isCancelled
            if !chunk.entries.isEmpty || chunk.isEnd || isWaitOver { return chunk }
            // What was counted from the end is settled by the first look.
            if case .newest = start {
                start = .newest(after: chunk.next)
            } else {
                start = .at(chunk.next)
            }
            await logChanges.wait(for: id, since: seen, atMost: end - clock.now)
        }
    }

    private func readLogOnce(_ id: ContainerID, from start: LogStart) -> LogChunk? {
        let directory = ContainerPaths(id, configuration).log
        let chunk = LogReader(directory: directory).read(from: start, isOver: isOver(id))
        // Checked afterwards, since it may be removed meanwhile. One that is being made will have a log.
        if Files.isDirectory(directory) || entry(id)?.expectsLog == true { return chunk }
        guard endedLogs.wasEmpty(id) else { return nil }
        return LogChunk(entries: [], begin: .beginning, next: .beginning, isEnd: true)
    }

    /// Whether nothing more will be written into a container's log, also where the disk has not taken
    /// in the mark that says so.
    private func isOver(_ id: ContainerID) -> Bool {
        if let entry = entry(id), entry.isCreated || entry.hasEnded { return entry.hasEnded }
        // A bundle is made before its log: one that is missing was removed, or the machine has restarted.
        let paths = ContainerPaths(id, configuration)
        return Files.exists(paths.log) && !Files.exists(paths.bundle)
    }

    /// Files are read on threads that may block.
    private func onThread<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        await withCheckedContinuation { continuation in
            pool.async { continuation.resume(returning: body()) }
        }
    }

    /// A log has grown; on the watcher's thread.
    func logChanged(_ id: ContainerID) {
        logChanges.tell(id)
        guard let size = LogReader.size(of: "\(ContainerPaths(id, configuration).log)/log"),
            size > configuration.logSegmentSizeBytesMax || logReserves.isLow(id, sizeBytes: size)
        else { return }
        // One that can't be rotated stays large, and goes on changing.
        guard lock.withLock({ logsToRotate.insert(id).inserted }) else { return }
        rotation.async { [self] in
            _ = lock.withLock { logsToRotate.remove(id) }
            rotateIfDue(id)
        }
    }

    /// Begins the error output of a container that is made, and not yet started, with a warning.
    func warn(_ text: String, in paths: ContainerPaths) {
        let path = "\(paths.log)/log"
        let file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
        guard file >= 0 else { return }
        defer { close(file) }
        let time = Date().ISO8601Format().dropLast() + ".000000000+00:00"
        try? Files.write(Array("\(time) stderr F magpie: \(text)\n".utf8), to: file, named: path)
    }

    /// Keeps room on the disk for a log whose program is about to run.
    func reserveLog(of id: ContainerID) {
        logReserves.begin(id)
        rotation.async { [self] in _ = logReserves.renew(ContainerPaths(id, configuration)) }
    }

    /// The monitor has written its last: marks a gap at the end, and notes any gap for `status`.
    func closeLog(_ paths: ContainerPaths) {
        guard !logReserves.isWhole(paths) else { return }
        let reader = LogReader(directory: paths.log)
        let hadGap = rotation.sync {
            let isCut = logReserves.renew(paths) || LogGap.hasTornEnd(reader)
            if isCut, !LogGap.isMarked(in: reader) {
                _ = LogGap.mark(in: paths.log, after: reader.segments.current)
            }
            defer { logReserves.end(paths.id) }
            return isCut || logReserves.hadGap(paths.id)
        }
        guard hadGap, entry(paths.id)?.hasEnded == false else { return }
        tell.yield((paths.id, .noted("some of its output is missing: the node's disk was full")))
    }

    /// A program starts: whoever follows its log comes now.
    func expectFollowers(of id: ContainerID) {
        lock.withLock { logFollowers.expect(in: id, at: .now, isAwaited: true) }
    }

    /// This daemon starts: whoever follows a log comes again, which matters where it may be trimmed.
    func expectFollowersAgain(of id: ContainerID) {
        let reader = LogReader(directory: ContainerPaths(id, configuration).log)
        let size = reader.files.size(of: "log") ?? 0
        let isLarge =
            size > configuration.logSegmentSizeBytesMax || !reader.segments.rotated.isEmpty
        guard isLarge || !reader.hasEnded else { return }
        lock.withLock {
            logFollowers.expect(in: id, at: .now)
            logFollowers.note(id, isLarge: isLarge)
        }
    }

    // MARK: Rotation

    /// Looks after all logs now and then: whatever was missed is made up for.
    func startRotating() {
        let timer = DispatchSource.makeTimerSource(queue: rotation)
        timer.schedule(deadline: .now() + 1, repeating: 1)
        timer.setEventHandler { [weak self] in self?.rotateLogs() }
        timer.resume()
        rotationTimer = timer
    }

    private func rotateLogs() {
        let running = lock.withLock { entries.filter { $0.value.isStarted && !$0.value.hasEnded } }
        for id in running.keys.sorted() { rotateIfDue(id) }
        for id in lock.withLock({ logFollowers.expire(at: .now) }) { trim(id) }
    }

    /// Rotates a log that has grown too large or has lost output; the monitor opens a new file on request.
    private func rotateIfDue(_ id: ContainerID) {
        let paths = ContainerPaths(id, configuration)
        guard let entry = entry(id), !entry.hasEnded else { return }
        // Once the program is gone its monitor hears no request, and notes the end only when nothing comes
        // for a moment: what was left behind may write on and on, and ends here.
        if let program = entry.program, Glibc.kill(program, 0) != 0, errno == ESRCH {
            sandbox(of: paths)?.kill()
            return
        }
        let reader = LogReader(directory: paths.log)
        var hasGap = logReserves.renew(paths)
        if hasGap, LogGap.isMarked(in: reader) {
            logReserves.rotated(id, hasMarkedGap: true)
            hasGap = false
        }
        guard let size = reader.files.size(of: "log"),
            hasGap || size > configuration.logSegmentSizeBytesMax
        else { return }
        let control = open("\(paths.bundle)/ctl", O_WRONLY | O_NONBLOCK | O_CLOEXEC)
        guard control >= 0 else { return }
        defer { close(control) }
        // The monitor dies when it can't make its next file, which it opens by this name: it finds one.
        // Without it, on a disk that takes in no more files, the log is kept within its bound as it is.
        let next = open("\(paths.log)/log.tmp", O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard next >= 0 else { return trim(id) }
        close(next)
        let segment = reader.segments.current
        let rotated = "\(paths.log)/log.\(segment)"
        let isMarked = hasGap && LogGap.mark(in: paths.log, after: segment)
        guard isMarked || !hasGap && rename("\(paths.log)/log", rotated) == 0 else {
            return trim(id)
        }
        let request = Array("2 0 0\n".utf8)
        // The monitor may end just now.
        magpie_block_broken_pipes()
        guard write(control, request, request.count) == request.count else {
            // The monitor was not told, and writes on into the old file.
            if isMarked { unlink("\(paths.log)/log.\(segment + 2)") }
            rename(rotated, "\(paths.log)/log")
            return
        }
        logReserves.rotated(id, hasMarkedGap: isMarked)
        trim(id)
    }

    /// Removes what is more than a log may hold, oldest first.
    ///
    /// What somebody has yet to read stays, as long as that has a bound of its own and the disk room.
    func trim(_ id: ContainerID, toAtMost bound: UInt64 = .max) {
        guard !logPacker.isPacking(id) else { return }
        let paths = ContainerPaths(id, configuration)
        let directory = paths.log
        let reader = LogReader(directory: directory)
        let segments = reader.segments
        // The one that the monitor writes has its room beside the others, unless it has outgrown that.
        let size = reader.files.size(of: "log") ?? 0
        let isWritten =
            entry(id)?.hasEnded == false && size <= configuration.logSegmentSizeBytesMax
            && bound == .max
        let files = (segments.rotated + (isWritten ? [] : [segments.current])).map { segment in
            let path = "\(directory)/\(reader.name(of: segment, in: segments))"
            return (segment: segment, path: path, sizeBytes: LogReader.size(of: path) ?? 0)
        }
        let memberCount = paths.memberCount.flatMap { hasRoomForLargeLogs ? $0 : nil }
        let usual =
            configuration.logSizeBytesMax(memberCount: memberCount)
            - (isWritten ? configuration.logSegmentSizeBytesMax : 0)
        var left = usual
        let (place, isOnlyAwaited) = lock.withLock {
            (logFollowers.place(in: id, at: .now), logFollowers.isOnlyAwaited(in: id, at: .now))
        }
        if let place {
            let unread = files.reduce(0) { $0 + ($1.segment < place.segment ? 0 : $1.sizeBytes) }
            if unread > left, hasRoomForLargeLogs {
                let awaited =
                    isOnlyAwaited ? left + RunnerConfiguration.logAwaitedSizeBytesMax : .max
                left = max(left, min(unread, awaited, configuration.logUnreadSizeBytesMax))
            }
        }
        left = min(left, bound)
        lock.withLock { logFollowers.note(id, isLarge: left > usual) }
        // The monitor writes into the segment that was rotated last until it has opened the next.
        let newest = reader.files.size(of: "log") == nil ? segments.rotated.suffix(2).first : nil
        let firstOpen = Files.exists(paths.exitFile) ? .max : newest ?? segments.current
        for file in files.reversed() {
            if file.segment < firstOpen { LogReserves.release(file.path) }
            if left == 0, file.segment == segments.rotated.last {
                // Its name gives the current segment its number.
                truncate(file.path, 0)
            } else if left == 0 {
                Files.remove(file.path)
            } else if file.sizeBytes > left {
                // One that grew while nobody rotated it: its head becomes a hole.
                magpie_punch_hole(file.path, file.sizeBytes - left)
                left = 0
            } else {
                left -= file.sizeBytes
            }
        }
    }

    /// Whether the disk can hold more than a task's share: unread output, or that of many members.
    private var hasRoomForLargeLogs: Bool {
        guard let space = DiskSpace(of: configuration.dataDirectory) else { return false }
        // Well before a task would be stopped for it.
        let floor = DiskLedger.bytes(total: space.totalSizeBytes).floor
        return space.sizeBytes >= max(RunnerConfiguration.logRoomBytesMin, 2 * floor)
    }
}
