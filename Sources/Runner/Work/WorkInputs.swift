import FileTrees
import Glibc
import Model
import Synchronization

/// Unpacks the inputs of tasks, and attributes failures to the task or the node.
final class WorkInputs: Sendable {
    /// Why a task's inputs could not be unpacked into its folder.
    enum Failure: Error, Hashable {
        /// The task fails: no other node would do better, or this node has refused it too often.
        case task(String)
        /// This node lacks the disk space or the blobs for this task, but can run other tasks.
        case declined(String)
        /// This node's disk gives errors.
        case node(String)
    }

    /// How many times this node may refuse a task before it fails the task; that takes about two
    /// minutes.
    ///
    /// Refusals do not count as attempts, so without this limit a task that fits nowhere would be
    /// tried for ever.
    static let refusalsMax = 8
    /// The most tasks for which this node counts how often it refused to unpack their inputs; the
    /// least recently refused task is forgotten first.
    private static let refusedTasksMax = 4_096
    /// The disk space that a small file or a folder takes.
    private static let entrySizeBytes: UInt64 = 4_096

    private let blobs: BlobStore
    private let trees: UnpackedTrees
    private let mounts: WorkMounts
    private let dataDirectory: String
    private let limit = LargeJobLimit()
    /// The containers that are being created, and whether each was killed meanwhile.
    private let isKilled = Mutex<[ContainerID: Bool]>([:])
    private let refusals = Mutex<[(task: TaskID, count: Int)]>([])
    /// Whether overlays work here, once that is known.
    private let canStack = Mutex<Bool?>(nil)
    private let isRootless: Bool

    init(
        blobs: BlobStore, trees: UnpackedTrees, mounts: WorkMounts,
        _ configuration: RunnerConfiguration
    ) {
        self.mounts = mounts
        self.blobs = blobs
        self.trees = trees
        dataDirectory = configuration.dataDirectory
        isRootless = configuration.rootlessUser != nil
    }

    /// Registers a container that is about to be created, so that `abandon` can cancel it.
    func expect(_ id: ContainerID) {
        isKilled.withLock { $0[id] = $0[id] ?? false }
    }

    /// Cancels a container's unpacking, even before it begins; callable from any thread.
    func abandon(_ id: ContainerID) {
        isKilled.withLock { if $0[id] != nil { $0[id] = true } }
    }

    /// Unregisters a container once its creation has ended.
    func forget(_ id: ContainerID) {
        isKilled.withLock { $0[id] = nil }
    }

