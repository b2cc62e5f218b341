import Glibc
import Model
import Synchronization

/// Picks the task that must end before the disk of the data directory is full.
final class DiskWatch: Sendable {
    /// A running container.
    struct Writer: Sendable {
        let paths: ContainerPaths
        /// What was free before it started; `nil` for one of an earlier daemon.
        let spaceAtStart: DiskSpace?
    }

    /// Who must end.
    struct Victim {
        var id: ContainerID
        /// The places that hold a third or more of what it has written.
        var largePlaces: Set<DiskSurvey.Place>
    }

    private struct State {
        var bytes: DiskLedger
        var inodes: DiskLedger
        /// The containers of the last check.
        var known: Set<ContainerID> = []
    }

    /// How fast tasks can fill a disk, through the page cache.
    private static let bytesPerSecondMax: UInt64 = 4 << 30
    private static let inodesPerSecondMax: UInt64 = 200_000
    /// The longest wait between two checks: `fallocate` fills any disk at once.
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

    /// What is free now; `nil` when the file system does not count it.
    var space: DiskSpace? { DiskSpace(of: directory).flatMap { $0.totalSizeBytes > 0 ? $0 : nil } }

    /// Looks at the disk, and measures the tasks if it has changed much; may block.
    ///
    /// - Parameters:
    ///   - writers: The running containers.
    ///   - stop: Told the victim before another check can begin, which would find nobody to blame.
    /// - Returns: How long it is safe not to look again.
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

    /// All writers are new: they have written nothing before their start.
    private func begin(with writers: [ContainerID: Writer], _ state: inout State) {
        // Those of an earlier daemon have, so that a survey is due at once.
        let isAdopted = writers.values.contains { $0.spaceAtStart == nil }
        let before = isAdopted ? [] : writers.values.compactMap { $0.spaceAtStart?.free }
        state.bytes.rebase(free: before.map(\.bytes).max() ?? 0, uses: [:])
        state.inodes.rebase(free: before.map(\.inodes).max() ?? 0, uses: [:])
    }

    /// Measures all tasks in turns, so that one with a million files does not hide a fast writer.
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
            // A fast writer may have used up the rest since this round began: that is for the next check.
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
    /// What is free; a file system that does not count inodes has plenty.
    fileprivate var free: DiskSurvey.Use {
        DiskSurvey.Use(bytes: sizeBytes, inodes: min(fileCount ?? .max, 1 << 60))
    }

    /// Whether so little is free that a task may have to be stopped.
    var isShort: Bool { isShort(margin: 1) }

    /// Whether less than a multiple of that amount is free.
    func isShort(margin: UInt64) -> Bool {
        totalSizeBytes > 0
            && (sizeBytes < margin * DiskLedger.bytes(total: totalSizeBytes).floor
                || free.inodes < margin * DiskLedger.inodes(total: totalFileCount).floor)
    }
}
