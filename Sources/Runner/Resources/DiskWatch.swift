import Glibc
import Model
import Synchronization

/// Picks a task to stop when the data directory's disk is about to fill up.
final class DiskWatch: Sendable {
    /// A running container.
    struct Writer: Sendable {
        let paths: ContainerPaths
        /// The free space before the container started; `nil` if it was adopted.
        let spaceAtStart: DiskSpace?
    }

    /// The container to kill.
    struct Victim {
        var id: ContainerID
        /// The locations (log, `/work`) that hold at least a third of what the container wrote.
        var largePlaces: Set<DiskSurvey.Place>
    }

    private struct State {
        var bytes: DiskLedger
        var inodes: DiskLedger
        /// The containers that were running at the last check.
        var known: Set<ContainerID> = []
    }

    /// The assumed maximum rate at which tasks fill a disk, through the page cache.
    private static let bytesPerSecondMax: UInt64 = 4 << 30
    private static let inodesPerSecondMax: UInt64 = 200_000
    /// The longest wait between checks; short, since `fallocate` can fill a disk at once.
    private static let intervalMax: Duration = .milliseconds(250)

    private let directory: String
    private let processes: @Sendable (ContainerPaths) -> [pid_t]
    private let state: Mutex<State>

    init(directory: String, processes: @escaping @Sendable (ContainerPaths) -> [pid_t]) {
        self.directory = directory
        self.processes = processes
        let space = DiskSpace(of: directory)
        state = Mutex(
            State(
                bytes: .bytes(total: space?.totalSizeBytes ?? 0),
                inodes: .inodes(total: space?.totalFileCount ?? 0)))
    }

    /// The current free space; `nil` when the file system does not report it.
    var space: DiskSpace? { DiskSpace(of: directory).flatMap { $0.totalSizeBytes > 0 ? $0 : nil } }

    /// Checks free disk space and, after a large change, measures each task's disk use; may block.
    ///
    /// - Parameters:
    ///   - writers: The running containers.
    ///   - stop: Called with the victim before the next check, which would find no culprit.
    /// - Returns: The safe delay until the next check.
    func check(_ writers: [ContainerID: Writer], stop: (Victim) -> Void) -> Duration {
        state.withLock { state in
            guard let space else { return DiskWatch.intervalMax }
            if state.known.isDisjoint(with: writers.keys) { begin(with: writers, &state) }
            state.known = Set(writers.keys)
            let free = space.free
            let isDue = state.bytes.isDue(free: free.bytes) || state.inodes.isDue(free: free.inodes)
            if isDue, let victim = survey(writers, &state) { stop(victim) }
            return min(
                Duration.lasting(
                    free.bytes - min(free.bytes, state.bytes.threshold),
                    at: DiskWatch.bytesPerSecondMax, atMost: DiskWatch.intervalMax),
                Duration.lasting(
                    free.inodes - min(free.inodes, state.inodes.threshold),
                    at: DiskWatch.inodesPerSecondMax, atMost: DiskWatch.intervalMax))
        }
    }

    /// Resets the baseline to the free space from before any of `writers` started.
    private func begin(with writers: [ContainerID: Writer], _ state: inout State) {
        // Adopted containers may have written already; a baseline of 0 forces a survey.
        let isAdopted = writers.values.contains { $0.spaceAtStart == nil }
        let before = isAdopted ? [] : writers.values.compactMap { $0.spaceAtStart?.free }
        state.bytes.rebase(free: before.map(\.bytes).max() ?? 0, uses: [:])
        state.inodes.rebase(free: before.map(\.inodes).max() ?? 0, uses: [:])
    }

    /// Measures the tasks' disk use round-robin, so that a task with a million files cannot delay
    /// finding a task that writes fast.
    private func survey(_ writers: [ContainerID: Writer], _ state: inout State) -> Victim? {
        let surveys = writers.mapValues { DiskSurvey($0.paths, processes: processes($0.paths)) }
        while let before = space?.free {
            for survey in surveys.values { survey.advance() }
            let unfinished = Set(surveys.filter { !$0.value.isDone }.keys)
            let bytes = surveys.mapValues(\.total.bytes)
            let inodes = surveys.mapValues(\.total.inodes)
            let byBytes = state.bytes.culprit(
                free: before.bytes, uses: bytes, unfinished: unfinished)
            let byInodes = state.inodes.culprit(
                free: before.inodes, uses: inodes, unfinished: unfinished)
            let culprit = byBytes ?? byInodes
            guard culprit != nil || unfinished.isEmpty else { continue }
            // A fast writer may have filled the disk meanwhile; the next check handles that.
            let after = space?.free ?? before
            if byBytes != nil || state.bytes.isSettled(before: before.bytes, after: after.bytes) {
                state.bytes.rebase(free: before.bytes, uses: bytes)
            }
            if byInodes != nil || state.inodes.isSettled(before: before.inodes, after: after.inodes)
            {
                state.inodes.rebase(free: before.inodes, uses: inodes)
            }
            guard let culprit, let found = surveys[culprit] else { return nil }
            let part: KeyPath<DiskSurvey.Use, UInt64> = byBytes == nil ? \.inodes : \.bytes
            let large = found.parts.filter { $1[keyPath: part] >= found.total[keyPath: part] / 3 }
            return Victim(id: culprit, largePlaces: Set(large.keys))
        }
        return nil
    }
}

extension DiskSpace {
    /// The free bytes and inodes; inodes are unlimited if the file system does not count them.
    fileprivate var free: DiskSurvey.Use {
        DiskSurvey.Use(bytes: sizeBytes, inodes: min(fileCount ?? .max, 1 << 60))
    }

    /// Whether so little is free that a task may have to be stopped.
    var isShort: Bool { isShort(margin: 1) }

    /// Whether less than `margin` times `DiskLedger.floor` is free.
    func isShort(margin: UInt64) -> Bool {
        totalSizeBytes > 0
            && (sizeBytes < margin * DiskLedger.bytes(total: totalSizeBytes).floor
                || free.inodes < margin * DiskLedger.inodes(total: totalFileCount).floor)
    }
}
