import Glibc
import Model

/// Finds the state of an earlier daemon's containers, and ends those that cannot go on.
struct ContainerRecovery {
    let runtime: ContainerRuntime
    let guards: Guards
    let rotator: LogRotator

    /// A recovered container's report to the core, state machine event, and live monitor's PID.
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
        let found = AdoptedContainer(
            id: paths.id, state: wasStarted ? .started : .created,
            age: paths.program.flatMap(ProcessUsage.age))
        return (found, .adopted(made, wasStarted: wasStarted), monitor)
    }

    /// Keeps an OCI runtime process left by an earlier daemon from starting the container's
    /// program.
    ///
    /// Otherwise the program could run here after being reported as unstarted, and again elsewhere.
    private func closeStartGate(of paths: ContainerPaths) {
        // Renaming the start FIFO prevents a start only with crun, which removes the FIFO before it
        // starts the program; runc does so afterwards.
        guard !runtime.configuration.isRunc, Files.exists(paths.startedMark),
            rename(paths.startGate, paths.closedGate) == 0
        else { return }
        // If the container died, a runtime may be blocked on this FIFO; opening it makes that fail.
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
