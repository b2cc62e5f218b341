import Dispatch
import Model

/// This node's logs: readable while written, then stored as trees, and finally deleted.
struct ContainerLogs {
    /// How long a monitor may take to write the last output of a container that was destroyed.
    private static let flushTimeMax: Duration = .seconds(2)

    private let configuration: RunnerConfiguration
    private let lifecycle: @Sendable (ContainerID) -> ContainerStateMachine
    private let rotator: LogRotator
    private let packer: LogPacker
    private let ended: EndedLogs
    private let retained = RetainedLogs()
    private let changes = LogChanges()
    /// The queue for log file reads, which may block.
    private let reading = DispatchQueue(label: "magpie.logs", attributes: .concurrent)

    init(
        _ configuration: RunnerConfiguration, rotator: LogRotator, packer: LogPacker,
        lifecycle: @escaping @Sendable (ContainerID) -> ContainerStateMachine
    ) {
        (self.configuration, self.lifecycle) = (configuration, lifecycle)
        (self.rotator, self.packer) = (rotator, packer)
        ended = EndedLogs(configuration, packer: packer)
    }

    func read(
        _ id: ContainerID, from start: LogStart, waitAtMost: Duration
    ) async -> LogChunk? {
        let clock = ContinuousClock()
        let end = clock.now + waitAtMost
        var start = start
        var begin: LogCursor?
        while true {
            let seen = changes.count(of: id)
            let place = start
            let found = await withCheckedContinuation { continuation in
                reading.async { continuation.resume(returning: readOnce(id, from: place)) }
            }
            guard var chunk = found else { return nil }
            rotator.withFollowers { $0.read(chunk, of: id, from: place, at: clock.now) }
            // Successive reads form one excerpt, unless there is a gap between them.
            if let begin, chunk.begin == start.fallback { chunk.begin = begin }
            begin = chunk.begin
            let isWaitOver = clock.now >= end || Task.isCancelled
            if !chunk.entries.isEmpty || chunk.isEnd || isWaitOver { return chunk }
            // Turn an end-relative start into a fixed cursor for the next read.
            if case .newest = start {
                start = .newest(after: chunk.next)
            } else {
                start = .at(chunk.next)
            }
            await changes.wait(for: id, since: seen, atMost: end - clock.now)
        }
    }

    private func readOnce(_ id: ContainerID, from start: LogStart) -> LogChunk? {
        let directory = ContainerPaths(id, configuration).log
        let chunk = LogReader(directory: directory).read(from: start, isOver: isOver(id))
        // Check that the log exists after reading: it may be removed meanwhile, or not exist yet.
        if Files.isDirectory(directory) || lifecycle(id).expectsLog { return chunk }
        guard ended.wasEmpty(id) else { return nil }
        return LogChunk(entries: [], begin: .beginning, next: .beginning, isEnd: true)
    }

    /// Whether a container's log is complete, even if the end marker could not be written.
    private func isOver(_ id: ContainerID) -> Bool {
        let lifecycle = lifecycle(id)
        if lifecycle.isPastCreation { return lifecycle.isOver }
        // Bundles are created before logs, so a log without a bundle is from an ended container.
        let paths = ContainerPaths(id, configuration)
        return Files.exists(paths.log) && !Files.exists(paths.bundle)
    }

    // MARK: Container lifecycle

    /// Registers a log; returns an older log that now exceeds the retention limit.
    func keep(_ id: ContainerID) -> ContainerID? { retained.add(id) }

    /// Handles a log's growth; runs on the watcher's thread.
    func changed(_ id: ContainerID) {
        changes.tell(id)
        rotator.changed(id)
    }

    /// Wakes a log's readers and schedules a trim, once its container has ended.
    func end(_ id: ContainerID) {
        changes.tell(id)
        rotator.trimSoon(id)
    }

    /// Stores a container's log; `nil` when it is empty, or could not be stored.
    func store(_ paths: ContainerPaths) -> FileTree? {
        // Without an exit file, conmon may still be writing output, so wait for it to exit.
        if !Files.exists(paths.exitFile), Files.exists(paths.startedMark),
            let monitor = paths.monitor
        {
            Descriptor(process: monitor)?.awaitInput(until: .now + Self.flushTimeMax)
        }
        guard LogReader(directory: paths.log).sizeBytes > 0 else { return nil }
        defer { rotator.trimSoon(paths.id) }
        return packer.store(paths, settle: rotator.settle)
    }

    /// Keeps a removed container's log until it expires.
    func outlive(_ paths: ContainerPaths) {
        LogReserves.release("\(paths.log)/log")
        changes.forget(paths.id)
        ended.add([paths.id])
    }

    /// Deletes a log; returns the task's earlier attempts, whose logs must be deleted too.
    func remove(_ id: ContainerID) -> [ContainerID] {
        let earlier = retained.remove(upTo: id)
        ended.remove(id)
        changes.forget(id)
        rotator.withFollowers { $0.forget(id) }
        return earlier
    }

    /// Deletes the raw logs that have expired by `now`, and returns their containers.
    func expire(at now: WallTime) -> [ContainerID] {
        let deleted = ended.expire(at: now) { id in
            rotator.withFollowers { $0.place(in: id, at: .now) != nil }
        }
        for id in deleted {
            retained.forget(id)
            rotator.withFollowers { $0.forget(id) }
        }
        return deleted
    }

    /// Registers the log files that an earlier daemon left; returns the containers whose logs
    /// exceed the retention limit.
    func adopt(ofContainers known: Set<ContainerID>, sweep: BlockingQueue) -> [ContainerID] {
        let directory = "\(configuration.dataDirectory)/logs"
        let names = Files.names(in: directory)
        for name in names where name.hasSuffix(EndedLogs.removedSuffix) {
            sweep.add { Files.remove("\(directory)/\(name)") }
        }
        let ids = names.compactMap { ContainerID($0) }
        for id in ids {
            let paths = ContainerPaths(id, configuration)
            if !known.contains(id), !Files.exists(paths.endedMark) { paths.markLogEnded() }
            rotator.expectFollowersAgain(of: paths)
        }
        sweep.add { ended.add(ids.filter { !known.contains($0) }) }
        return ids.compactMap(keep)
    }

    /// Wakes all readers that wait for output.
    func releaseReaders() { changes.releaseAll() }
}
