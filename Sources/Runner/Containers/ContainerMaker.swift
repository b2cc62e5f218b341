import Dispatch
import Glibc
import Model

/// How a container ends that could not be made.
struct EarlyEnd: Error {
    let event: ContainerEvent

    init(_ event: ContainerEvent) { self.event = event }

    /// Any error but a `ContainerFailure` is the node's: the task may run elsewhere.
    init(after error: any Error) {
        event =
            (error as? EarlyEnd)?.event ?? (error as? ContainerFailure).map { .failed($0) }
            ?? .vanished("could not create the container: \(error)")
    }
}

/// Makes a container, up to the point where its program can start, and decides whose fault a failure is.
struct ContainerMaker {
    let planner: ContainerPlanner
    let work: ContainerWork
    let resources: ContainerResources
    let launcher: ContainerLauncher
    let watcher: ContainerWatcher
    let janitor: ContainerJanitor
    /// Bounds how many containers are launched at a time.
    let turns = DispatchSemaphore(value: RunnerConfiguration.createsMax)

    /// Blocks, on the container's queue; `EarlyEnd(after:)` says what an error means.
    func make(
        _ spec: TaskSpec, _ devices: [Device], _ paths: ContainerPaths, _ notes: inout [String]
    ) throws -> ContainerStateMachine.Made {
        var plan = try planner.plan(spec, devices, paths, &notes)
        do {
            // Large inputs take their time, too.
            plan = try work.stage(plan, chunk: spec.chunk, paths, &notes)
        } catch let failure as ContainerFailure where failure.code == 125 {
            throw machineFault(behind: failure, paths) ?? failure
        }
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
            try resources.checkLimits(plan.spec, paths, &notes)
            return ContainerStateMachine.Made(program: program, guardInstance: instance)
        } catch let failure as ContainerFailure {
            try planner.devices.checkHooks(after: failure, paths)
            if let end = machineFault(behind: failure, paths) { throw end }
            // A guard that is lost has ended what was being made: it may be made elsewhere.
            let guards = launcher.guards
            guard guards.haveKilled(paths, instance) || lossCount != guards[paths].lossCount else {
                throw failure
            }
            throw EarlyEnd(.guardDied)
        }
    }

    /// The writable layer.
    ///
    /// - Throws: `ContainerFailure` when it may be the task's limit that is in the way, `RunnerError` when
    ///   the node's disk takes nothing in.
    private func makeLayer(_ plan: ContainerPlan, _ paths: ContainerPaths) throws {
        let spec = plan.spec
        do {
            if spec.options.terminal != nil || spec.options.hasInput {
                let kind: AttachSession.Kind = spec.options.terminal != nil ? .terminal : .stream
                try Files.write(text: kind.rawValue, to: paths.inputMark)
            }
            for directory in ["upper", "work"] {
                try Files.makeDirectory("\(paths.layer)/\(directory)", mode: 0o755)
            }
        } catch {
            guard spec.options.diskBytes != nil else { throw error }
            throw ContainerFailure("\(error)")
        }
        do {
            try LayerFiles(plan, paths).write()
        } catch {
            // The image has a say in these paths, so it may be to blame.
            throw ContainerFailure("\(error)")
        }
    }

    /// Nobody can tell whose fault it is that a container was not made on a disk that is full; and it
    /// is not the task's where none can be made.
    private func machineFault(behind failure: ContainerFailure, _ paths: ContainerPaths) -> (
        any Error
    )? {
        // Of a layer with a limit the file system tells what is left of that.
        let isDiskFull =
            failure.code == 125 && DiskSpace(of: resources.quota.directory)?.isFull == true
        // Whoever misses a program has looked for it: the runtime works.
        let isProgramMissing = failure.code == 127
        guard isDiskFull || !isProgramMissing && !canMakeAny() else { return nil }
        launcher.runtime.processes.endAll(paths)
        return RunnerError(failure.message)
    }

    /// Whether this node makes a container that asks for nothing; it is removed at once, and its program
    /// never runs.
    ///
    /// It makes none while the runtime or the monitor is gone or lacks a library, or while mounts or control
    /// groups give errors. Then no task is to blame for its container.
    private func canMakeAny() -> Bool {
        var generator = SystemRandomNumberGenerator()
        let task = TaskID(at: WallTime(milliseconds: 0), using: &generator)
        let id = ContainerID(task: task, token: .zero)
        var paths = ContainerPaths(id, launcher.runtime.configuration)
        // What its monitor writes goes with the bundle, and nobody is told.
        paths.log = paths.bundle
        paths.exits = paths.bundle
        defer {
            launcher.runtime.processes.endAll(paths)
            // It would write into what is removed.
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
            // An operator's root file system need not have that program; a runtime that looks for it works.
            return failure.code == 127
        } catch {
            return false
        }
    }
}
