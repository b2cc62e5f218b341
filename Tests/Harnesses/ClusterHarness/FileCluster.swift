import Cron
import Gossip
import Model
import NodeInspection
import Testing

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A simulated cluster of `Node`s with a zero-delay network and in-memory blob stores; programs
/// exit only when the test says so.
final class FileCluster {
    /// One node and its simulated environment.
    final class Machine {
        var core: RunningNode? { didSet { meter = core.map(WorkMeter.init) } }
        private(set) var meter: WorkMeter?
        /// The version with which the daemon starts.
        var version: String
        /// The machine's ID, which changes when the disk is restored elsewhere.
        var identity: MachineID?
        var disk: [DurableSpace: [[UInt8]: [UInt8]]] = [:]
        /// Whether writes never reach the disk.
        var isDiskStuck = false
        var trees: Set<BlobDigest> = []
        /// The empty disk's capacity and the blob store's budget; if set, the store reports every
        /// change of usage.
        var space: (disk: DiskRoom, budgetBytes: UInt64)?
        var systemFiles: Set<String> = []
        var userNames: [UInt32: String] = [:]
        /// The volume source paths that do not exist on this machine.
        var missingVolumes: Set<String> = []
        /// Whether fetches are never answered.
        var stallsFetches = false
        /// The error with which the store rejects fetched trees, if any.
        var storeFailure: String?
        var commands: [(id: ContainerID, command: ContainerCommand)] = []
        var blobCommands: [BlobCommand] = []
        var warnings: [String] = []
        /// The time at which each frozen container was frozen; `guardDeadline` applies only to
        /// running containers.
        var frozen: [ContainerID: Instant] = [:]
        var guardDeadline = Instant.zero
        /// Whether a `resume` is carried out and answered.
        var answersResumes = true
        /// The offset that is added to the simulated `now` to give this machine's wall clock time.
        var clockLead = Duration.zero
        var zones = ["UTC": ZoneRules.utc]

        init(version: String) {
            self.version = version
        }
    }

    private(set) var machines: [Machine] = []
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private(set) var replies: [RequestID: NodeReply] = [:]
    /// Returns true for packets to drop; works only if the cluster was created with `isReadable`.
    var loses: ((_ sender: Int, _ receiver: Int, _ packet: String) -> Bool)?
    /// Whether nodes with the same deadline all act before any of their messages is delivered, so
    /// that the messages cross.
    var crossesMessages = false
    /// The size of each tree that does not have the default size, `treeBytes`.
    var sizes: [BlobDigest: UInt64] = [:]
    /// The chat service to which nodes post messages.
    var service = ChatService()
    /// The most rows of the task table that one event has visited.
    var visitsMax = 0
    private(set) var heaviestEvent: NodeEvent?
    private let isReadable: Bool
    private let mutation: NodeMutation?
    private let history: HistoryLimits
    private let configure: (Int, inout NodeConfiguration) -> Void
    private var events: [(node: Int, event: NodeEvent)] = []
    private var counter: UInt64 = 0

    static let timing = BlobTiming(profile: .local)
    static let treeBytes: UInt64 = 100

    /// Forms a cluster whose nodes have one version.
    init(
        _ count: Int, version: String = SoftwareVersion.text, mutation: NodeMutation? = nil,
        isReadable: Bool = false,
        history: HistoryLimits = HistoryLimits(),
        configure: @escaping (Int, inout NodeConfiguration) -> Void = { _, _ in }
    ) throws {
        self.configure = configure
        self.isReadable = isReadable
        self.mutation = mutation
        self.history = history
        for _ in 0..<count { try add(version: version) }
        run(for: .seconds(8))
    }

    static func tree(_ number: UInt8) -> FileTree {
        FileTree(digest: ImageBench.digest([number]), sizeBytes: 1, entryCount: 1)
    }

    static func task(_ number: UInt64) -> TaskID {
        TaskID(Wide128(high: 0x0190_0000_0000_7000, low: 1 << 63 | number))
    }

