import CShims
import Foundation
import Glibc
import Model

/// One container's life. Every function here runs on the container's own queue.
extension ContainerRunner {
    func start(_ id: ContainerID) {
        guard let entry = entry(id), entry.isCreated, !entry.isStarted, !entry.hasEnded else {
            return
        }
        let paths = ContainerPaths(id, configuration)
        // A container that dies in this moment leaves the runtime waiting for it.
        // runc sees that by itself.
        let witness =
            configuration.isRunc
            ? -1 : recordedSandbox(of: paths).map { magpie_pidfd_open($0.process) } ?? -1
        defer { if witness >= 0 { close(witness) } }
        beginInput(paths)
        expectFollowers(of: id)
        do {
            try Files.write([], to: paths.startedMark)
            meter.begin(id, at: .now)
            update(id) { $0.isStarted = true }
            resourceWatch?.begin(paths)
            reserveLog(of: id)
            let result = try Spawner.run(
                runtime.path, runtimeOptions + ["start", "\(id)"], witness: witness)
            // A short program, and its namespace, may be gone before the runtime has come to its own end.
            guard result.code == 0 || wasStarted(paths) else {
                destroy(paths)
                return failUnlessUnguarded(
                    id, ContainerRunner.runtimeFailure(result.output, "start"))
            }
        } catch {
            destroy(paths)
            return fail(id, ContainerFailure(code: 125, message: "\(error)"))
        }
        tell.yield((id, .started))
        // A short program may be over by now: its exit file was seen before the start was told.
        if Files.exists(paths.exitFile) { finish(id) }
    }

    func signalContainer(_ id: ContainerID, _ signal: Int32) {
        let paths = ContainerPaths(id, configuration)
        guard entry(id)?.hasEnded == false, let sandbox = sandbox(of: paths),
            let process = program(of: paths)
        else { return }
        Glibc.kill(process, signal)
        // Who was killed is not to stay frozen: in a v1 group the kill would wait for the thaw.
        if signal == SIGKILL { cgroups.endFrozen(paths.group, where: sandbox.contains) }
    }

    /// Asks the program to end: by the task's own signal, by its image's, or by SIGTERM.
    func stop(_ id: ContainerID, _ signal: Int32?) {
        signalContainer(id, ContainerPaths(id, configuration).stopSignal(chosen: signal))
    }

    /// Keeps why the node ends a container for as long as what is left of it; a program that has ended
    /// did so by itself.
    func noteEnd(_ id: ContainerID, _ cause: EndCause) {
        let paths = ContainerPaths(id, configuration)
        guard entry(id)?.hasEnded == false, !Files.exists(paths.exitFile) else { return }
        let file = paths.endCauseFile
        // In one step: an earlier cause is better than half of this one.
        guard (try? Files.write(Array(cause.rawValue.utf8), to: file + ".new")) != nil else {
            return
        }
        rename(file + ".new", file)
    }

    /// Ends everything: the first process of a PID namespace takes all others with it.
    func kill(_ id: ContainerID) {
        guard let entry = entry(id), !entry.hasEnded, entry.isCreated else { return }
        let paths = ContainerPaths(id, configuration)
        endAll(paths)
    }

    /// Ends all processes of a container, those too that are stopped or frozen.
    func endAll(_ paths: ContainerPaths) {
        guard let sandbox = recordedSandbox(of: paths) else { return }
        sandbox.kill()
        cgroups.endFrozen(paths.group, where: sandbox.contains)
        sandbox.end()
    }

    // MARK: The end

    /// An exit file has appeared; told once the program's start was told.
    func exited(_ id: ContainerID) {
        queue(of: id).async { [self] in
            guard let entry = entry(id), entry.isCreated, !entry.hasEnded else { return }
            finish(id)
        }
    }

