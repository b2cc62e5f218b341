import Model

/// Prepares a container's `/work` and array members before it runs, and stores its outputs after.
struct ContainerWork {
    /// The `/work` folders kept from removed containers.
    let kept: KeptWork
    private let bundles: BundleWriter
    private let quota: DiskQuota
    private let blobs: BlobStore
    private let inputs: WorkInputs
    private let caches: HomeCaches
    private let chunks: ChunkStager
    private let folders: WorkFolders
    private let outputs: WorkOutputs
    private let syncs: FolderSyncs

    init(
        bundles: BundleWriter, quota: DiskQuota, blobs: BlobStore, trees: UnpackedTrees,
        storing: LargeJobLimit
    ) throws(RunnerError) {
        (self.bundles, self.quota, self.blobs) = (bundles, quota, blobs)
        let data = bundles.configuration.dataDirectory
        folders = try WorkFolders(bundles.configuration)
        syncs = FolderSyncs(folders)
        inputs = WorkInputs(
            blobs: blobs, trees: trees, mounts: folders.mounts, bundles.configuration)
        caches = trees.homeCaches
        chunks = ChunkStager(blobs: blobs, program: bundles.configuration.chunkProgram)
        outputs = WorkOutputs(blobs: blobs, folders: folders, limit: storing, dataDirectory: data)
        kept = KeptWork(folders, bundles.configuration)
    }

    var lent: LentTrees { outputs.lent }

    /// Sees each container command as it is queued, so that a kill can cancel the unpacking that it
    /// would otherwise wait behind.
    func willPerform(_ command: ContainerCommand, on id: ContainerID) {
        if case .create(let spec, _) = command, spec.files != nil { inputs.expect(id) }
        if command == .kill { inputs.abandon(id) }
    }

    func didPerform(_ command: ContainerCommand, on id: ContainerID) {
        if case .create = command { inputs.forget(id) }
    }

    /// Puts a container's files in place, and returns its final plan; blocks the thread.
    ///
    /// - Throws: `EarlyEnd` when a failure can be attributed to the task or the node.
    func stage(
        _ plan: ContainerPlan, chunk: ChunkSpec?, _ paths: ContainerPaths, _ notes: inout [String]
    ) throws -> ContainerPlan {
        var plan = plan
        do {
            if plan.work != nil {
                plan = try stageFiles(plan, paths)
                if let notice = paths.work.inputNotice { notes.insert(notice, at: 0) }
            }
            if plan.spec.needsClientProgram {
                let program = bundles.configuration.clientProgram
                plan = try ClientFolder(paths).stage(plan, program: program)
                try bundles.checkProgram(plan)
            }
            if plan.spec.isSupervisedJob || chunk?.hasSeveralMembers == true {
                plan = try TimeLimitFile(paths).stage(plan)
            }
            if let rank = Rank(plan.spec), rank.hasLauncher {
                plan = try stageHelper(of: rank, plan, paths)
            } else if let chunk {
                plan = try stageMembers(of: chunk, plan, paths)
            }
            return try stageParent(plan, paths)
        } catch let failure as WorkInputs.Failure {
            switch failure {
            case .task(let message): throw EarlyEnd(.failed(ContainerFailure(message)))
            case .declined(let reason): throw EarlyEnd(.declined(reason))
            case .node(let reason): throw EarlyEnd(.vanished(reason))
            }
        }
    }

    /// Looks after the `/work` of a container that is about to start, or that runs already.
    func begin(_ paths: ContainerPaths) {
        guard Files.exists(paths.workPin) else { return }
        folders.mounts.hold(paths)
        syncs.begin(paths.id)
    }

    /// Lets go of the containers' `/work`, when the daemon stops.
    func stop() { folders.mounts.releaseAll() }

    /// Stores an ended container's files, and reads the results of its array members (blocking).
    func store(_ files: TaskFiles?, _ paths: ContainerPaths, limits: LimitEvents) -> AttemptOutputs
    {
        var stored = AttemptOutputs()
        if let files, Files.exists(paths.workPin), paths.wasStarted {
            stored = outputs.store(paths, files)
            stored.inputNotice = paths.work.inputNotice
        } else if paths.exitCode != nil, paths.endCause == nil {
            stored = outputs.storeNewFiles(paths)
        }
        if stored.failure != nil { kept.keepUnstored(paths) }
        stored.failedMembers = ChunkResults(paths: paths).failedMembers()
        stored.remarks = OutputRemarks(paths: paths).all(beside: stored.remarks, limits: limits)
        return stored
    }