    /// Makes a container's folder, and unpacks its inputs and software for the task's user (blocking).
    ///
    /// - Parameters:
    ///   - folder: Where the files go.
    ///   - plan: The container's plan.
    ///   - id: The container.
    ///   - quotaBytes: The disk limit that is enforced on the folder, if there is one.
    /// - Returns: Its installed folders.
    /// - Throws: `Failure`; part of the files may be left in the folder.
    func fill(
        _ folder: WorkFolder, for plan: ContainerPlan, id: ContainerID, quotaBytes: UInt64?
    ) throws(Failure) -> StagedFiles {
        do {
            let owner = FileOwner(user: plan.account.user.user, group: plan.account.user.group)
            try folder.create(for: owner)
            guard let files = plan.spec.files else { return StagedFiles() }
            var options = UnpackOptions()
            options.owner = owner
            options.isCanceled = { [self] in isKilled.withLock { $0[id] == true } }
            if options.isCanceled() { throw FileTreeError.canceled }
            // Hold a `LargeJobLimit` slot only while writing, since this thread may wait for
            // another task's unpacking, which needs a slot too.
            let shared = InputLayers(
                trees, blobs, for: folder, options: options, canStack: tryOverlay()
            ) { [self, options] in try write(quotaBytes: nil, options, $0) }
            let software =
                try (plan.spec.software?.folders ?? []).map { try shared.software($0.tree.digest) }
                + plan.spec.dataTrees.map { try shared.software($0.digest, isDataSet: true) }
            var notice: String?
            var top = folder.root
            let rootless = isRootless ? RootlessInputs(for: plan.spec) : nil
            // Beside a heavy writer, copying small inputs is quicker than unmounting an overlay.
            let prefersCopy = isRootless || mounts.isBusy && files.imports.isEmpty
            if !prefersCopy || RootlessInputs(for: plan.spec) != nil,
                let work = try shared.work(files)
            {
                try folder.lay(over: work.layers)
                try rootless?.copyFolders(into: folder, of: plan.spec)
                (notice, top) = (work.notice, work.layers[0])
            } else {
                notice = try copy(files, into: folder, options: options, quotaBytes: quotaBytes)
            }
            let hasOverlay = !folder.inputLayers.isEmpty || plan.home.isInWork
            while hasOverlay, mounts.isFull, !options.isCanceled() { usleep(100_000) }
            if let hidden = DataChanges.notice(hiding: top, by: plan.spec) {
                notice = notice.map { "\($0); \(hidden)" } ?? hidden
            }
            if let carried = files.carried {
                try write(quotaBytes: quotaBytes, options) {
                    try CarriedWork(folder: folder, blobs: blobs)
                        .restore(carried, for: plan.spec, options: options, admit: $0)
                }
            }
            if let spec = plan.spec.checkpoint, let tree = spec.start?.tree.digest {
                let scope = try CheckpointScope(spec, hasOutputs: plan.spec.checkpointsOutputs)
                try write(quotaBytes: quotaBytes, options) { admit in
                    let clauses = try CheckpointUnpacker(scope, into: folder, options: options)
                        .restore(tree, from: blobs, admit: admit)
                    for clause in clauses { notice = notice.map { "\($0); \(clause)" } ?? clause }
                }
                if plan.spec.owningTask != nil { try RestoredFiles.record(scope, in: folder) }
            }
            if let notice { try Files.write(Array(notice.utf8), to: folder.inputNoticeFile) }
            if !Files.names(in: folder.root).isEmpty { try UnsyncedCopies.mark(filesIn: folder) }
            return StagedFiles(software: software, canStack: tryOverlay())
        } catch {
            let failure = classify(
                error, "unpack the task's files", in: folder, hasQuota: quotaBytes != nil)
            // Free the disk space now, or the node may fail to record that it declined the task.
            if case .declined = failure { Files.remove(folder.directory) }
            throw counted(failure, of: id.task)
        }
    }

    /// Runs `step`, which reads a task's inputs, and converts any error to a `Failure`.
    func perform<Value>(
        _ action: String, _ paths: ContainerPaths,
        _ step: () throws -> Value
    ) throws(Failure) -> Value {
        do {
            return try step()
        } catch {
            let hasQuota = Files.exists(paths.projectFile)
            throw counted(
                classify(error, action, in: paths.work, hasQuota: hasQuota), of: paths.id.task)
        }
    }

    /// Whether overlays work here; cached, unless the test failed on a full disk.
    private func tryOverlay() -> Bool {
        canStack.withLock { known in
            if let known { return known }
            let isUsable = Overlay.isUsable(trialFolder: trees.scratchPath)
            if isUsable || DiskSpace(of: dataDirectory)?.isFull == false { known = isUsable }
            return isUsable
        }
    }

    /// Unpacks the inputs and parents' outputs into the task's folder; returns a user notice.
    private func copy(
        _ files: TaskFiles, into folder: WorkFolder, options: UnpackOptions, quotaBytes: UInt64?
    ) throws -> String? {
        var options = options
        options.baselinePath = folder.baseline
        var notice: String?
        try write(quotaBytes: quotaBytes, options) { admit in
            if files.imports.isEmpty {
                guard let inputs = files.inputs?.digest else { return }
                let reader = try blobs.reader(of: inputs)
                try admit(TreeProgress(try TreeManifest(root: inputs, from: reader).tree))
                return try TreeUnpacker.unpack(
                    inputs, from: ReadAhead(reader), into: folder.root, options: options)
            }
            var merged = ImportUnpacker(into: folder.root, options: options, blobs: blobs)
            try merged.add(files.imports, above: files.inputs?.digest, admit: admit)
            if let inputs = files.inputs { try merged.add(inputs: inputs.digest, admit: admit) }
            notice = ImportUnpacker.notice([try merged.finish()], about: files)
        }
        return notice
    }

