import CShims
import Dispatch
import Glibc
import Model
import Synchronization

/// Rotates and trims logs, keeps output that followers have not read, and marks lost output.
final class LogRotator: Sendable {
    private struct SegmentFile {
        let segment: UInt32
        let path: String
        let sizeBytes: UInt64
    }

    private let configuration: RunnerConfiguration
    private let lifecycle: @Sendable (ContainerID) -> ContainerStateMachine
    private let packer: LogPacker
    private let reserves: LogReserves
    private let queue = DispatchQueue(label: "magpie.rotation")
    private let followers = Mutex(LogFollowers())
    /// The large logs that are queued for rotation.
    private let due = Mutex<Set<ContainerID>>([])

    init(
        _ configuration: RunnerConfiguration, packer: LogPacker,
        lifecycle: @escaping @Sendable (ContainerID) -> ContainerStateMachine
    ) {
        (self.configuration, self.packer, self.lifecycle) = (configuration, packer, lifecycle)
        reserves = LogReserves(segmentSizeBytes: configuration.logSegmentSizeBytesMax)
    }

    /// Starts a timer that checks all logs every second, to catch up on missed events.
    func makeTimer(running: @escaping @Sendable () -> [ContainerID]) -> any DispatchSourceTimer {
        queue.timer(everySeconds: 1) { [self] in
            for id in running() { rotateIfDue(id) }
            for id in withFollowers({ $0.expire(at: .now) }) { trim(id) }
        }
    }

    /// Reads or changes the table of log followers.
    func withFollowers<Value: Sendable>(_ body: (inout LogFollowers) -> Value) -> Value {
        followers.withLock { body(&$0) }
    }

    /// Queues a rotation check if a log has grown too large, or is low on preallocated space.
    func changed(_ id: ContainerID) {
        guard let size = Files.size("\(ContainerPaths(id, configuration).log)/log"),
            size > configuration.logSegmentSizeBytesMax || reserves.isLow(id, sizeBytes: size)
        else { return }
        // Queue each log only once, since a log that cannot be rotated gets here on every write.
        guard due.withLock({ $0.insert(id).inserted }) else { return }
        queue.async { [self] in
            _ = due.withLock { $0.remove(id) }
            rotateIfDue(id)
        }
    }

    /// Preallocates disk space for a log whose program is about to run.
    func reserve(_ id: ContainerID) {
        reserves.begin(id)
        queue.async { [self] in _ = reserves.renew(ContainerPaths(id, configuration)) }
    }

    /// Finalizes a log, marking any output lost at its end; returns whether the log has a gap.
    func finish(_ paths: ContainerPaths) -> Bool {
        guard !reserves.isWhole(paths) else { return false }
        let reader = LogReader(directory: paths.log)
        return queue.sync {
            let isCut = reserves.renew(paths) || LogGap.hasTornEnd(reader)
            if isCut, !LogGap.isMarked(in: reader) {
                _ = LogGap.mark(in: paths.log, after: reader.segments.current)
            }
            defer { reserves.end(paths.id) }
            return isCut || reserves.hadGap(paths.id)
        }
    }

    /// At daemon start, delays trimming a log so that the clients that followed it can reconnect.
    func expectFollowersAgain(of paths: ContainerPaths) {
        let reader = LogReader(directory: paths.log)
        let size = reader.files.size(of: "log") ?? 0
        let isLarge =
            size > configuration.logSegmentSizeBytesMax || !reader.segments.rotated.isEmpty
        guard isLarge || !reader.hasEnded else { return }
        withFollowers {
            $0.expect(in: paths.id, at: .now)
            $0.note(paths.id, isLarge: isLarge)
        }
    }

    /// Stops reserving disk space for a log; idempotent.
    func endReserve(of id: ContainerID) { reserves.end(id) }

    func trimSoon(_ id: ContainerID) { queue.async { [self] in trim(id) } }

    func trimNow(_ id: ContainerID, toAtMost bound: UInt64) {
        queue.sync { trim(id, toAtMost: bound) }
    }

    /// Waits for the rotations and trims that were asked for.
    func settle() { queue.sync {} }

    // MARK: On the queue

    /// Rotates a log that has grown too large or has lost output; the monitor opens a new file on request.
    private func rotateIfDue(_ id: ContainerID) {
        let paths = ContainerPaths(id, configuration)
        let lifecycle = lifecycle(id)
        guard !lifecycle.isOver else { return }
        // Kill leftover processes once the program has exited: while they write, conmon neither
        // rotates the log nor records the exit.
        if let program = lifecycle.made?.program, kill(program, 0) != 0, errno == ESRCH {
            paths.sandbox?.kill()
            return
        }
        let reader = LogReader(directory: paths.log)
        var hasGap = reserves.renew(paths)
        if hasGap, LogGap.isMarked(in: reader) {
            reserves.rotated(id, hasMarkedGap: true)
            hasGap = false
        }
        guard let size = reader.files.size(of: "log"),
            hasGap || size > configuration.logSegmentSizeBytesMax
        else { return }
        let control = Descriptor(path: "\(paths.bundle)/ctl", O_WRONLY | O_NONBLOCK)
        guard let control else { return }
        // Create the monitor's next log file in advance, since the monitor dies if it fails to
        // create the file. If the disk has no room for another file, trim the log in place instead.
        let hasNext = Descriptor(path: "\(paths.log)/log.tmp", O_WRONLY | O_CREAT) != nil
        guard hasNext else { return trim(id) }
        let segment = reader.segments.current
        let rotated = "\(paths.log)/log.\(segment)"
        let isMarked = hasGap && LogGap.mark(in: paths.log, after: segment)
        guard isMarked || !hasGap && rename("\(paths.log)/log", rotated) == 0 else {
            return trim(id)
        }
        let request = Array("2 0 0\n".utf8)
        // The monitor may exit just now, so block SIGPIPE.
        magpie_block_broken_pipes()
        guard write(control.number, request, request.count) == request.count else {
            // Undo the rotation: the monitor was not told to reopen its log, so it still writes to
            // the old file.
            if isMarked { unlink("\(paths.log)/log.\(segment + 2)") }
            rename(rotated, "\(paths.log)/log")
            return
        }
        reserves.rotated(id, hasMarkedGap: isMarked)
        trim(id)
    }

