import CShims
import Cluster
import Foundation
import Glibc
import Gossip
import Logging
import Model
import NIOCore
import NIOPosix
import NodeIO
import Runner
import Secrets
import Synchronization

/// One run of the daemon, from its settings to its end.
enum Daemon {
    /// The extra arguments of `daemon join`.
    struct Join: Sendable {
        var seeds: [String]
        /// The join token's source; an existing member needs no token.
        var token: JoinTokenSource
    }

    /// A join request to send once the node has started.
    private struct Entry: Sendable {
        var seeds: [PeerAddress]
        var token: String
    }

    static func run(_ settings: DaemonSettings, joining join: Join?) async throws {
        OpenFiles.raise()
        ProcessLimits.allowLockedMemory()
        umask(0o022)
        try settings.service?.checkDirectory(isJoining: join != nil)
        let directory = try DataDirectory(settings.dataDirectory)
        do {
            try await run(settings, join, directory)
        } catch {
            // Remove the files that a failed start created.
            directory.fresh?.removeUnlessKept()
            throw error
        }
        _ = consume directory
    }

    private static func run(
        _ settings: DaemonSettings, _ join: Join?, _ directory: borrowing DataDirectory
    ) async throws {
        if settings.takesTasks {
            if let obstacle = KernelSupport.obstacle { throw StartFailure(obstacle) }
            GPUDriver.makeNodes()
            try becomeRoot(for: settings.dataDirectory)
        }
        JoinTokenSource.hideArgument()
        let path = "\(settings.dataDirectory)/state.sqlite"
        if !FileManager.default.fileExists(atPath: path) { try directory.checkRoom() }
        try directory.checkState(at: path)
        let logger = settings.logOutput.logger(level: settings.logLevel)
        // Check this before the images and containers of a newer release are touched.
        try DurableStore.checkFormat(path: "\(settings.dataDirectory)/state.sqlite")
        if let warning = DataMarks(directory: settings.dataDirectory).leave() {
            logger.warning("\(warning)")
        }
        let images = try openImages(settings)
        for notice in images.notices { logger.warning("\(notice)") }
        for warning in settings.service?.warnings ?? [] { logger.warning("\(warning)") }
        for finding in Doctor.examine(dataDirectory: settings.dataDirectory)
        where settings.takesTasks { logger.warning("\(finding.subject): \(finding.message)") }
        let devices = settings.takesTasks ? DeviceWatch(settings.resources, logger: logger) : nil
        let runner = try devices.map { try makeRunner(settings, images, $0.inventory) }
        if runner?.canPause == false {
            let text = "tasks are killed when this node's lease ends"
            logger.info("\(text): pausing them needs the cgroup freezer; see 'daemon doctor'")
        }
        if let notice = runner?.runtimeNotice, settings.runtime == nil {
            logger.warning("\(notice)")
        }
        do {
            try await run(settings, join, directory, runner, devices, images, logger)
        } catch {
            runner?.removeIfUnused()
            throw error
        }
    }