    /// A spec for a task with files; if `node` is given, only that node can run it.
    static func spec(inputs: FileTree? = nil, on node: Int? = nil) -> TaskSpec {
        var spec = TaskSpec(command: ["make"])
        spec.files = TaskFiles(inputs: inputs)
        spec.constraints = node.map { ["node=\($0)"] } ?? []
        return spec
    }

    subscript(index: Int) -> Machine { machines[index] }

    // MARK: Nodes

    /// Starts a new node; returns the answer to its join.
    @discardableResult
    func add(version: String = SoftwareVersion.text) throws -> NodeReply? {
        let index = machines.count
        machines.append(Machine(version: version))
        try start(index, index == 0 ? .bootstrap(nonce: 3) : .join)
        guard index > 0, case .token(let token, _)? = reply(0, .issueToken(lifetime: .seconds(60)))
        else { return nil }
        return reply(index, .join(seeds: [FileCluster.address(0)], token: token))
    }

    func start(_ index: Int, _ origin: NodeOrigin = .resume, finding: [AdoptedContainer] = [])
        throws
    {
        let machine = machines[index]
        var image = DurableImage()
        for (space, rows) in machine.disk {
            image[space] = rows.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                .map { DurableImage.Row(key: $0.key, value: $0.value) }
        }
        counter += 1
        let wall = wallTime(of: index)
        var boot = NodeBoot(
            image: image, key: NodeKey(seed: Array(repeating: UInt8(index + 1), count: 32)),
            bootID: BootID(counter), seed: counter, containers: finding,
            machine: machine.identity ?? MachineID(UInt64(index + 1)), machineBoot: MachineBoot(1),
            wallTime: wall)
        boot.isKeyNew = origin != .resume
        var configuration = NodeConfiguration(
            name: "node\(index)", advertise: FileCluster.address(index),
            capacity: Resources(cpuMillis: 1_000, memoryBytes: 1 << 30))
        configuration.profile = .local
        configuration.labels = ["node=\(index)"]
        configuration.version = machine.version
        configuration.mutation = mutation
        configuration.history = history
        if isReadable { configuration.signatures = UnencryptedSignatures() }
        configure(index, &configuration)
        machine.core = RunningNode(
            try Node(boot: boot, configuration: configuration, origin: origin, at: now))
        machine.blobCommands = []
        events.append((index, .blobs(.inventory(machine.trees.sorted().map(stored)))))
        tell(index, .wallClock(wall))
    }

    func wallTime(of index: Int) -> WallTime {
        WallTime(milliseconds: now.nanoseconds / 1_000_000) + machines[index].clockLead
    }

    /// Stops a node, whose disk gets the peers' changes that wait for their batch.
    func stop(_ index: Int) {
        drive(index) { node, emit in node.act(at: now, emit: emit) { $0.table(.flush) } }
        machines[index].core = nil
    }

    func node<Value>(_ index: Int, _ question: (inout Node) -> Value) throws -> Value {
        try #require(machines[index].core).ask(question)
    }

    func status(_ task: TaskID, at index: Int) throws -> TaskStatus {
        try #require(try node(index) { $0.task(task) })
    }

    /// The running nodes that store a tree.
    func holders(of tree: FileTree) -> [Int] {
        machines.indices.filter {
            machines[$0].core != nil && machines[$0].trees.contains(tree.digest)
        }
    }

    /// The containers that were started, on all nodes.
    var starts: [(node: Int, id: ContainerID)] {
        machines.indices.flatMap { index in
            machines[index].commands.filter { $0.command == .start }.map { (index, $0.id) }
        }
    }

    // MARK: Events

    func tell(_ index: Int, _ event: NodeEvent) {
        events.append((index, event))
        settle()
    }

    /// Calls into a node, and performs the effects.
    func drive(_ index: Int, _ body: (inout Node, (NodeEffect) -> Void) -> Void) {
        machines[index].core?.ask { body(&$0) { perform($0, of: index) } }
        tell(index, .deadlineReached)
    }

    func ask(_ index: Int, _ request: NodeRequest) -> RequestID {
        counter += 1
        let id = RequestID(counter)
        tell(index, .request(id, request))
        return id
    }

