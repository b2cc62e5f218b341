import Glibc
import Model

/// Determines the state of containers that an earlier daemon left, and destroys any that cannot be
/// adopted.
struct ContainerRecovery {
    let runtime: ContainerRuntime
    let guards: Guards
    let rotator: LogRotator

    /// The result of recovering one container: the report for the core, the event for the
    /// container's state machine, and the monitor's PID if it is still running.
    typealias Finding = (AdoptedContainer, ContainerStateMachine.Event, monitor: pid_t?)

    func find(_ paths: ContainerPaths) -> Finding {
        func aborted(_ state: ContainerEvent) -> Finding {
            (AdoptedContainer(id: paths.id, state: state), .ended, nil)
        }
        closeStartGate(of: paths)
        if let text = Files.text(paths.failureMark), let space = text.firstIndex(of: " "),
            let code = Int32(text[..<space])
        {
            let message = String(text[text.index(after: space)...])
            return aborted(.failed(ContainerFailure(code: code, message: message)))
        }
        if let ended = findExit(paths) { return ended }
        guard let monitor = paths.monitor else {
            // The monitor may have just exited and written the exit file.
            if let ended = findExit(paths) { return ended }
            // Half-created, or the monitor was killed: destroy what is left.
            runtime.destroy(paths)
            paths.markLogEnded()
            return aborted(.monitorDied)
        }
        let wasStarted = paths.wasStarted
        if !wasStarted, runtime.configuration.isRunc, Files.exists(paths.startedMark) {
            // runc cannot show whether the program has started, so destroy the container.
            runtime.destroy(paths)
            return aborted(.vanished("the daemon stopped while the program was starting"))
        }
        let instance = paths.binding == .none ? nil : guards[paths].current ?? 0
        let made = ContainerStateMachine.Made(
            program: Files.number(paths.pidFile), guardInstance: instance)
        var found = AdoptedContainer(
            id: paths.id, state: wasStarted ? .started : .created,
            age: paths.program.flatMap(ProcessUsage.age))
        found.followsTimeLimit = TimeLimitFile(paths).exists
        return (found, .adopted(made, wasStarted: wasStarted), monitor)
    }

    /// Prevents a leftover OCI runtime process of an earlier daemon from starting the container's
    /// program.
    ///
    /// Otherwise the program could run twice: here, after being reported as unstarted, and on
    /// another node.
    private func closeStartGate(of paths: ContainerPaths) {
        // Renaming the start FIFO blocks the start only under crun, which must unlink the FIFO
        // before it starts the program. runc unlinks the FIFO afterwards.
        guard !runtime.configuration.isRunc, Files.exists(paths.startedMark),
            rename(paths.startGate, paths.closedGate) == 0
        else { return }
        // If the container died, the runtime may still be blocked on this FIFO. Open and close the
        // FIFO, so that the runtime wakes up and fails.
        Descriptor(path: paths.closedGate, O_RDWR | O_NONBLOCK)?.close()
    }

    /// The recovered state of a container if the monitor recorded its exit; otherwise `nil`.
    private func findExit(_ paths: ContainerPaths) -> Finding? {
        guard let code = paths.exitCode else { return nil }
        // Kill leftover processes: the guard normally does, but may have died before the program.
        runtime.processes.endAll(paths)
        if !Files.exists(paths.endedMark) { _ = rotator.finish(paths) }
        paths.markLogEnded()
        let isOutOfMemory =
            code == 137 && paths.endCause?.isLackOfMemory == true
            || runtime.processes.ranOutOfMemory(paths, code: code)
        let hasLostGuard =
            code == 137 && !isOutOfMemory && paths.binding != .none
            && (guards[paths].wasKilled || Files.exists(paths.killedMark))
        let status = ExitStatus(code: code, wasOutOfMemory: isOutOfMemory)
        let state: ContainerEvent =
            if hasLostGuard {
                .guardDied
            } else if Files.exists(paths.inputCutMark) {
                .inputCut
            } else if code != 137 || paths.wasStarted {
                .exited(status)
            } else {
                // The guard killed this unstarted container when its daemon died, so no program
                // failed.
                .vanished("the daemon stopped before the program was started")
            }
        let found = AdoptedContainer(
            id: paths.id, state: state, usage: runtime.processes.usage(of: paths),
            ended: Files.written(paths.exitFile))
        return (found, .adoptedExit, nil)
    }
}