    func snapshot(
        of id: ContainerID, _ files: TaskFiles, path: String?, isLending: Bool,
        _ handler: @escaping @Sendable (Result<FileTree, SnapshotFailure>) -> Void
    ) {
        outputs.snapshot(id, files, path: path, isLending: isLending, handler)
    }

    /// Edits an ended container's `/work`, once nobody reads it.
    func change(_ id: ContainerID, _ body: () -> Void) { folders.change(id, body) }

    /// Removes a container's layer once nobody reads it; keeps `/work` if the program `mayHaveRun`.
    func removeLayer(_ paths: ContainerPaths, mayHaveRun: Bool) {
        kept.release(paths, mayHaveRun: mayHaveRun)
        folders.change(paths.id) { Files.remove(paths.layer) }
    }

    /// Deletes what a container has written, but keeps outputs that are not stored yet.
    func emptyLayer(_ paths: ContainerPaths) {
        kept.gather(paths)
        // Keep the rest of the layer: it is small, and needed to lift the quota.
        ["\(paths.layer)/upper", paths.softwareLayers].forEach(Files.remove)
        if paths.work.result == nil { kept.release(paths, mayHaveRun: paths.wasStarted) }
        let work = paths.work
        change(paths.id) {
            [work.root, work.overlayWork, work.homeOverlayWork].forEach(Files.remove)
        }
    }

    /// Fills a container's `/work`, and checks its program.
    private func stageFiles(_ plan: ContainerPlan, _ paths: ContainerPaths) throws -> ContainerPlan
    {
        try quota.limitLayer(plan.spec, paths)
        let quotaBytes = quota.isEnforced ? plan.spec.options.diskBytes : nil
        var staged = try inputs.fill(paths.work, for: plan, id: paths.id, quotaBytes: quotaBytes)
        staged.cache = try inputs.perform("prepare the task's cache", paths) {
            try caches.acquire(for: plan, paths)
        }
        // Only chunk 0 keeps its notice about inputs; other chunks' copies would waste memory.
        if plan.spec.chunk?.number ?? 0 > 0 { Files.remove(paths.work.inputNoticeFile) }
        // Links among the inputs decide where the mounts below /work end up.
        let plan = try plan.mountingWork(paths.work, for: plan.spec, staged: staged)
        try bundles.checkProgram(plan)
        try paths.work.finish(plan)
        if !plan.spec.localPaths.isEmpty {
            // Record in the marker file the path of the submitter's home, if the task uses it.
            try Files.write(text: plan.home.folder.map(Files.path) ?? "", to: paths.hereMark)
        }
        // A member or a rank may leave the results to others, and a project's default fits not every command.
        if plan.spec.isStrict, plan.spec.chunk == nil, Rank(plan.spec) == nil,
            plan.spec.localOptions.prefix(while: { $0 != "--" }).contains("--download")
        {
            try Files.write([], to: paths.patternsMark)
        }
        if plan.spec.deletesLocally { try Files.write([], to: paths.deleteMark) }
        return plan
    }

    /// Mounts the helper and host files that an MPI launcher needs.
    private func stageHelper(of rank: Rank, _ plan: ContainerPlan, _ paths: ContainerPaths) throws
        -> ContainerPlan
    {
        try inputs.perform("prepare the launcher's helper", paths) {
            try RankFolder(paths).stage(
                rank, plan, program: chunks.usableProgram(for: plan),
                stopSignal: paths.stopSignal(chosen: plan.spec.options.stopSignal))
        }
    }

    /// Runs the program under `magpie-chunk`, if installed, so the container outlives the program.
    private func stageParent(_ plan: ContainerPlan, _ paths: ContainerPaths) throws -> ContainerPlan
    {
        var plan = plan
        if plan.needsParent, let program = try? chunks.usableProgram(for: plan) {
            try Files.write([], to: paths.parentMark)
            plan = plan.underParent(program)
        } else if plan.spec.chunk?.hasSeveralMembers != true {
            return plan
        }
        plan.mountOwn(LeftoverNotes.source(of: paths), at: LeftoverNotes.target)
        return plan
    }

    /// Sets a container up to run a chunk's members.
    private func stageMembers(
        of chunk: ChunkSpec, _ plan: ContainerPlan, _ paths: ContainerPaths
    ) throws -> ContainerPlan {
        let staged = try inputs.perform("prepare the chunk's members", paths) {
            try chunks.stage(chunk, plan, paths)
        }
        // Under `magpie-chunk`, skip the check for a missing program: that helper reports it.
        guard plan.hasEntryAsProgram, staged.ownFiles.count == plan.ownFiles.count else {
            return staged
        }
        var plain = staged
        plain.spec.arrayRole = nil
        try bundles.checkProgram(plain)
        return staged
    }
}
