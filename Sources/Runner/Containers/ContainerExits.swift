import Glibc
import Model

/// Finds out how a container that was made has ended.
///
/// Its functions run on the container's queue. They tell what comes before the end, and return the end.
struct ContainerExits {
    let runtime: ContainerRuntime
    let guards: Guards
    let watch: ResourceWatch?
    let rotator: LogRotator
    let work: ContainerWork
    let tell: AsyncStream<(ContainerID, ContainerEvent)>.Continuation

    /// How much is left of a log that has filled the disk, in bytes.
    private static let logEndSizeBytes: UInt64 = 4 << 20

    private var processes: ContainerProcesses { runtime.processes }

    /// Reads the exit file; `nil` when there is none.
    func collect(_ paths: ContainerPaths, _ made: ContainerStateMachine.Made) -> ContainerEvent? {
        guard let noted = paths.exitCode else { return nil }
        // What is still left of the processes that the program started ends now.
        processes.endAll(paths)
        let code = paths.exitCode ?? noted
        closeLog(paths)
        if code == 127, let advice = runtime.configuration.software.advice(onLogOf: paths) {
            tell.yield((paths.id, .noted(advice)))
        }
        let verdict = settleVerdict(on: paths, code: code)
        let isOutOfMemory =
            verdict?.cause.isLackOfMemory ?? processes.ranOutOfMemory(paths, code: code)
        if var usage = processes.usage(of: paths) {
            // A task that gave way waits for this much.
            if let bytes = verdict?.memoryBytes {
                usage.memoryPeakBytes =
                    verdict?.cause == .displaced ? bytes : max(bytes, usage.memoryPeakBytes)
            }
            tell.yield((paths.id, .used(usage)))
        }
        if paths.hasExitedBeforeStop { tell.yield((paths.id, .exitedBeforeStop)) }
        if let verdict { tell.yield((paths.id, .killed(because: verdict.cause))) }
        if let time = Files.written(paths.exitFile) { tell.yield((paths.id, .stopped(at: time))) }
        if code == 137, !isOutOfMemory, verdict == nil, guards.haveKilled(paths, made.guardInstance)
        {
            return .guardDied
        }
        if Files.exists(paths.inputCutMark) { return .inputCut }
        return .exited(ExitStatus(code: code, wasOutOfMemory: isOutOfMemory))
    }

    /// The monitor is gone.
    ///
    /// With an exit file it did its work; without, the status is lost. Where a full disk is to blame, the task
    /// has failed: it may have filled the disk itself, and would do so again and again.
    func investigateMonitor(
        _ paths: ContainerPaths, _ made: ContainerStateMachine.Made, wasStarted: Bool
    ) -> ContainerEvent? {
        if Files.exists(paths.exitFile) { return collect(paths, made) }
        // Asked first: what the runtime then removes makes room for that much.
        let isUnwritten =
            wasStarted && !guards.haveKilled(paths, made.guardInstance)
            && DiskSpace.isMissing(beside: paths.exitFile)
        runtime.destroy(paths)
        guard isUnwritten else { return .monitorDied }
        closeLog(paths)
        if let verdict = settleVerdict(on: paths, code: 128 + SIGKILL) {
            tell.yield((paths.id, .killed(because: verdict.cause)))
        }
        return .endUnwritten
    }

    private func closeLog(_ paths: ContainerPaths) {
        guard rotator.finish(paths) else { return }
        tell.yield((paths.id, .noted("some of its output is missing: the node's disk was full")))
    }

    /// Once a container's processes are gone: frees what it has filled the disk with.
    ///
    /// - Returns: Why it was killed; `nil` if its exit is its own.
    private func settleVerdict(on paths: ContainerPaths, code: Int32) -> ResourceWatch.Verdict? {
        let wasKilledByKernel = processes.ranOutOfMemory(paths, code: code)
        guard let verdict = watch?.verdict(on: paths, wasKilledByKernel: wasKilledByKernel)
        else { return nil }
        if verdict.cause == .filledDisk {
            // The results of a program that succeeded go only if the node cannot work otherwise.
            let mustGo =
                code != 0 || DiskSpace(of: runtime.configuration.dataDirectory)?.isFull == true
            Files.remove("\(paths.layer)/upper")
            if verdict.largePlaces.contains(.log), mustGo {
                rotator.trimNow(paths.id, toAtMost: Self.logEndSizeBytes)
            }
            if verdict.largePlaces.contains(.work), mustGo { work.removeFiles(paths) }
        } else if code != 128 + SIGKILL, !wasKilledByKernel {
            return nil
        }
        return code == 0 ? nil : verdict
    }
}

extension ContainerEvent {
    static let guardDied = vanished(
        "the container was killed when magpie-guard stopped (lease expired or guard killed); its "
            + "exit status is lost")
    static let inputCut = vanished(
        "its input was cut off while it was paused, and it would have taken a part for the whole")
    static let monitorDied = vanished(
        "the container's monitor (conmon) died; its exit status is lost")
    static let endUnwritten = failed(
        ContainerFailure(
            "the disk was full when the program exited, so its exit status is lost; free disk "
                + "space on the node"))
}

extension EndCause {
    /// Whether the container was killed for lack of memory.
    var isLackOfMemory: Bool { self == .outOfMemory || self == .displaced }
}
