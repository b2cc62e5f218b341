import Glibc
import Model

/// Asks a container's program to end; of a launcher it asks the workers instead.
///
/// A launcher answers the signal, and also the death of one worker, by killing the others. And the
/// container ends with its program. So that every worker has its grace period, the launcher learns of
/// no exit until all workers have ended, and the exit of a script around it waits for the launcher's.
struct WorkerStop {
    /// How many workers' exits are held at a time; each takes a thread.
    static let holdsMax = 256
    private static let lookIntervalMicroseconds: UInt32 = 100_000
    /// How many looks a launcher has to end by itself, once its workers have.
    private static let lingerLooksMax = 50

    private let paths: ContainerPaths
    private let processes: ContainerProcesses
    private let signal: Int32
    private let watch: WorkerWatch?
    /// The processes that got the signal since exits were last released.
    private var holds: [pid_t: HeldExit] = [:]
    private var launchers: Set<pid_t> = []
    private var hasFailed = false

    init(
        _ paths: ContainerPaths, _ processes: ContainerProcesses, signal: Int32, watch: WorkerWatch?
    ) {
        (self.paths, self.processes, self.signal, self.watch) = (paths, processes, signal, watch)
    }

    /// Sends the signals, calls `didSignal`, and blocks until launchers and workers have ended.
    mutating func run(didSignal: () -> Void) {
        processes.endWait(paths)
        // `magpie-chunk` must hear of the stop, and passes it on to its member.
        let launch =
            signal == SIGKILL || paths.memberCount != nil ? nil : Launch(in: paths, processes)
        guard let launch, !launch.workers.isEmpty, let program = paths.program else {
            if launch != nil, let program = paths.program, watch?.isLauncher(program) == true {
                didSignal()
                return stopIfLingering(program)
            }
            processes.signal(paths, signal)
            return didSignal()
        }
        // `magpie-idle` passes the signal on to all processes, so its turn comes last.
        let isIdle = ContainerProcess(program)?.name == RankFolder.Item.idle.rawValue
        let isLauncher = launch.launchers.contains(program)
        let script =
            isIdle || isLauncher
            ? nil
            : HeldExit(of: program, at: .beforeCleanup) { [paths] in
                try? Files.write(text: "\($0)", to: paths.heldExitFile)
            }
        watch?.stopBegan(launch, isProgramLauncher: isLauncher)
        signalNew(in: launch)
        if script != nil { processes.signal(paths, signal) }
        didSignal()
        while !holds.isEmpty || !launchers.isEmpty {
            usleep(Self.lookIntervalMicroseconds)
            step()
        }
        script?.release()
        if isIdle { processes.signal(paths, signal) }
    }

    /// Workers may have saved and ended because another rank was stopped first.
    ///
    /// A signal now would replace the launcher's exit code, which alone vouches for that save.
    private func stopIfLingering(_ launcher: pid_t) {
        for _ in 0..<Self.lingerLooksMax where ContainerProcess.isRunning(launcher) {
            usleep(Self.lookIntervalMicroseconds)
        }
        processes.signal(paths, signal)
    }

    private mutating func step() {
        // Before the look, which then finds what the ended ones have left behind.
        let ended = holds.values.filter(\.hasEnded)
        hasFailed = hasFailed || ended.contains { !$0.hasSucceeded }
        launchers = launchers.filter(ContainerProcess.isRunning)
        signalNew(in: Launch(in: paths, processes, known: Set(holds.keys)))
        guard !ended.isEmpty, ended.count == holds.count else { return }
        if !hasFailed { watch?.workersSucceeded() }
        for hold in ended { hold.release() }
        holds = [:]
    }

    /// A worker that dies of the signal may be a script, whose child does the work.
    private mutating func signalNew(in launch: Launch) {
        launchers.formUnion(launch.launchers)
        let new = launch.workers.union(hasFailed ? launch.orphans : []).filter { holds[$0] == nil }
        // All holds first: a worker may make another one exit.
        for process in new {
            holds[process] = HeldExit(
                of: process, at: holds.count < Self.holdsMax ? .afterCleanup : nil)
        }
        let sandbox = paths.sandbox
        for process in new where sandbox?.contains(process) == true { kill(process, signal) }
    }
}