    private static func run(
        _ settings: DaemonSettings, _ join: Join?, _ directory: borrowing DataDirectory,
        _ runner: ContainerRunner?, _ devices: DeviceWatch?, _ images: ImageStore, _ logger: Logger
    ) async throws {
        let path = "\(settings.dataDirectory)/state.sqlite"
        let isKeyNew = directory.keys.areMissing
        let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
        if runner != nil { DaemonPriority.raise(loop, logger: logger) }
        let seed = try directory.keys.seed()
        let transport = Transport(loop: loop, identity: try StreamIdentity(seed: seed))
        let driver = NodeDriver(
            loop: loop, transport: transport, runner: runner, images: images,
            dataDirectory: settings.dataDirectory,
            postRules: PostRules(
                prefixes: settings.notifyPrefixes, apiPort: settings.api?.port, proxies: .own),
            userGroup: settings.userSocket?.group, logger: logger)
        var found = try DurableStore.recover(path: path) { driver.persisted($0) }
        let (store, damage) = (found.store, found.damage)
        for sentence in damage.sentences { logger.error("\(sentence)") }
        let origin = origin(found.image, join)
        let entry = try entry(join, origin)
        if origin != .resume { try directory.checkRoom() }
        let seeds = entry?.seeds ?? seedsOfMember(join, logger)
        let known = try? KnownAddresses(found.image, of: NodeKey(seed: seed))
        let place = try await StartAddress(settings, known, seeds: seeds, logger)
        try await transport.open(place.bind, hooks: driver.hooks)
        var boot = try boot(found.image, directory, runner)
        let devices = runner.flatMap { devices?.reading(beside: $0) }
        let machine = MachineWatch(settings, devices: devices, logger: logger)
        let configuration = configuration(
            settings, transport.address, place, runner, devices, machine.faults)
        (boot.hasLostLock, boot.isKeyNew) = (damage.concernsLock, isKeyNew)
        // This function lasts as long as the daemon, so it must keep neither the rows nor the node.
        let unstarted = Mutex<Node?>(try makeNode(boot, configuration, origin, seeds, settings))
        (found.image, boot.image) = (DurableImage(), DurableImage())
        magpie_trim_heap()
        try unstarted.withLock { try $0.map { try checkCluster($0, join) } }
        let lifecycle = ServerLifecycle(
            settings: settings, socket: directory.socket, driver: driver,
            tokens: try APITokenService(dataDirectory: settings.dataDirectory),
            advertise: configuration.usualAddress, certificate: try certificate(settings))
        let imageTask = Task { [pruner = ImagePruner(service: driver.images, driver: driver)] in
            await pruner.run(limitBytes: settings.imageSizeBytesMax) { logger.warning("\($0)") }
        }
        defer { imageTask.cancel() }
        let (started, start) = AsyncStream<Void>.makeStream()
        let machineTask = Task {
            // Wait for the node to start: the driver drops earlier events.
            for await _ in started { break }
            await machine.run(driver, runner, from: place, at: configuration.advertise)
        }
        defer { machineTask.cancel() }
        let fresh = directory.fresh
        try await lifecycle.run(logger: logger) { api in
            fresh?.keep()
            if let node = unstarted.withLock({ $0.take() }) {
                try await driver.start(node, store: store, api: api, gpus: devices?.readings ?? [])
            }
            start.finish()
            if let entry { try await enter(entry, driver) }
            recordOptions(settings, logger)
        } announce: { api in
            if let id = try? await driver.read({ $0.id }) {
                lifecycle.announce(id, configuration, api)
            }
            if origin.isBootstrapping { await lifecycle.printJoinLine(place) }
        } end: {
            await shutDown(driver, transport, store, runner)
        }
    }

    static func purge(_ dataDirectory: String, keepsFiles: Bool) throws {
        guard FileManager.default.fileExists(atPath: dataDirectory) else {
            throw StartFailure("--data-dir \(dataDirectory): no such directory")
        }
        let directory = try DataDirectory(dataDirectory)
        try becomeRoot(for: dataDirectory)
        let configuration: RunnerConfiguration
        do {
            configuration = try RunnerConfiguration(
                dataDirectory: dataDirectory, nodeName: "purge")
            let runner = try ContainerRunner(configuration: configuration)
            runner.purge(keepsFiles: keepsFiles)
            runner.shutdown()
        } catch {
            throw StartFailure(error.description)
        }
        BlobStore(dataDirectory: dataDirectory).removeLeftovers()
        _ = consume directory
    }

    // MARK: Start

    /// Re-execs a rootless daemon as root of a user namespace, to create containers.
    private static func becomeRoot(for dataDirectory: String) throws {
        do {
            try RootlessUser.enter(
                for: dataDirectory, arguments: Array(CommandLine.arguments.dropFirst()))
        } catch {
            throw StartFailure(error.description)
        }
    }

