import Glibc
import Model

/// Sends the stop signal to a container's program, or to its workers if it has a launcher.
///
/// A launcher, such as torchrun, kills its workers when it is signaled or one of them dies. To give
/// every worker its grace period, workers' exits are hidden from the launcher until all have ended.
/// A wrapper script's exit, which would end the container, is delayed until the launcher has
/// exited.
struct WorkerStop {
    /// The most worker processes whose exit is delayed at once; each needs a `HeldExit` thread.
    static let holdsMax = 256
    private static let lookIntervalMicroseconds: UInt32 = 100_000
    /// How many polls to wait for a launcher to exit after its workers have.
    private static let lingerLooksMax = 50

    private let paths: ContainerPaths
    private let processes: ContainerProcesses
    private let signal: Int32
    private let watch: WorkerWatch?
    /// The signaled processes whose exits are still to be revealed to their parents.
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
        // For a chunk, signal `magpie-chunk` itself, which forwards the signal to the running array
        // member.
        let launch =
            signal == SIGKILL || paths.memberCount != nil ? nil : Launch(in: paths, processes)
        guard let launch, !launch.workers.isEmpty, let program = paths.program else {
            if launch != nil, let program = paths.program, watch?.isLauncher(program) == true {
                didSignal()
                return stopIfLingering(program)
            }
            processes.signal(paths, signal, passesShells: true)
            return didSignal()
        }
        // `magpie-idle` forwards the signal to all processes, so it is signaled last.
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

    /// Gives a launcher, such as torchrun, a short time to exit after its workers have, and then
    /// signals it.
    ///
    /// The wait preserves the launcher's own exit code, the only sign that the workers saved a
    /// checkpoint and exited because another rank stopped.
    private func stopIfLingering(_ launcher: pid_t) {
        for _ in 0..<Self.lingerLooksMax where ContainerProcess.isRunning(launcher) {
            usleep(Self.lookIntervalMicroseconds)
        }
        processes.signal(paths, signal)
    }

    private mutating func step() {
        // Check for exited workers first, so that the process scan finds their orphaned children.
        let ended = holds.values.filter(\.hasEnded)
        hasFailed = hasFailed || ended.contains { !$0.hasSucceeded }
        launchers = launchers.filter(ContainerProcess.isRunning)
        signalNew(in: Launch(in: paths, processes, known: Set(holds.keys)))
        guard !ended.isEmpty, ended.count == holds.count else { return }
        if !hasFailed { watch?.workersSucceeded() }
        for hold in ended { hold.release() }
        holds = [:]
    }

    /// Sends the stop signal to newly found workers.
    ///
    /// After a worker has failed, it also signals the orphaned processes of a wrapper script.
    private mutating func signalNew(in launch: Launch) {
        launchers.formUnion(launch.launchers)
        let new = launch.workers.union(hasFailed ? launch.orphans : []).filter { holds[$0] == nil }
        // Delay every worker's exit before signaling any: one worker may make another exit.
        for process in new {
            holds[process] = HeldExit(
                of: process, at: holds.count < Self.holdsMax ? .afterCleanup : nil)
        }
        let sandbox = paths.sandbox
        for process in new where sandbox?.contains(process) == true { kill(process, signal) }
    }
}
