import Dispatch
import Glibc
import Model

/// The final event of a container that could not be created.
struct EarlyEnd: Error {
    let event: ContainerEvent

    init(_ event: ContainerEvent) { self.event = event }

    /// Blames the node for any error but a `ContainerFailure`, so the task may run elsewhere.
    init(after error: any Error) {
        event =
            (error as? EarlyEnd)?.event ?? (error as? ContainerFailure).map { .failed($0) }
            ?? .vanished("could not create the container: \(error)")
    }
}

/// Creates a container, ready to start, and attributes failures to the task or the node.
struct ContainerMaker {
    let planner: ContainerPlanner
    let work: ContainerWork
    let resources: ContainerResources
    let launcher: ContainerLauncher
    let watcher: ContainerWatcher
    let janitor: ContainerJanitor
    /// Bounds how many containers are launched at a time.
    let turns = DispatchSemaphore(value: RunnerConfiguration.createsMax)

    /// Creates a container, blocking its queue; `EarlyEnd(after:)` interprets the errors.
    func make(
        _ spec: TaskSpec, _ devices: [Device], _ paths: ContainerPaths, _ notes: inout [String]
    ) throws -> ContainerStateMachine.Made {
        var plan = try planner.plan(spec, devices, paths, &notes)
        do {
            // Staging large inputs is slow, so do it before taking a launch slot.
            plan = try work.stage(plan, chunk: spec.chunk, paths, &notes)
        } catch let failure as ContainerFailure where failure.code == 125 {
            throw machineFault(behind: failure, paths) ?? failure
        }
        if !launcher.runtime.configuration.notesHomeLookups, WatchedHome(plan) != nil {
            plan.spec.watchedFolders = []
            try HomeLookups(of: paths).noteFailure("it runs with --no-home-lookups")
        }
        let installed = launcher.installedFiles(of: plan)
        resources.warnings.prepare(job: spec, in: &plan, hasGroups: resources.cgroups.isUsable)
        try resources.reserveMemory(of: plan.spec, for: paths.id)
        turns.wait()
        defer { turns.signal() }
        do {
            if plan.work == nil { try resources.quota.limitLayer(plan.spec, paths) }
            try makeLayer(plan, paths)
        } catch let failure as ContainerFailure {
            throw machineFault(behind: failure, paths) ?? failure
        }
        let root = plan.spec.options.hasUserNamespace ? spec.rootAccount : nil
        let (sandbox, instance, lossCount) = try launcher.openSandbox(plan.spec, root: root, paths)
        if let root, let note = RootMapping.note(on: sandbox, for: root) { notes.append(note) }
        do {
            let program = try launcher.launch(plan, paths, sandbox)
            watcher.watch(paths.id, log: paths.log, monitor: paths.monitor)
            try resources.checkLimits(plan.spec, isJob: spec.isSupervisedJob, paths, &notes)
            return ContainerStateMachine.Made(program: program, guardInstance: instance)
        } catch let failure as ContainerFailure {
            // Linux cannot bind-mount a file that was unlinked after its lookup. The task is
            // claimed again, and then gets the new file.
            guard installed.areCurrent else {
                throw EarlyEnd(
                    .declined("the node's software was upgraded while the container was created"))
            }
            try planner.devices.checkHooks(after: failure, paths)
            if let end = machineFault(behind: failure, paths) { throw end }
            // If the guard's death killed the container, let the task run elsewhere.
            let guards = launcher.guards
            guard guards.haveKilled(paths, instance) || lossCount != guards[paths].lossCount else {
                throw failure
            }
            throw EarlyEnd(.guardDied)
        }
    }

    /// Creates the writable layer.
    ///
    /// - Throws: `ContainerFailure` if the task's disk limit may be the cause; `RunnerError` if the
    ///   node's disk refuses writes.
    private func makeLayer(_ plan: ContainerPlan, _ paths: ContainerPaths) throws {
        let spec = plan.spec
        do {
            if spec.options.terminal != nil || spec.options.hasInput {
                let kind: AttachSession.Kind = spec.options.terminal != nil ? .terminal : .stream
                try Files.write(text: kind.rawValue, to: paths.inputMark)
                if spec.notify == .attached { try Files.write([], to: paths.clientMark) }
            }
            if spec.isOfferedInput { try OfferedPipe.prepare(paths) }
            for directory in ["upper", "work"] {
                try Files.makeDirectory("\(paths.layer)/\(directory)", mode: 0o755)
            }
        } catch {
            guard spec.options.diskBytes != nil else { throw error }
            throw ContainerFailure("\(error)")
        }
        do {
            try LayerFiles(plan, paths).write()
            try LayerResults.record(plan, paths)
        } catch {
            // The files written here depend on the image, so blame the task.
            throw ContainerFailure("\(error)")
        }
    }

    /// An error that blames the node, if its disk is full or it can create no container.
    private func machineFault(behind failure: ContainerFailure, _ paths: ContainerPaths) -> (
        any Error
    )? {
        // Measure free space in the parent folder of the writable layers; inside a layer with a
        // quota, the kernel reports the quota instead.
        let isDiskFull =
            failure.code == 125 && DiskSpace(of: resources.quota.directory)?.isFull == true
        // A "program not found" error proves that the runtime works.
        let isProgramMissing = failure.code == 127
        guard isDiskFull || !isProgramMissing && !canMakeAny() else { return nil }
        launcher.runtime.processes.endAll(paths)
        return RunnerError(failure.message)
    }

    /// Whether this node can create a minimal container, which is removed without being started.
    ///
    /// If not, no task is to blame: the runtime, monitor, mounts or cgroups are broken.
    private func canMakeAny() -> Bool {
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 0), using: &generator)
        let id = ContainerID(task: task, token: .zero)
        var paths = ContainerPaths(id, launcher.runtime.configuration)
        // Put the monitor's log and exit file in the bundle, so that they trigger no events.
        paths.log = paths.bundle
        paths.exits = paths.bundle
        defer {
            launcher.runtime.processes.endAll(paths)
            // Kill the monitor, or it would write into the directories being removed.
            if let monitor = paths.monitor, let ending = Descriptor(process: monitor) {
                if kill(monitor, SIGKILL) == 0 { ending.awaitInput(until: .now + .seconds(5)) }
            }
            janitor.remove(paths)
            planner.hostRoot.release(id)
        }
        let spec = TaskSpec(command: ["true"])
        do {
            try paths.makeDirectories()
            let plan = try planner.plan(spec, for: id)
            try makeLayer(plan, paths)
            _ = try launcher.launch(plan, paths, launcher.openSandbox(spec, paths).sandbox)
            return true
        } catch let failure as ContainerFailure {
            // The `true` program may be missing, but "not found" proves that the runtime works.
            return failure.code == 127
        } catch {
            return false
        }
    }
}