    /// Sends a request, and runs the cluster until the reply, for a minute at most.
    func reply(_ index: Int, _ request: NodeRequest) -> NodeReply? {
        let id = ask(index, request)
        run(for: .seconds(60)) { replies[id] != nil }
        return replies[id]
    }

    func put(_ tree: FileTree, on index: Int) {
        machines[index].trees.insert(tree.digest)
        tell(index, .blobs(.stored(stored(tree.digest))))
        for event in usage(of: machines[index]) { tell(index, event) }
    }

    /// Submits a task at node 0, and waits until it runs.
    func launch(_ spec: TaskSpec, as task: TaskID) throws -> (node: Int, id: ContainerID) {
        _ = reply(0, .submit(spec, id: task, ack: .copies(2)))
        run(for: .seconds(10)) { starts.contains { $0.id.task == task } }
        run(for: .milliseconds(100))
        return try #require(starts.first { $0.id.task == task })
    }

    func store(_ outputs: AttemptOutputs, of id: ContainerID, on index: Int) {
        for tree in outputs.trees { put(tree, on: index) }
        tell(index, .blobs(.outputsStored(id, outputs)))
    }

    func run(for span: Duration, until isDone: () -> Bool = { false }) {
        let end = now + span
        while !isDone() {
            let deadlines = machines.map { $0.core?.ask { $0.nextDeadline } ?? nil }
            guard let due = deadlines.compactMap({ $0 }).min(), due <= end else { return now = end }
            now = max(now, due)
            for index in machines.indices where deadlines[index] == due {
                events.append((index, .deadlineReached))
                if !crossesMessages { settle() }
            }
            settle()
        }
    }

    // MARK: The simulated environment

    private static func address(_ index: Int) -> PeerAddress {
        PeerAddress(ip: [127, 0, 0, UInt8(index + 1)], port: 7_946)
    }

    private func stored(_ tree: BlobDigest) -> StoredTree {
        StoredTree(digest: tree, diskBytes: sizes[tree] ?? FileCluster.treeBytes, serial: 1)
    }

    /// The events with which a machine's store reports its usage.
    func usage(of machine: Machine) -> [NodeEvent] {
        guard let (empty, budget) = machine.space else { return [] }
        var disk = empty
        let used = machine.trees.reduce(0) { $0 + stored($1).diskBytes }
        disk.freeBytes -= min(disk.freeBytes, used)
        return [.blobs(.disk(disk)), .blobs(.usage(usedBytes: used, budgetBytes: budget))]
    }

    private func index(of address: PeerAddress) -> Int? {
        machines.indices.first { FileCluster.address($0) == address }
    }

    private func settle() {
        while !events.isEmpty {
            let (index, event) = events.removeFirst()
            let visits = machines[index].meter?.visits {
                machines[index].core?.handle(event, at: now) { perform($0, of: index) }
            }
            if let visits, visits > visitsMax { (visitsMax, heaviestEvent) = (visits, event) }
        }
    }