    private func finish(_ id: ContainerID) {
        guard entry(id)?.hasEnded == false else { return }
        let paths = ContainerPaths(id, configuration)
        guard let code = Files.text(paths.exitFile).flatMap({ Int32($0) }) else { return }
        // What the program started in the background ends with it.
        endAll(paths)
        closeLog(paths)
        let verdict = settleVerdict(on: paths, code: code)
        let isOutOfMemory = verdict?.cause.isLackOfMemory ?? ranOutOfMemory(paths, code: code)
        if var usage = usage(of: paths) {
            // The task waits for this much; the kernel's peak includes cache.
            if verdict?.cause == .displaced, let bytes = verdict?.memoryBytes {
                usage.memoryPeakBytes = bytes
            }
            tell.yield((id, .used(usage)))
        }
        if let verdict { tell.yield((id, .killed(because: verdict.cause))) }
        if let time = Files.written(paths.exitFile) { tell.yield((id, .stopped(at: time))) }
        if code == 137, !isOutOfMemory, verdict == nil, hasLostGuard(id) {
            return end(id, .vanished(ContainerRunner.guardDied))
        }
        end(id, .exited(ExitStatus(code: code, wasOutOfMemory: isOutOfMemory)))
    }

    /// Whether a failure goes with a kill for lack of memory.
    ///
    /// Only the container's own count is evidence. On cgroup v1 the kernel notifies every task in
    /// the shared cgroup, so the monitor also marks those that were spared.
    func ranOutOfMemory(_ paths: ContainerPaths, code: Int32) -> Bool {
        // Without a group of its own the monitor sees what befalls others.
        guard code != 0, cgroups.isUsable else { return false }
        // Members have their own verdicts in the log, unless `magpie-chunk` itself was killed.
        guard code == 128 + SIGKILL || paths.memberCount == nil else { return false }
        return cgroups.outOfMemoryKills(in: paths.group) > 0
    }

    /// Whether the container died with its guard, and not by its own doing.
    private func hasLostGuard(_ id: ContainerID) -> Bool {
        guard let life = entry(id)?.guardLife else { return false }
        return guardian.current != life
    }

    /// The monitor is gone.
    ///
    /// With an exit file it did its work; without, the status is lost. Where a full disk is to blame, the task
    /// has failed: it may have filled the disk itself, and would do so again and again.
    func monitorDied(_ id: ContainerID) {
        queue(of: id).async { [self] in
            guard let entry = entry(id), entry.isCreated, !entry.hasEnded else { return }
            let paths = ContainerPaths(id, configuration)
            if Files.exists(paths.exitFile) { return finish(id) }
            // Asked first: what the runtime then removes makes room for that much.
            let isUnwritten =
                entry.isStarted && !hasLostGuard(id) && DiskSpace.isMissing(beside: paths.exitFile)
            destroy(paths)
            if isUnwritten {
                closeLog(paths)
                if let verdict = settleVerdict(on: paths, code: 128 + SIGKILL) {
                    tell.yield((id, .killed(because: verdict.cause)))
                }
                return fail(id, ContainerRunner.endUnwritten)
            }
            end(id, .vanished(ContainerRunner.monitorDied))
        }
    }

    static let guardDied =
        "the container was killed when magpie-guard stopped (lease expired or guard killed); its "
        + "exit status is lost"
    static let monitorDied = "the container's monitor (conmon) died; its exit status is lost"
    static let endUnwritten = ContainerFailure(
        code: 125,
        message: "the disk was full when the program exited, so its exit status is lost; free disk "
            + "space on the node")

    /// A container that can't be made or started because its guard died has not failed by its own
    /// doing: it may be made elsewhere.
    private func failUnlessUnguarded(_ id: ContainerID, _ failure: ContainerFailure) {
        let lossCount = entry(id)?.guardLossCount
        guard hasLostGuard(id) || lossCount != nil && lossCount != guardian.lossCount else {
            return fail(id, failure)
        }
        end(id, .vanished(ContainerRunner.guardDied))
    }

    /// Nobody can tell whose fault it is that a container was not made on a disk that is full; and it
    /// is not the task's where none can be made.
    func failUnlessHindered(_ id: ContainerID, _ failure: ContainerFailure) {
        // Of a layer with a limit the file system tells what is left of that.
        let isDiskFull = failure.code == 125 && DiskSpace(of: quota.directory)?.isFull == true
        // Whoever misses a program has looked for it: the runtime works.
        let isProgramMissing = failure.code == 127
        guard isDiskFull || !isProgramMissing && !canMakeAny() else {
            return failUnlessUnguarded(id, failure)
        }
        endAll(ContainerPaths(id, configuration))
        end(id, .vanished("could not create the container: \(failure.message)"))
    }

