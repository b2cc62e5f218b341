import Glibc
import Model

/// Finds out what has become of the containers of an earlier daemon, and ends those that cannot go on.
struct ContainerRecovery {
    let runtime: ContainerRuntime
    let guards: Guards
    let rotator: LogRotator

    /// What the core is told, what the container's life is told, and the monitor to watch, if it lives.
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
            // It may have gone since, and left its note.
            if let ended = findExit(paths) { return ended }
            // Made half, or its monitor was killed: nothing of it may live on.
            runtime.destroy(paths)
            paths.markLogEnded()
            return aborted(.monitorDied)
        }
        let wasStarted = paths.wasStarted
        if !wasStarted, runtime.configuration.isRunc, Files.exists(paths.startedMark) {
            // runc may be about to let the program go, or have done so: nobody can tell.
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

    /// Keeps a runtime that an earlier daemon has called from starting the program from now on.
    ///
    /// Else the program could do its work after it was found not to have begun, and again elsewhere.
    private func closeStartGate(of paths: ContainerPaths) {
        // crun removes the pipe before it writes to it. runc lets the program go by opening it, and removes
        // it last.
        guard !runtime.configuration.isRunc, Files.exists(paths.startedMark),
            rename(paths.startGate, paths.closedGate) == 0
        else { return }
        // One that waits there for a container that is dead goes on, and fails.
        Descriptor(path: paths.closedGate, O_RDWR | O_NONBLOCK)?.close()
    }

    /// The program has ended, if its monitor has noted that.
    private func findExit(_ paths: ContainerPaths) -> Finding? {
        guard let code = paths.exitCode else { return nil }
        // The guard would have done it, but may have died before the program.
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
                // The guard kills what a daemon that dies has not finished making: no failure of the program's.
                .vanished("the daemon stopped before the program was started")
            }
        let found = AdoptedContainer(
            id: paths.id, state: state, usage: runtime.processes.usage(of: paths),
            ended: Files.written(paths.exitFile))
        return (found, .adoptedExit, nil)
    }
}
