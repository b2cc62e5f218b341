import Dispatch
import Foundation
import Glibc
package import Model

/// Runs containers under `conmon` and an OCI runtime, so that they outlive the daemon.
///
/// Commands of one container are performed in order; containers are independent of each other.
/// Everything that may block runs on threads of its own, never on Swift's cooperative ones.
package final class ContainerRunner: @unchecked Sendable {
    /// What containers tell, in the order in which it happens to each of them.
    package let events: AsyncStream<(ContainerID, ContainerEvent)>

    let configuration: RunnerConfiguration
    let cgroups: Cgroups
    let bundles: BundleWriter
    let runtime: SealedRuntime
    let guardian: Guard
    let quota: DiskQuota
    let hostRoot: HostRootfs
    let tasks: TaskPool
    let meter = UsageMeter()
    /// Taken while all containers are measured, so that a slow measurement does not pile up.
    let measuring = DispatchSemaphore(value: 1)
    /// The images of this node.
    package let images: ImageStore
    let workInputs: WorkInputs
    let chunks: ChunkStager
    let workFolders: WorkFolders
    let workOutputs: WorkOutputs
    let logPacker: LogPacker
    let endedLogs: EndedLogs
    let tell: AsyncStream<(ContainerID, ContainerEvent)>.Continuation
    let pool = DispatchQueue(label: "magpie.runner", attributes: .concurrent)
    let arming = DispatchQueue(label: "magpie.guard")
    let creates = DispatchSemaphore(value: RunnerConfiguration.createsMax)
    let lock = NSLock()
    /// Held while devices are checked and claimed; taken before `lock`.
    let deviceLock = NSLock()
    /// What has replaced the configuration's devices since the start; guarded by `lock`.
    var newerInventory: DeviceInventory?
    var watcher: ContainerWatcher?
    var resourceWatch: ResourceWatch?

    /// What is known about a container that has not been removed.
    struct Entry {
        let queue: DispatchQueue
        var isCreated = false
        var isStarted = false
        var hasEnded = false
        /// Whether a missing log folder is yet to be made, rather than removed.
        var expectsLog = false
        /// The program's process, once there is one; it may have ended before its monitor says so.
        var program: pid_t?
        /// The image that stays for it, whoever wants room.
        var image: ImageDigest?
        /// The devices that it was given.
        var devices: DeviceRecord?
        /// Which guard it hangs on; `nil` when it does not end with one.
        var guardLife: Guard.Life?
        /// How often a guard had been lost when the container was begun; `nil` once it is made.
        var guardLossCount: Int?
    }

    var entries: [ContainerID: Entry] = [:]
    var calls: [ExecSessionKey: OpenSession] = [:]
    var inputs: [ContainerID: SessionPump] = [:]
    /// Numbers are not used again by a later daemon: a runtime that an earlier one called may yet write.
    var lastSessionNumber = UInt64.random(in: 0..<1 << 30)
    let logChanges = LogChanges()
    let retainedLogs = RetainedLogs()
    let logReserves: LogReserves
    /// The layers that an earlier life has left.
    let trash: Trash
    /// Their removal.
    let sweep = BlockingQueue(width: 1)
    var logFollowers = LogFollowers()
    let rotation = DispatchQueue(label: "magpie.rotation")
    /// The large logs that wait for their rotation, each of them once.
    var logsToRotate: Set<ContainerID> = []
    var rotationTimer: (any DispatchSourceTimer)?
    var expiryTimer: (any DispatchSourceTimer)?

    /// Prepares directories and the host's skeleton, and begins to watch.
    ///
    /// - Parameters:
    ///   - configuration: The machine, and its operator's wishes.
    ///   - images: The node's images; opened in its data directory when absent.
    /// - Throws: `RunnerError` when a directory can't be made (no permission), or the seccomp
    ///   profile can't be read.
    package init(
        configuration: RunnerConfiguration, images: ImageStore? = nil
    ) throws(RunnerError) {
        self.configuration = configuration
        cgroups = Cgroups(isRoot: configuration.rootlessUser == nil)
        bundles = try BundleWriter(configuration: configuration, cgroups: cgroups)
        runtime = SealedRuntime(configuration.runtime)
        guardian = Guard(
            program: configuration.guardProgram, socket: "\(configuration.runDirectory)/guard.sock")
        (events, tell) = AsyncStream.makeStream()
        try ContainerRunner.claim(configuration)
        for name in ["bundles", "calls", "exits", "runtime"] {
            try Files.makeDirectory("\(configuration.runDirectory)/\(name)")
        }
        for name in ["layers", "logs"] {
            try Files.makeDirectory("\(configuration.dataDirectory)/\(name)")
        }
        trash = Trash(directory: "\(configuration.dataDirectory)/layers/trash")
        quota = DiskQuota(
            directory: "\(configuration.dataDirectory)/layers",
            isRoot: configuration.rootlessUser == nil)
        if let images {
            self.images = images
        } else {
            self.images = try ContainerRunner.openImages(in: configuration.dataDirectory)
        }
        hostRoot = try HostRootfs(directory: "\(configuration.dataDirectory)/host-rootfs")
        tasks = TaskPool(configuration, cgroups: cgroups)
        let data = configuration.dataDirectory
        let store = self.images.blobs
        let storing = LargeJobLimit()
        workInputs = WorkInputs(blobs: store, dataDirectory: data)
        chunks = ChunkStager(blobs: store, program: configuration.chunkProgram)
        workFolders = try WorkFolders(configuration)
        workOutputs = WorkOutputs(
            blobs: store, folders: workFolders, limit: storing, dataDirectory: data)
        logPacker = LogPacker(blobs: store, limit: storing)
        endedLogs = EndedLogs(configuration, packer: logPacker)
        logReserves = LogReserves(segmentSizeBytes: configuration.logSegmentSizeBytesMax)
        try startWatching()
        resourceWatch = makeResourceWatch()
        startRotating()
        startExpiring()
    }

    private func startWatching() throws(RunnerError) {
        let watcher = try ContainerWatcher(
            exits: "\(configuration.runDirectory)/exits",
            handlers: ContainerWatcher.Handlers(
                exitFileAppeared: { [weak self] name in
                    if let id = ContainerID(name) { self?.exited(id) }
                },
                monitorDied: { [weak self] id in self?.monitorDied(id) },
                logChanged: { [weak self] id in self?.logChanged(id) }))
        self.watcher = watcher
        watcher.start()
    }

    /// Opens the images of a data directory; one process at a time.
    ///
    /// - Throws: `RunnerError` when its directory can't be used.
    package static func openImages(in dataDirectory: String) throws(RunnerError) -> ImageStore {
        do {
            return try ImageStore(directory: "\(dataDirectory)/images")
        } catch {
            throw RunnerError(
                "--data-dir \(dataDirectory): could not open the image store: \(error)")
        }
    }

    /// The control groups' v2 hierarchy where v1 does the work: runtimes must not see it.
    package var hiddenHierarchy: String? { cgroups.hidden }

    /// Whether what tasks write to disk can be limited here.
    package var limitsDisk: Bool { quota.isEnforced }

    /// Whether memory, processors and processes of tasks can be limited here.
    package var limitsResources: Bool { cgroups.isUsable }

    /// The countable resources of this node, and their devices.
    package var inventory: DeviceInventory {
        lock.withLock { newerInventory } ?? configuration.devices
    }

    /// Whose node it is, when it is not root's.
    package var rootlessUser: RootlessUser? { configuration.rootlessUser }

    /// The root file system of tasks without an image; builds it unless it is up to date.
    ///
    /// Call it after `recover()`. The first call takes a moment, which a task then need not wait.
    @discardableResult
    package func prepareHostRoot() throws(RunnerError) -> String {
        if let rootfs = configuration.rootfs { return rootfs }
        return try hostRoot.acquire(for: nil)
    }

    /// Performs a command; returns at once.
    package func perform(_ id: ContainerID, _ command: ContainerCommand) {
        // A kill must reach the unpacking of inputs, which holds the container's queue.
        if case .create(let spec, _) = command, spec.files != nil { workInputs.expect(id) }
        if command == .kill { workInputs.abandon(id) }
        let queue = queue(of: id)
        if case .create = command { update(id) { $0.expectsLog = true } }
        queue.async { [self] in
            switch command {
            case .create(let spec, let devices): create(id, spec, devices)
            case .start: start(id)
            case .signal(let signal): signalContainer(id, signal)
            case .stop(let signal): stop(id, signal)
            case .noteEnd(let cause): noteEnd(id, cause)
            case .kill: kill(id)
            case .remove: remove(id)
            case .removeLayer: removeLayer(id)
            case .removeLog: removeLog(id)
            }
        }
    }

    /// Measures what a container's processes use, on a thread of its own.
    package func measure(
        _ id: ContainerID, _ handler: @escaping @Sendable (UsageSample?) -> Void
    ) {
        pool.async { [self] in
            guard let entry = entry(id), entry.isCreated, !entry.hasEnded else {
                return handler(nil)
            }
            handler(sample(of: ContainerPaths(id, configuration)))
        }
    }

    /// Has all containers that hang on the node's lease end at this instant of CLOCK_BOOTTIME, even
    /// when this process is gone or frozen by then; returns at once.
    ///
    /// Without it no such container can be made.
    package func arm(until deadline: Instant) {
        // Whoever is told of the lease may make a container at once; the guard hears of it by then.
        guardian.want(deadline)
        arming.async { [self] in guardian.arm() }
    }

    /// Calls back once the guard has the deadline of the last `arm`, or if there is no guard.
    ///
    /// There is no call if the guard does not answer.
    package func confirmGuard(then answer: @escaping @Sendable () -> Void) {
        arming.async { [self] in if guardian.confirm() { answer() } }
    }

    /// Ends watching; containers run on.
    package func shutdown() {
        rotationTimer?.cancel()
        expiryTimer?.cancel()
        watcher?.stop()
        resourceWatch?.stop()
        endAllCalls()
        tell.finish()
        logChanges.releaseAll()
        arming.sync { guardian.release() }
        removeIfUnused()
    }

    /// Removes the run directory when no container is in it; a runner that starts makes it anew.
    package func removeIfUnused() {
        let directory = configuration.runDirectory
        guard rmdir("\(directory)/bundles") == 0 else { return }
        for name in ["/calls", "/exits", "/runtime"] { rmdir(directory + name) }
        if configuration.rootlessUser != nil { unlink(RootlessUser.mark(in: directory)) }
        rmdir(directory)
    }

    // MARK: Bookkeeping

    func queue(of id: ContainerID) -> DispatchQueue {
        lock.withLock {
            if let entry = entries[id] { return entry.queue }
            // Not on `pool`, which adds one thread a second: a serial queue gets its own at once,
            // so a container that waits for its image holds up no other.
            let queue = DispatchQueue(label: "magpie.container")
            entries[id] = Entry(queue: queue)
            return queue
        }
    }

    func update(_ id: ContainerID, _ change: (inout Entry) -> Void) {
        lock.withLock {
            guard var entry = entries[id] else { return }
            change(&entry)
            entries[id] = entry
        }
    }

    func entry(_ id: ContainerID) -> Entry? { lock.withLock { entries[id] } }

}