    /// Saves the options of a successful start, replacing the previous record.
    private static func recordOptions(_ settings: DaemonSettings, _ logger: Logger) {
        let (record, directory) = (settings.record, settings.dataDirectory)
        if let loss = StartRecord.saved(in: directory).flatMap(record.warning) {
            logger.warning("\(loss)")
        }
        if let failure = record.save(in: directory) { logger.warning("\(failure)") }
    }

    /// The API's TLS certificate; `nil` without a TCP listener or without TLS.
    private static func certificate(_ settings: DaemonSettings) throws -> APICertificate? {
        guard let api = settings.api, !settings.isAPIOpen else { return nil }
        if let files = settings.apiCertificate {
            return try APICertificate.load(certificate: files.certificate, key: files.key)
        }
        return try APICertificate.own(
            in: settings.dataDirectory, name: settings.name, at: api)
    }

    private static func openImages(_ settings: DaemonSettings) throws -> ImageStore {
        let directory = settings.dataDirectory
        let blobs = BlobStore(dataDirectory: directory, budgetBytes: settings.filesSizeBytesMax)
        do {
            return try ImageStore(directory: "\(directory)/images", blobs: blobs)
        } catch {
            throw StartFailure("--data-dir \(directory): could not open the image store: \(error)")
        }
    }

    private static func makeRunner(
        _ settings: DaemonSettings, _ images: ImageStore, _ devices: DeviceInventory
    ) throws -> ContainerRunner {
        if settings.allowsOutboundNetwork, let obstacle = OutboundNetwork.obstacle {
            throw StartFailure("--allow-outbound-network: \(obstacle)")
        }
        do {
            var configuration = try RunnerConfiguration(
                dataDirectory: settings.dataDirectory, nodeName: settings.name,
                runtime: settings.runtime, rootfs: settings.rootfs,
                volumesAllowed: settings.volumesAllowed)
            configuration.capacity = settings.capacity
            configuration.devices = devices
            configuration.software = HostSoftware(settings.softwareFolders)
            configuration.logSizeBytesMax = settings.logSizeBytesMax
            configuration.unpackedSizeBytesMax = settings.unpackedSizeBytesMax
            configuration.homeCacheSizeBytesMax = settings.homeCacheSizeBytesMax
            configuration.notesHomeLookups = !settings.notesNoHomeLookups
            configuration.capabilitiesAllowed = settings.capabilitiesAllowed
            configuration.allowsHostNetwork = settings.allowsHostNetwork
            configuration.allowsOutboundNetwork = settings.allowsOutboundNetwork
            return try ContainerRunner(configuration: configuration, images: images)
        } catch {
            throw StartFailure(error.description)
        }
    }

    private static func origin(_ image: DurableImage, _ join: Join?) -> NodeOrigin {
        guard image[.identity].isEmpty else { return .resume }
        if join != nil { return .join }
        var generator = SystemRandomNumberGenerator()
        return .bootstrap(nonce: generator.next())
    }

    /// The seeds and token for a join; `nil` for an existing member or a bootstrap.
    private static func entry(_ join: Join?, _ origin: NodeOrigin) throws -> Entry? {
        guard let join, origin == .join else { return nil }
        let token = try join.token.read()
        let entry = Entry(seeds: try DaemonSettings.seeds(join.seeds), token: token)
        _ = try joinToken(token)
        return entry
    }

    /// Resolves the seed addresses passed to a node that has already joined; empty on failure.
    private static func seedsOfMember(_ join: Join?, _ logger: Logger) -> [PeerAddress] {
        guard let join else { return [] }
        do {
            return try DaemonSettings.seeds(join.seeds)
        } catch {
            let cause = (error as? StartFailure)?.message ?? "\(error)"
            logger.warning("\(cause); contacting only the members' stored addresses")
            return []
        }
    }

    private static func joinToken(_ text: String) throws -> JoinToken {
        guard let token = JoinToken(text) else {
            throw StartFailure("join: the token is malformed; copy all of it, starting with mgp1-")
        }
        return token
    }