    func fail(_ id: ContainerID, _ failure: ContainerFailure) {
        let paths = ContainerPaths(id, configuration)
        endAll(paths)
        try? Files.write(
            Array("\(failure.code) \(failure.message)".utf8), to: paths.failureMark)
        end(id, .failed(failure))
    }

    func end(_ id: ContainerID, _ event: ContainerEvent) {
        cleanDevices(of: id)
        update(id) { $0.hasEnded = true }
        resourceWatch?.end(id)
        logReserves.end(id)
        tasks.release(id)
        let paths = ContainerPaths(id, configuration)
        if Files.isDirectory(paths.log) { try? Files.write([], to: paths.endedMark) }
        watcher?.forget(id)
        tell.yield((id, event))
        logChanges.tell(id)
        rotation.async { [self] in trim(id) }
    }

    /// Ends all processes of a container whose monitor can't be relied on.
    func destroy(_ paths: ContainerPaths) {
        endAll(paths)
        for process in processes(of: paths) { Glibc.kill(process, SIGKILL) }
        _ = try? Spawner.run(
            configuration.runtime, runtimeOptions + ["delete", "--force", "\(paths.id)"])
    }

    func removeLayer(_ id: ContainerID) {
        // What is beside it is small, and needed to lift its quota.
        let paths = ContainerPaths(id, configuration)
        Files.remove("\(paths.layer)/upper")
        workFolders.change(id) { Files.remove(paths.work.root) }
        workFolders.discard(upTo: id)
        workFolders.freeDiskSpace(olderThan: .zero)
    }

    func remove(_ id: ContainerID) {
        let paths = ContainerPaths(id, configuration)
        endCalls(of: id)
        if postponesRemoval(of: paths) { return }
        // Of a container whose namespace is dead the runtime has its groups and its notes, no more:
        // that takes no program. Otherwise it is asked to see to the rest.
        let isGone = sandbox(of: paths) == nil && removeGroup(of: paths)
        if !isGone, Files.isDirectory(paths.bundle) {
            _ = try? Spawner.run(
                configuration.runtime, runtimeOptions + ["delete", "--force", "\(id)"])
            removeGroup(of: paths)
        }
        Files.remove(paths.runtime)
        liftQuota(of: paths)
        // In one step: half a bundle would tell a later daemon of another end.
        let isAway = rename(paths.bundle, paths.removedBundle) == 0
        Files.remove(isAway ? paths.removedBundle : paths.bundle)
        workFolders.change(id) { Files.remove(paths.layer) }
        LogReserves.release("\(paths.log)/log")
        Files.remove(paths.exitFile)
        watcher?.forget(id)
        resourceWatch?.end(id)
        logReserves.end(id)
        tasks.release(id)
        hostRoot.release(id)
        forget(id)
        meter.end(id)
        logChanges.forget(id)
        endedLogs.add([id])
    }

    /// Removes a container's cgroup; returns whether it is gone.
    @discardableResult
    func removeGroup(of paths: ContainerPaths) -> Bool {
        [paths.sharedGroup, paths.ownGroup].map(cgroups.remove).allSatisfy { $0 }
    }

    /// Gives the number of a layer's project back; for whoever removes the layer, which names it.
    func liftQuota(of paths: ContainerPaths) {
        guard let project = Files.text(paths.projectFile).flatMap({ UInt32($0) }) else { return }
        quota.lift(project)
    }

    /// Takes note of a log, and has one removed that is too many.
    func keepLog(_ id: ContainerID) {
        if let oldest = retainedLogs.add(id) { perform(oldest, .removeLog) }
    }

    func removeLog(_ id: ContainerID) {
        for earlier in retainedLogs.remove(upTo: id) { perform(earlier, .removeLog) }
        update(id) { $0.expectsLog = false }
        endedLogs.remove(id)
        workFolders.discard(upTo: id)
        if entry(id)?.isCreated == false { forget(id) }
        logChanges.forget(id)
        lock.withLock { logFollowers.forget(id) }
    }
}
