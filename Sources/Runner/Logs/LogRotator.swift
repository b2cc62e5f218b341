import CShims
import Dispatch
import Glibc
import Model
import Synchronization

/// Keeps logs within their bound, with what their readers have yet to read, and marks lost output.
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
    /// The large logs that wait for their rotation, each of them once.
    private let due = Mutex<Set<ContainerID>>([])

    init(
        _ configuration: RunnerConfiguration, packer: LogPacker,
        lifecycle: @escaping @Sendable (ContainerID) -> ContainerStateMachine
    ) {
        (self.configuration, self.packer, self.lifecycle) = (configuration, packer, lifecycle)
        reserves = LogReserves(segmentSizeBytes: configuration.logSegmentSizeBytesMax)
    }

    /// Looks after all logs every second: whatever was missed is made up for.
    func makeTimer(running: @escaping @Sendable () -> [ContainerID]) -> any DispatchSourceTimer {
        queue.timer(everySeconds: 1) { [self] in
            for id in running() { rotateIfDue(id) }
            for id in withFollowers({ $0.expire(at: .now) }) { trim(id) }
        }
    }

    /// Reads or changes who follows which log.
    func withFollowers<Value: Sendable>(_ body: (inout LogFollowers) -> Value) -> Value {
        followers.withLock { body(&$0) }
    }

    /// A log has grown.
    func changed(_ id: ContainerID) {
        guard let size = Files.size("\(ContainerPaths(id, configuration).log)/log"),
            size > configuration.logSegmentSizeBytesMax || reserves.isLow(id, sizeBytes: size)
        else { return }
        // One that can't be rotated stays large, and goes on changing.
        guard due.withLock({ $0.insert(id).inserted }) else { return }
        queue.async { [self] in
            _ = due.withLock { $0.remove(id) }
            rotateIfDue(id)
        }
    }

    /// Keeps room on the disk for a log whose program is about to run.
    func reserve(_ id: ContainerID) {
        reserves.begin(id)
        queue.async { [self] in _ = reserves.renew(ContainerPaths(id, configuration)) }
    }

    /// The monitor has written its last: marks a gap at the end; returns whether the log has any gap.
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

    /// This daemon starts: whoever follows a log comes again, which matters where it may be trimmed.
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

    /// Keeps no more room for a log; repeating it is harmless.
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
        // Once the program is gone its monitor hears no request, and notes the end only when nothing comes
        // for a moment: what was left behind may write on and on, and ends here.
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
        // The monitor dies when it can't make its next file, which it opens by this name: it finds one.
        // Without it, on a disk that takes in no more files, the log is kept within its bound as it is.
        let hasNext = Descriptor(path: "\(paths.log)/log.tmp", O_WRONLY | O_CREAT) != nil
        guard hasNext else { return trim(id) }
        let segment = reader.segments.current
        let rotated = "\(paths.log)/log.\(segment)"
        let isMarked = hasGap && LogGap.mark(in: paths.log, after: segment)
        guard isMarked || !hasGap && rename("\(paths.log)/log", rotated) == 0 else {
            return trim(id)
        }
        let request = Array("2 0 0\n".utf8)
        // The monitor may end just now.
        magpie_block_broken_pipes()
        guard write(control.number, request, request.count) == request.count else {
            // The monitor was not told, and writes on into the old file.
            if isMarked { unlink("\(paths.log)/log.\(segment + 2)") }
            rename(rotated, "\(paths.log)/log")
            return
        }
        reserves.rotated(id, hasMarkedGap: isMarked)
        trim(id)
    }

    /// Removes what is more than a log may hold: the oldest output after its beginning.
    private func trim(_ id: ContainerID, toAtMost bound: UInt64 = .max) {
        guard !packer.isPacking(id) else { return }
        let paths = ContainerPaths(id, configuration)
        let reader = LogReader(directory: paths.log)
        let segments = reader.segments
        let segmentSize = configuration.logSegmentSizeBytesMax
        // The one that the monitor writes has its room beside the others, unless it has outgrown that.
        let size = reader.files.size(of: "log") ?? 0
        let isWritten = !lifecycle(id).isOver && size <= segmentSize && bound == .max
        let files = (segments.rotated + (isWritten ? [] : [segments.current])).map { segment in
            let path = "\(paths.log)/\(reader.name(of: segment, in: segments))"
            return SegmentFile(segment: segment, path: path, sizeBytes: Files.size(path) ?? 0)
        }
        // The monitor writes into the segment that was rotated last until it has opened the next.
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

    /// How much of a log's end stays.
    ///
    /// What somebody has yet to read stays, as long as that has a bound of its own and the disk room.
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

    /// Frees all but a log's beginning and so many bytes at its end.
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
                // One that is partly too old, or grew while nobody rotated it, begins with a hole.
                if kept < file.sizeBytes { magpie_punch_hole(file.path, 0, file.sizeBytes - kept) }
                loss.holeBytes += Descriptor(path: file.path)?.firstRecord(from: 0) ?? 0
            } else if file.segment == segments.rotated.last {
                // Its name gives the current segment its number.
                truncate(file.path, 0)
            } else {
                Files.remove(file.path)
            }
            if left == 0 { loss.removedBytes += file.sizeBytes }
            if file.segment == 1 { isSecondKept = Files.exists(file.path) }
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
