import Dispatch
import Glibc
import Model

/// Makes a container, up to the point where its program can start. Runs on the container's queue.
extension ContainerRunner {
    func create(_ id: ContainerID, _ wanted: TaskSpec, _ devices: [Device]) {
        defer { workInputs.forget(id) }
        // One that is there, or was, is not made again: nobody may take its place.
        guard let entry = entry(id), !entry.isCreated, !entry.hasEnded else { return }
        let paths = ContainerPaths(id, configuration)
        var plan: ContainerPlan
        var notes: [String] = []
        do {
            // The log's directory first: whoever asks for the output of what failed finds it empty.
            try prepare(paths)
            keepLog(id)
            // Large images take their time: others are made meanwhile.
            let settled = try bundles.confined(try bundles.settleRoot(of: wanted))
            var spec = try resolve(settled, paths, &notes)
            let edits = try claim(devices, for: paths)
            spec.environment = edits.environment(between: spec.environment, and: wanted.environment)
            if spec.options.hasUserNamespace { letThrough(to: paths) }
            // A volume whose network is dead may hang for ever: that, too, holds up nobody else.
            plan = try self.plan(spec, devices: edits, for: id)
            if let spec = plan.specWithFiles(of: wanted) {
                plan = try plan.mountingWork(paths.work, for: spec)
            }
            try bundles.checkSettings(plan)
            try bundles.checkAccount(of: plan, isRootOnHost: wanted.rootfs.directoryPath != nil)
            if plan.work == nil { try bundles.checkProgram(plan) }
            notes += try bundles.notes(on: plan)
            try recordDevices(of: plan, paths)
        } catch let unavailable as DevicesUnavailable {
            return end(id, .declined(unavailable.reason))
        } catch let failure as ContainerFailure {
            return fail(id, failure)
        } catch ImageTrouble.failed(let failure) {
            return fail(id, failure)
        } catch {
            return end(id, .vanished("could not create the container: \(error)"))
        }
        if plan.work != nil {
            // Large inputs take their time, too.
            guard let staged = stageFiles(plan, paths) else { return }
            if let notice = paths.work.inputNotice { notes.insert(notice, at: 0) }
            plan = staged
        }
        if let chunk = wanted.chunk {
            guard let staged = stageMembers(of: chunk, plan, paths) else { return }
            plan = staged
        }
        make(plan, paths, notes: notes)
    }

    /// Makes a container that has passed its checks, in turn with others.
    private func make(_ plan: ContainerPlan, _ paths: ContainerPaths, notes: [String]) {
        let id = paths.id
        var notes = notes
        guard reserveMemory(of: plan.spec, for: id) else {
            return end(id, .declined(ContainerRunner.memoryInUse))
        }
        creates.wait()
        defer { creates.signal() }
        let sandbox: Sandbox
        do {
            if plan.work == nil { try limitLayer(plan.spec, paths) }
            try makeLayer(plan, paths)
            sandbox = try openSandbox(plan.spec, paths)
        } catch let failure as ContainerFailure {
            return failUnlessHindered(id, failure)
        } catch {
            // Without a guard, or a disk that takes something in, nothing may run here; elsewhere it may.
            return end(id, .vanished("could not create the container: \(error)"))
        }
        do {
            try bundles.write(plan, in: sandbox, to: paths)
            try launch(plan, paths, sandbox)
            watcher?.watch(id, log: paths.log, monitor: monitor(of: paths))
            try checkLimits(plan.spec, paths, &notes)
        } catch let failure as ContainerFailure {
            if let reason = hookFailure(in: failure, paths) { return end(id, .declined(reason)) }
            return failUnlessHindered(id, failure)
        } catch {
            return end(id, .vanished("could not create the container: \(error)"))
        }
        if !notes.isEmpty { tell.yield((id, .noted(notes.joined(separator: "; ")))) }
        update(id) {
            $0.isCreated = true
            $0.guardLossCount = nil
        }
        tell.yield((id, .created))
    }