    private func perform(_ effect: NodeEffect, of index: Int) {
        let machine = machines[index]
        switch effect {
        case .send(let bytes, let target, _, let channel):
            guard let receiver = self.index(of: target) else { return }
            if let loses, loses(index, receiver, PacketInspection.describe(bytes, via: channel)) {
                return
            }
            events.append(
                (receiver, .received(bytes, from: FileCluster.address(index), via: channel)))
        case .persist where machine.isDiskStuck: break
        case .persist(let writes, let ticket):
            for write in writes { write.apply(to: &machine.disk) }
            events.append((index, .persisted(ticket)))
        case .container(let id, let command):
            machine.commands.append((id, command))
            if case .create(let spec, _) = command {
                var failure = ContainerFailure(code: 125, message: "no such volume")
                let paths = spec.volumes.map(\.source) + [spec.rootfs.directoryPath ?? ""]
                failure.isVolumeMissing = !machine.missingVolumes.isDisjoint(with: paths)
                events.append(
                    (index, .container(id, failure.isVolumeMissing ? .failed(failure) : .created)))
            }
            if command == .start { events.append((index, .container(id, .started))) }
            if let news = machine.control(id, command, at: now) {
                events.append((index, .container(id, .pause(news))))
            }
        case .armGuard(let deadline):
            machine.guardDeadline = deadline
            for (id, since) in machine.frozen.sorted(by: { $0.key < $1.key }) {
                events.append((index, .container(id, .pause(.frozen(since: since)))))
            }
        case .blobs(let command):
            machine.blobCommands.append(command)
            events += perform(command, on: machine).map { (index, $0) }
        case .readLog(let read, _, _, _), .logCopy(_, .read(let read, _)):
            events.append((index, .logRead(read, nil)))
        case .loadTimeZone(let name): events.append((index, .timeZone(name, machine.zones[name])))
        case .findPort(let id): events.append((index, .portFound(id, 20_000)))
        case .checkSystemFiles(let paths):
            let missing = paths.filter { !machine.systemFiles.contains($0) }
            events.append((index, .systemFilesChecked(missing: missing)))
        case .checkUser(let user):
            let holder = machine.userNames[user.id].flatMap { $0 == user.name ? nil : $0 }
            events.append(
                (index, .userChecked(user, holder.map { UserMismatch(user, holder: $0) })))
        case .post(let id, let destination, let text):
            let post = ChatService.Post(node: index, url: destination.url, text: text, time: now)
            if let event = service.take(post, id) { events.append((index, event)) }
        case .reply(let request, let reply): replies[request] = reply
        case .observe(.notice(.warning, let text, _)): machine.warnings.append(text)
        default: break
        }
    }

    private func perform(_ command: BlobCommand, on machine: Machine) -> [NodeEvent] {
        switch command {
        case .fetch(.tree(let tree), let peer) where !machine.stallsFetches,
            .fetchResult(let tree, let peer) where !machine.stallsFetches:
            let source = index(of: peer.address).map { machines[$0] }
            var result = FetchResult.complete
            if source?.trees.contains(tree) != true { result = .missing }
            if source?.core == nil { result = .peerFailed("connection refused") }
            if let failure = machine.storeFailure { result = .storeFailed(failure) }
            guard result == .complete else { return [.blobs(.fetched(.tree(tree), result))] }
            machine.trees.insert(tree)
            return [
                .blobs(.stored(stored(tree))), .blobs(.fetched(.tree(tree), result)),
            ] + usage(of: machine)
        case .drop(let trees):
            machine.trees.subtract(trees.map(\.digest))
            return usage(of: machine)
        case .readLog(let read, _, _, _):
            let line = LogEntry(stream: .stdout, time: WallTime(milliseconds: 0), bytes: [65])
            return [.logRead(read, LogChunk(entries: [line], next: .beginning, isEnd: true))]
        case .fetch, .fetchResult, .exempt, .clearCaches, .storeOutputs, .snapshot, .lend,
            .dropFolder, .storeCheckpoint, .answerRoom:
            return []
        }
    }
}

extension FileCluster.Machine {
    /// Simulates the guard's handling of pause and resume commands.
    fileprivate func control(_ id: ContainerID, _ command: ContainerCommand, at now: Instant)
        -> PauseNews?
    {
        switch command {
        case .pause:
            frozen[id] = frozen[id] ?? now
            return frozen[id].map { .frozen(since: $0) }
        case .resume where answersResumes:
            guard now + PauseNews.lead < guardDeadline else { return .refused }
            frozen[id] = nil
            return .resumed
        default: return nil
        }
    }

    func wasTold(_ id: ContainerID, _ command: ContainerCommand) -> Bool {
        commands.contains { $0.id == id && $0.command == command }
    }
}

extension NodeReply {
    /// How many disks hold the data, if this is the reply to a submission or to a request to copy a
    /// tree.
    var copies: Int? {
        switch self {
        case .submitted(_, let copies), .treeCopies(let copies): copies
        default: nil
        }
    }

    var refusal: Refusal? {
        if case .refused(let refusal) = self { refusal } else { nil }
    }
}
