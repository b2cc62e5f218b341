import Dispatch
import Glibc
import Model
import Synchronization

/// Follows the workers of one container with checkpoints, and keeps its `WorkerRecord`.
final class WorkerWatch: @unchecked Sendable {
    private struct State {
        var record: WorkerRecord?
        /// When the known worker processes were last seen alive.
        var lastLook: WallTime
        var lastSearch: WallTime
        var lookCount = 0
        /// When one of the record's launchers was last seen alive.
        var launcherSeen = WorkerWatch.now
        /// Whether a worker process died just before the task was told to stop; if so, the other
        /// workers' clean exits do not count as success.
        var wasBrokenAtStop = false
    }

    private static let lookIntervalSeconds = 0.2
    /// For how many polls at the start all processes are scanned; after that, the costly scan runs
    /// only on every fifth poll.
    private static let firstSearchCount = 25
    private static let looksPerSearch = 5

    private let folder: CheckpointFolder
    private let search: @Sendable () -> Launch
    private let state: Mutex<State>
    private var timer: (any DispatchSourceTimer)?

    init(_ folder: CheckpointFolder, search: @escaping @Sendable () -> Launch) {
        (self.folder, self.search) = (folder, search)
        let record = WorkerRecord(of: folder)
        let seen = record?.unseenLoss ?? Self.now
        state = Mutex(State(record: record, lastLook: seen, lastSearch: Self.now))
        timer = DispatchQueue(label: "magpie.workers")
            .timer(everySeconds: Self.lookIntervalSeconds) { [weak self] in self?.tick() }
    }

    deinit { timer?.cancel() }

    /// The workers of `launch` are about to get the stop signal.
    func stopBegan(_ launch: Launch, isProgramLauncher: Bool) {
        update { state in
            Self.look(launch, at: Self.now, &state)
            state.wasBrokenAtStop = state.record?.firstLoss(affecting: Self.now) != nil
            state.record?.isExitCodeBlind = !isProgramLauncher
        }
    }

    /// Whether a process launched the current or most recent workers.
    func isLauncher(_ process: pid_t) -> Bool {
        state.withLock { $0.record?.launchers.contains(process) == true }
    }

    /// All workers that got the stop signal have exited with 0.
    func workersSucceeded() {
        update { state in
            if !state.wasBrokenAtStop { state.record?.succeed(at: Self.now) }
        }
    }

    /// The container has ended, and all workers with it.
    func end() {
        timer?.cancel()
        update { state in
            let lastLook = state.lastLook
            state.record?.see([], lastLook: lastLook, at: Self.now)
        }
    }

    private func tick() {
        let count = state.withLock { $0.lookCount }
        let isSearch = count < Self.firstSearchCount || count % Self.looksPerSearch == 0
        let start = Self.now
        let launch = isSearch ? search() : nil
        update { Self.look(launch, at: start, &$0) }
    }

    private func update(_ change: (inout State) -> Void) {
        state.withLock { state in
            let before = state.record
            change(&state)
            if state.record != before { state.record?.write(to: folder) }
        }
    }

    private static func look(_ launch: Launch?, at start: WallTime, _ state: inout State) {
        if state.record == nil, launch?.hasLauncher == true {
            state.record = WorkerRecord(since: state.lastSearch)
        }
        if var record = state.record {
            let known = record.workers.union(launch?.workers ?? [])
            let living = known.filter(ContainerProcess.isRunning)
            record.see(living, lastLook: state.lastLook, at: now)
            if record.launchers.contains(where: ContainerProcess.isRunning) {
                state.launcherSeen = start
            } else if let others = launch?.launchers, !others.isEmpty {
                record.replaceLaunchers(with: others)
                state.launcherSeen = start
            } else if start - state.launcherSeen > WorkerRecord.lingerTimeMax {
                record.replaceLaunchers(with: [])
            }
            state.record = record
        }
        state.lookCount += 1
        state.lastLook = start
        if launch != nil { state.lastSearch = start }
    }

    /// The precise wall time, which is never earlier than a file's change time.
    private static var now: WallTime {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return WallTime(milliseconds: Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000)
    }
}