    /// Trims a log to its size limit by deleting from the middle: the log's beginning and its
    /// newest output are kept.
    private func trim(_ id: ContainerID, toAtMost bound: UInt64 = .max) {
        guard !packer.isPacking(id) else { return }
        let paths = ContainerPaths(id, configuration)
        let reader = LogReader(directory: paths.log)
        let segments = reader.segments
        let segmentSize = configuration.logSegmentSizeBytesMax
        // The active segment is exempt from trimming, unless it exceeds the segment size.
        let size = reader.files.size(of: "log") ?? 0
        let isWritten = !lifecycle(id).isOver && size <= segmentSize && bound == .max
        let files = (segments.rotated + (isWritten ? [] : [segments.current])).map { segment in
            let path = "\(paths.log)/\(reader.name(of: segment, in: segments))"
            return SegmentFile(segment: segment, path: path, sizeBytes: Files.size(path) ?? 0)
        }
        // Until conmon opens a new `log`, it still writes to the last rotated segment.
        let newest = reader.files.size(of: "log") == nil ? segments.rotated.suffix(2).first : nil
        let firstOpen = Files.exists(paths.exitFile) ? .max : newest ?? segments.current
        for file in files where file.segment < firstOpen { LogReserves.release(file.path) }

        let head = LogHead(segmentSizeBytes: segmentSize, isShared: paths.memberCount != nil)
        let memberCount = paths.memberCount.flatMap { hasRoomForLargeLogs ? $0 : nil }
        var usual = min(
            bound,
            configuration.logSizeBytesMax(memberCount: memberCount) - (isWritten ? segmentSize : 0))
        if files.reduce(0, { $0 + $1.sizeBytes }) > usual { usual -= min(usual, head.sizeBytes) }
        let room = min(bound, roomWithUnread(of: id, in: files, usual: usual))
        withFollowers { $0.note(id, isLarge: room > usual) }
        keep(last: room, of: files, and: head, segments)
    }

    /// How many bytes to keep at a log's end.
    ///
    /// Output that a follower has not read is kept, up to a separate limit, if the disk has room.
    private func roomWithUnread(of id: ContainerID, in files: [SegmentFile], usual: UInt64)
        -> UInt64
    {
        let (place, isOnlyAwaited) = withFollowers {
            ($0.place(in: id, at: .now), $0.isOnlyAwaited(in: id, at: .now))
        }
        guard let place else { return usual }
        let unread = files.reduce(0) { $0 + ($1.segment < place.segment ? 0 : $1.sizeBytes) }
        guard unread > usual, hasRoomForLargeLogs else { return usual }
        let awaited = isOnlyAwaited ? usual + RunnerConfiguration.logAwaitedSizeBytesMax : .max
        return max(usual, min(unread, awaited, configuration.logUnreadSizeBytesMax))
    }

    /// Frees all of a log except its head and its last `room` bytes.
    private func keep(
        last room: UInt64, of files: [SegmentFile], and head: LogHead,
        _ segments: LogReader.Segments
    ) {
        var (left, loss) = (room, LogHead.Loss())
        var isSecondKept = segments.current <= 1
        for file in files.reversed() {
            let kept = min(left, file.sizeBytes)
            defer { left -= kept }
            if file.segment == 0, kept < file.sizeBytes,
                head.cut(file.path, keepingLast: left > 0 || isSecondKept ? kept : nil, after: loss)
            {
                return
            }
            if left > 0 {
                // Punch a hole over the old part of a segment that is only partly kept.
                if kept < file.sizeBytes { magpie_punch_hole(file.path, 0, file.sizeBytes - kept) }
                loss.holeBytes += Descriptor(path: file.path)?.firstRecord(from: 0) ?? 0
            } else if file.segment == segments.rotated.last {
                // Empty the newest rotated segment instead of deleting it, since its file name
                // determines the current segment's number.
                truncate(file.path, 0)
            } else {
                Files.remove(file.path)
            }
            if left == 0 { loss.removedBytes += file.sizeBytes }
            if file.segment == 1 { isSecondKept = Files.exists(file.path) }
        }
    }

    /// Whether the disk has room for oversized logs: unread output, or a chunk with many members.
    private var hasRoomForLargeLogs: Bool {
        guard let space = DiskSpace(of: configuration.dataDirectory) else { return false }
        // Stay well above the free space at which a task is stopped.
        let floor = DiskLedger.bytes(total: space.totalSizeBytes).floor
        return space.sizeBytes >= max(RunnerConfiguration.logRoomBytesMin, 2 * floor)
    }
}

extension DispatchQueue {
    /// Starts a timer that calls `handler` on this queue until it is canceled.
    func timer(
        everySeconds interval: Double, _ handler: @escaping @Sendable () -> Void
    ) -> any DispatchSourceTimer {
        let timer = DispatchSource.makeTimerSource(queue: self)
        timer.schedule(deadline: .now() + interval, repeating: interval)
        timer.setEventHandler(handler: handler)
        timer.resume()
        return timer
    }
}