    /// Runs an unpacking job within the concurrency limit, if the disk has room for it.
    private func write(quotaBytes: UInt64?, _ options: UnpackOptions, _ job: InputLayers.Job) throws
    {
        try limit.run { ticket in
            var total = TreeProgress()
            try job { size in
                trees.evict { shortage(for: size) != nil }
                try checkRoom(for: size, quotaBytes: quotaBytes)
                total.sizeBytes += size.sizeBytes
                total.entryCount += size.entryCount
                ticket.admit(total, isCanceled: options.isCanceled)
            }
        }
    }

    /// Throws if a tree won't fit, before writing, so that other tasks never see a full disk.
    private func checkRoom(for tree: TreeProgress, quotaBytes: UInt64?) throws(Failure) {
        if let quotaBytes, tree.sizeBytes > quotaBytes {
            throw .task(
                "the task's files take \(tree.sizeBytes) bytes, more than its disk limit of "
                    + "\(quotaBytes) bytes; raise --disk")
        }
        if let shortage = shortage(for: tree) { throw shortage }
    }

    private func shortage(for tree: TreeProgress) -> Failure? {
        guard let disk = DiskSpace(of: dataDirectory) else { return nil }
        let needed = max(tree.sizeBytes, tree.entryCount * WorkInputs.entrySizeBytes)
        let free = disk.sizeBytes - min(disk.sizeBytes, DiskSpace.sizeBytesMin)
        guard needed <= free else {
            return .declined(
                "not enough disk space on the node: the task's files need \(needed >> 20) MiB, and "
                    + "\(free >> 20) MiB are available")
        }
        if let count = disk.fileCount, tree.entryCount + DiskSpace.fileCountMin > count {
            return .declined(
                "not enough inodes on the node: the task has \(tree.entryCount) files, and the "
                    + "disk has room for \(count)")
        }
        return nil
    }

    private func classify(
        _ error: any Error, _ action: String, in folder: WorkFolder, hasQuota: Bool
    ) -> Failure {
        if let failure = error as? Failure { return failure }
        let message = "could not \(action): \(folder.describe(error))"
        let isQuotaFull = hasQuota && DiskSpace(of: dataDirectory)?.isFull == false
        let noSpace: Failure = isQuotaFull ? .task(message + "; raise --disk") : .declined(message)
        if let error = error as? FileTreeError {
            switch error.code {
            case .canceled: return .task("the task was stopped while its files were being unpacked")
            // The blobs were verified, so the error would be the same on every node.
            case .damaged, .invalidPath, .clash, .limit: return .task(message)
            case .noSpace: return noSpace
            case .notFound, .changed, .noLinks, .system: return .node(message)
            }
        }
        switch (error as? BlobError ?? (error as? RunnerError).map { BlobError($0) })?.code {
        case .some(.noSpace): return noSpace
        case .some(.notFound), .some(.corrupt), .some(.incomplete): return .declined(message)
        default: return .node(message)
        }
    }

    private func counted(_ failure: Failure, of task: TaskID) -> Failure {
        switch failure {
        case .task: return failure
        case .declined(let message), .node(let message):
            let count = refusals.withLock { refusals in
                let known = refusals.firstIndex { $0.task == task }
                let count = (known.map { refusals.remove(at: $0).count } ?? 0) + 1
                refusals.append((task, count))
                if refusals.count > WorkInputs.refusedTasksMax { refusals.removeFirst() }
                return count
            }
            guard count >= WorkInputs.refusalsMax else { return failure }
            return .task("\(message); gave up after \(count) tries on this node")
        }
    }
}