    private static func boot(
        _ image: DurableImage, _ directory: borrowing DataDirectory, _ runner: ContainerRunner?
    ) throws -> NodeBoot {
        var generator = SystemRandomNumberGenerator()
        var boot = NodeBoot(
            image: image, key: NodeKey(seed: try directory.keys.seed()),
            bootID: BootID(generator.next()), seed: generator.next(),
            containers: runner?.recover() ?? [],
            machine: directory.machineID, machineBoot: try DataDirectory.machineBoot(),
            wallTime: NodeDriver.wallTime)
        boot.nextKey = try directory.keys.nextKey()
        return boot
    }

    private static func configuration(
        _ settings: DaemonSettings, _ bound: PeerAddress, _ place: StartAddress,
        _ runner: ContainerRunner?, _ devices: DeviceWatch?, _ faults: [MachineFault]
    ) -> NodeConfiguration {
        var configuration = NodeConfiguration(
            name: settings.name, advertise: bound, capacity: settings.capacity)
        place.apply(to: &configuration, port: bound.port)
        configuration.capacity.counts = runner?.inventory.counts ?? ResourceCounts()
        configuration.devices = runner?.inventory.devices ?? []
        (configuration.labels, configuration.faults) = (devices?.labels ?? settings.labels, faults)
        configuration.gpuSizes = devices?.readings.sharedSizes ?? []
        configuration.architecture = HostRootView.architecture
        configuration.profile = settings.profile
        configuration.policy = settings.policy
        if let retention = settings.retention {
            configuration.retention = retention
            configuration.history.countMax = nil
        }
        configuration.volumesAllowed = settings.volumesAllowed
        configuration.capabilitiesAllowed = settings.capabilitiesAllowed
        configuration.allowsHostNetwork = settings.allowsHostNetwork
        configuration.allowsOutboundNetwork = settings.allowsOutboundNetwork
        configuration.defaultNetwork = settings.defaultNetwork
        configuration.defaultOnPartition = settings.defaultOnPartition
        configuration.canPause = runner?.canPause ?? false
        configuration.options = NodeOptions(settings)
        configuration.limitsDisk = runner?.limitsDisk ?? false
        configuration.limitsResources = runner?.limitsResources ?? true
        configuration.hasOtherUsers = runner?.rootlessUser?.hasOtherUsers ?? true
        configuration.hasUsersToGive = runner?.rootlessUser == nil
        configuration.takesTasks = settings.takesTasks
        return configuration
    }

    private static func makeNode(
        _ boot: NodeBoot, _ configuration: NodeConfiguration, _ origin: NodeOrigin,
        _ seeds: [PeerAddress], _ settings: DaemonSettings
    ) throws -> Node {
        do {
            var node = try Node(
                boot: boot, configuration: configuration, origin: origin, at: NodeDriver.now)
            if origin == .resume { node.useSeeds(seeds) }
            return node
        } catch {
            throw StartFailure("--data-dir \(settings.dataDirectory): \(error.message)")
        }
    }

    /// Rejects a join token of another cluster than the data directory's.
    private static func checkCluster(_ node: Node, _ join: Join?) throws {
        guard let cluster = node.clusterID, let text = join?.token.readIfAtHand() else { return }
        guard try joinToken(text).cluster == cluster else {
            throw StartFailure(
                "join: the data directory belongs to another cluster than the token; use an "
                    + "empty directory with --data-dir")
        }
    }

    private static func enter(_ entry: Entry, _ driver: NodeDriver) async throws {
        let reply = try await driver.request(.join(seeds: entry.seeds, token: entry.token))
        guard case .refused(let refusal) = reply else { return }
        let asked = entry.seeds.map { "\($0)" }.joined(separator: " ")
        throw StartFailure("join \(asked): \(refusal.message)")
    }

    // MARK: End

    private static func shutDown(
        _ driver: NodeDriver, _ transport: Transport, _ store: DurableStore,
        _ runner: ContainerRunner?
    ) async {
        if runner != nil { await MachineShutdown(driver: driver).stopTasksIfUnderWay() }
        _ = try? await driver.request(.shutDown)
        await driver.stop()
        await transport.close()
        store.flush()
        runner?.shutdown()
    }
}
