import Foundation
import Glibc
package import Model

/// What a starting daemon finds of its earlier life, and what it removes for good.
extension ContainerRunner {
    /// Looks at every container of an earlier life; none is told about by `events` before.
    ///
    /// What belongs to none is removed, large layers after this returns.
    package func recover() -> [AdoptedContainer] {
        removeOrphans()
        for name in Files.names(in: "\(configuration.runDirectory)/calls") {
            Files.remove("\(configuration.runDirectory)/calls/\(name)")
        }
        let names = Files.names(in: "\(configuration.runDirectory)/bundles")
        return names.compactMap { name in
            guard let id = ContainerID(name), var found = adopt(id) else { return nil }
            found.endCause = ContainerPaths(id, configuration).endCause
            found.devices = adoptDevices(of: id)
            return found
        }
    }

    private func adopt(_ id: ContainerID) -> AdoptedContainer? {
        let paths = ContainerPaths(id, configuration)
        _ = queue(of: id)
        closeStartGate(of: paths)
        if let text = Files.text(paths.failureMark), let space = text.firstIndex(of: " "),
            let code = Int32(text[..<space])
        {
            update(id) { $0.hasEnded = true }
            let message = String(text[text.index(after: space)...])
            return AdoptedContainer(
                id: id, state: .failed(ContainerFailure(code: code, message: message)))
        }
        if let ended = adoptEnded(paths) { return ended }
        guard let monitor = monitor(of: paths) else {
            // It may have gone since, and left its note.
            if let ended = adoptEnded(paths) { return ended }
            // Made half, or its monitor was killed: nothing of it may live on.
            destroy(paths)
            update(id) { $0.hasEnded = true }
            if Files.isDirectory(paths.log) { try? Files.write([], to: paths.endedMark) }
            return AdoptedContainer(id: id, state: .vanished(ContainerRunner.monitorDied))
        }
        let wasStarted = wasStarted(paths)
        if !wasStarted, configuration.isRunc, Files.exists(paths.startedMark) {
            // runc may be about to let the program go, or have done so: nobody can tell.
            destroy(paths)
            update(id) { $0.hasEnded = true }
            return AdoptedContainer(
                id: id, state: .vanished("the daemon stopped while the program was starting"))
        }
        let life = isLeaseBound(paths) ? guardian.current ?? 0 : nil
        let process = Files.text(paths.pidFile).flatMap { pid_t($0) }
        update(id) {
            $0.isCreated = true
            $0.expectsLog = true
            $0.isStarted = wasStarted
            $0.program = process
            $0.guardLife = life
        }
        tasks.adopt(paths)
        resourceWatch?.begin(paths, isAdopted: true)
        reserveLog(of: id)
        hostRoot.adopt(id)
        watcher?.watch(id, log: paths.log, monitor: monitor)
        endEarlierCalls(in: paths)
        // A stream has ended for its program when the earlier daemon let go of it.
        if Files.text(paths.inputMark) == AttachSession.Kind.terminal.rawValue { beginInput(paths) }
        // It may have ended between the look at the exit file and the watch.
        if Files.exists(paths.exitFile) { exited(id) }
        return AdoptedContainer(
            id: id, state: wasStarted ? .started : .created,
            age: program(of: paths).flatMap(ProcessUsage.age))
    }

    /// Whether the program was let go, which it waits for in a container that is made.
    ///
    /// A daemon that died between its mark and the runtime's start has started nothing.
    func wasStarted(_ paths: ContainerPaths) -> Bool {
        Files.exists(paths.startedMark) && !Files.exists(paths.startGate)
            && !Files.exists(paths.closedGate)
    }

    /// Keeps a runtime that an earlier daemon has called from starting the program from now on.
    ///
    /// Else the program could do its work after it was found not to have begun, and again elsewhere.
    private func closeStartGate(of paths: ContainerPaths) {
        // crun removes the pipe before it writes to it. runc lets the program go by opening it, and removes
        // it last.
        guard !configuration.isRunc, Files.exists(paths.startedMark),
            rename(paths.startGate, paths.closedGate) == 0
        else { return }
        // One that waits there for a container that is dead goes on, and fails.
        let gate = open(paths.closedGate, O_RDWR | O_NONBLOCK | O_CLOEXEC)
        if gate >= 0 { close(gate) }
    }

    /// The program has ended, if its monitor has noted that.
    private func adoptEnded(_ paths: ContainerPaths) -> AdoptedContainer? {
        guard let code = Files.text(paths.exitFile).flatMap({ Int32($0) }) else { return nil }
        update(paths.id) {
            $0.isCreated = true
            $0.expectsLog = true
            $0.hasEnded = true
        }
        // The guard would have done it, but may have died before the program.
        endAll(paths)
        if !Files.exists(paths.endedMark) { closeLog(paths) }
        if Files.isDirectory(paths.log) { try? Files.write([], to: paths.endedMark) }
        let isOutOfMemory =
            code == 137 && paths.endCause?.isLackOfMemory == true
            || ranOutOfMemory(paths, code: code)
        let hasLostGuard =
            code == 137 && !isOutOfMemory && isLeaseBound(paths) && guardian.wasKilled
        let status = ExitStatus(code: code, wasOutOfMemory: isOutOfMemory)
        let state: ContainerEvent =
            if hasLostGuard {
                .vanished(ContainerRunner.guardDied)
            } else if code != 137 || wasStarted(paths) {
                .exited(status)
            } else {
                // The guard kills what a daemon that dies has not finished making: no failure of the program's.
                .vanished("the daemon stopped before the program was started")
            }
        return AdoptedContainer(
            id: paths.id, state: state, usage: usage(of: paths),
            ended: Files.written(paths.exitFile))
    }

    private func isLeaseBound(_ paths: ContainerPaths) -> Bool {
        Files.text(paths.sandboxFile)?.hasSuffix(" 1") == true
    }

    /// How long killed processes may take to leave their control group.
    private static let lastBreathMax: Duration = .seconds(5)

    /// Ends and removes every container of a data directory whose daemon does not run.
    package func purge() {
        for name in Files.names(in: "\(configuration.runDirectory)/bundles") {
            guard let id = ContainerID(name) else { continue }
            let paths = ContainerPaths(id, configuration)
            destroy(paths)
            if let monitor = monitor(of: paths) { Glibc.kill(monitor, SIGKILL) }
            remove(id)
        }
        // Monitors that were just killed may keep it, and write into the directories, until they are gone.
        let end = ContinuousClock.now + ContainerRunner.lastBreathMax
        while !cgroups.remove(configuration.nodeGroup), ContinuousClock.now < end {
            usleep(10_000)
        }
        // What was put off, here or when the images were opened, ends with this process.
        for queue in [sweep, images.sweep] { queue.waitUntilEmpty() }
        Files.remove("\(configuration.dataDirectory)/layers")
        Files.remove(WorkFolders.keptDirectory(in: configuration.dataDirectory))
        Files.remove(configuration.runDirectory)
    }
}