    private static let memoryInUse =
        "not enough free memory on the node: running tasks use the memory that this task needs"

    /// Looks up what a spec names on this node.
    ///
    /// - Throws: `ContainerFailure` when the task is at fault, `RunnerError` when the node is.
    func plan(
        _ spec: TaskSpec, devices: DeviceEdits = DeviceEdits(), for id: ContainerID
    ) throws -> ContainerPlan {
        let skeleton = try bundles.usesHost(spec) ? hostRoot.acquire(for: id) : nil
        return try bundles.plan(spec, skeleton: skeleton, devices: devices)
    }

    /// Whether the task's memory is set aside, or it named none.
    private func reserveMemory(of spec: TaskSpec, for id: ContainerID) -> Bool {
        spec.unnamedLimits.contains(.memory) || tasks.reserve(spec.resources.memoryBytes, for: id)
    }

    func prepare(_ paths: ContainerPaths) throws(RunnerError) {
        for directory in [paths.rootfs, paths.layer, paths.log] {
            try Files.makeDirectory(directory, mode: 0o755)
        }
    }

    /// Lets users of the task's own pass through the directories above its root file system.
    ///
    /// What lies beside it there is for the node's user alone.
    private func letThrough(to paths: ContainerPaths) {
        var directory = paths.bundle
        while directory.count > "/run".count, let slash = directory.lastIndex(of: "/") {
            chmod(directory, 0o711)
            directory = String(directory[..<slash])
        }
    }

    /// Sets the disk limit on the layer while that is empty, since what is made in it inherits the limit.
    func limitLayer(_ spec: TaskSpec, _ paths: ContainerPaths) throws(ContainerFailure) {
        guard let bytes = spec.options.diskBytes, quota.isEnforced || !spec.options.isBestEffort
        else { return }
        do {
            let project = try quota.limit(paths.layer, to: bytes, id: paths.id)
            try Files.write(Array("\(project)".utf8), to: paths.projectFile)
        } catch {
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    /// The writable layer.
    ///
    /// - Throws: `ContainerFailure` when it may be the task's limit that is in the way, `RunnerError` when
    ///   the node's disk takes nothing in.
    func makeLayer(_ plan: ContainerPlan, _ paths: ContainerPaths) throws {
        let spec = plan.spec
        do {
            if spec.options.terminal != nil || spec.options.hasInput {
                let kind: AttachSession.Kind = spec.options.terminal != nil ? .terminal : .stream
                try Files.write(Array(kind.rawValue.utf8), to: paths.inputMark)
            }
            for directory in ["upper", "work"] {
                try Files.makeDirectory("\(paths.layer)/\(directory)", mode: 0o755)
            }
        } catch {
            guard spec.options.diskBytes != nil else { throw error }
            throw ContainerFailure(code: 125, message: "\(error)")
        }
        do {
            try LayerFiles(plan, upper: "\(paths.layer)/upper").write()
        } catch {
            // The image has a say in these paths, so it may be to blame.
            throw ContainerFailure(code: 125, message: "\(error)")
        }
    }

    /// The namespace is made by the guard, and known to a later daemon by a file.
    func openSandbox(
        _ spec: TaskSpec, _ paths: ContainerPaths
    ) throws(RunnerError) -> Sandbox {
        let isLeaseBound = spec.onPartition == .rerun
        let (sandbox, life, lossCount) = try guardian.open(
            isLeaseBound: isLeaseBound, hasUsers: spec.options.hasUserNamespace)
        update(paths.id) {
            $0.guardLife = isLeaseBound ? life : nil
            $0.guardLossCount = lossCount
        }
        do {
            try Files.write(Array("\(sandbox) \(isLeaseBound ? 1 : 0)".utf8), to: paths.sandboxFile)
        } catch {
            sandbox.end()
            throw error
        }
        return sandbox
    }
}
