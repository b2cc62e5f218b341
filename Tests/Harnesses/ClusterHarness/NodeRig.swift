import Gossip
import Model

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Lock
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A single bootstrapped node whose disk completes or fails writes at once; the test supplies
/// container events.
struct NodeRig {
    private(set) var node: Node
    private static let begin = Instant(nanoseconds: 1_000_000_000)
    private(set) var now = NodeRig.begin
    private(set) var commands: [(id: ContainerID, command: ContainerCommand)] = []
    private(set) var replies: [RequestID: NodeReply] = [:]
    private(set) var warnings: [String] = []
    /// What the disk holds: the value of each key.
    private(set) var disk: [DurableSpace: [[UInt8]: [UInt8]]] = [:]
    /// Whether the disk is full.
    var refusesWrites = false
    /// Whether the store answers `storeOutputs` at once, with empty outputs.
    var storesOutputs = true
    /// Whether the image store answers that it has no image; otherwise it does not answer.
    var lacksImages = false
    /// How many more disk writes succeed before a simulated power failure, after which no write
    /// completes.
    private var writesLeft: Int
    /// A database space whose writes fail; all later writes fail too, until the node gets the
    /// error.
    var spaceRefused: DurableSpace?
    /// Writes to this space stay pending until `finishWrites`.
    var spaceAwaited: DurableSpace?
    private var unwritten: [(writes: [DurableWrite], ticket: PersistTicket)] = []
    /// The node keys that the driver was asked to store.
    private(set) var keysKept: [PublicKey] = []
    private var lastRequest: UInt64 = 0
    private var lastBoot: UInt64 = 5
    private let policy: StealPolicy
    private let mutation: NodeMutation?
    private let settings: (inout NodeConfiguration) -> Void
    private(set) var measured: [MeasureID] = []
    /// The guard's deadline, as last set by this process instance.
    private(set) var guardDeadline: Instant?
    private(set) var execAnswered:
        [(
            id: ExecQueryID, container: ContainerID, key: ExecSessionKey,
            command: ExecSessionCommand
        )] = []

    init(
        policy: StealPolicy = .none, mutation: NodeMutation? = nil, writesMax: Int = .max,
        with settings: @escaping (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        writesLeft = writesMax
        self.policy = policy
        self.mutation = mutation
        self.settings = settings
        node = try NodeRig.node(
            policy, mutation, settings, boot: lastBoot, origin: .bootstrap(nonce: 3),
            image: DurableImage(),
            containers: [],
            at: now)
        step(.wallClock(WallTime(milliseconds: 1_000_000)))
    }

    /// Restarts the daemon, by default on the same machine, and lets it find these containers.
    mutating func restart(
        finding containers: [AdoptedContainer], on machine: UInt64 = 1,
        under key: NodeKey = NodeRig.key, beginningAfter delay: Duration = .zero
    ) throws {
        lastBoot += 1
        writesLeft = .max
        unwritten = []
        node = try NodeRig.node(
            policy, mutation, settings, boot: lastBoot, origin: .resume, image: image,
            containers: containers, machine: machine, key: key, at: now)
        commands = []
        guardDeadline = nil
        sleep(for: delay)
        step(.wallClock(WallTime(milliseconds: 2_000_000)))
    }

    var image: DurableImage {
        var image = DurableImage()
        for (space, rows) in disk {
            image[space] = rows.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                .map { DurableImage.Row(key: $0.key, value: $0.value) }
        }
        return image
    }

    /// Replaces one `DurableSpace` on this rig's disk with a copy from `other`.
    mutating func copy(_ space: DurableSpace, from other: NodeRig) {
        disk[space] = other.disk[space]
    }

    /// Rolls one space of the disk back to its state in `earlier`.
    mutating func forget(_ space: DurableSpace, since earlier: NodeRig) {
        disk[space] = earlier.disk[space]
    }

    /// The node's key before any rotation.
    static let key = NodeKey(seed: Array(repeating: 7, count: NodeKey.seedSizeBytes))

    private static func node(
        _ policy: StealPolicy, _ mutation: NodeMutation?,
        _ settings: (inout NodeConfiguration) -> Void, boot bootID: UInt64,
        origin: NodeOrigin, image: DurableImage, containers: [AdoptedContainer],
        machine: UInt64 = 1, key: NodeKey = NodeRig.key, at now: Instant
    ) throws -> Node {
        var configuration = NodeConfiguration(
            name: "one", advertise: PeerAddress(ip: [127, 0, 0, 1], port: 7_946),
            capacity: Resources(cpuMillis: 4_000, memoryBytes: 4 << 30))
        configuration.profile = .local
        configuration.policy = policy
        configuration.mutation = mutation
        settings(&configuration)
        let boot = NodeBoot(
            image: image, key: key, bootID: BootID(bootID), seed: 9 + bootID,
            containers: containers, machine: MachineID(machine), machineBoot: MachineBoot(1),
            wallTime: WallTime(milliseconds: 1_000_000) + (now - NodeRig.begin))
        return try Node(boot: boot, configuration: configuration, origin: origin, at: now)
    }

    private mutating func write(_ writes: [DurableWrite]) {
        for write in writes { write.apply(to: &disk) }
    }

    mutating func finishWrites() {
        spaceAwaited = nil
        for (writes, ticket) in unwritten {
            write(writes)
            step(.persisted(ticket))
        }
        unwritten = []
    }

    /// Delivers an event to the node, and performs its disk writes.
    mutating func step(_ event: NodeEvent) {
        var events = [event]
        while !events.isEmpty {
            var heard: [NodeEffect] = []
            node.handle(events.removeFirst(), at: now) { heard.append($0) }
            events += perform(heard)
        }
    }

    /// Injects an effect of the node's lock component.
    mutating func lockSays(_ effect: LockEffect) {
        var heard: [NodeEffect] = []
        node.act(at: now, emit: { heard.append($0) }, { $0.apply(effect) })
        for event in perform(heard) { step(event) }
    }

    /// Injects an effect of the node's gossip component.
    mutating func gossipSays(_ effect: GossipEffect) {
        var heard: [NodeEffect] = []
        node.act(at: now, emit: { heard.append($0) }, { $0.apply(effect) })
        for event in perform(heard) { step(event) }
    }

    /// Delivers an attempt's row, as if another node had written it.
    mutating func hear(_ row: AttemptRow, of task: TaskID) { hear(.writeAttempt(task, row)) }

    /// Delivers a table change, as if another node had made it.
    mutating func hear(_ change: TableEvent) {
        var heard: [NodeEffect] = []
        node.act(at: now, emit: { heard.append($0) }, { $0.table(change) })
        for event in perform(heard) { step(event) }
    }

    /// Performs the node's effects, and returns the resulting events.
    private mutating func perform(_ effects: [NodeEffect]) -> [NodeEvent] {
        var events: [NodeEvent] = []
        var isFull = refusesWrites
        for effect in effects {
            if case .persist(let writes, _) = effect,
                writes.contains(where: { $0.space == spaceRefused })
            {
                isFull = true
            }
            switch effect {
            case .persist(_, let ticket) where isFull:
                events.append(.persistFailed(ticket, reason: "it is full"))
            case .persist(let writes, let ticket)
            where writes.contains { $0.space == spaceAwaited }:
                unwritten.append((writes, ticket))
            case .persist where writesLeft == 0: break
            case .persist(let writes, let ticket):
                writesLeft -= 1
                write(writes)
                events.append(.persisted(ticket))
            case .container(let id, let command): commands.append((id, command))
            case .blobs(.storeOutputs(let id, _)) where storesOutputs:
                events.append(.blobs(.outputsStored(id, AttemptOutputs())))
            case .image(.check(let image)) where lacksImages:
                events.append(.image(.stock(image, .incomplete)))
            case .measure(let id, _): measured.append(id)
            case .armGuard(let until): guardDeadline = until
            case .execSession(let id, let container, let key, let command):
                execAnswered.append((id, container, key, command))
            case .keepKey(let key): keysKept.append(key)
            case .reply(let request, let reply): replies[request] = reply
            case .observe(.notice(.warning, let text, _)): warnings.append(text)
            default: break
            }
        }
        return events
    }

    /// Advances time, and fires the node's deadlines.
    mutating func run(for span: Duration) {
        let end = now + span
        while let due = node.nextDeadline, due <= end {
            now = max(now, due)
            step(.deadlineReached)
        }
        now = end
    }

    /// Advances time without running the node, as in a suspend.
    mutating func sleep(for span: Duration) { now = now + span }

    mutating func ask(_ request: NodeRequest) -> RequestID {
        lastRequest += 1
        step(.request(RequestID(lastRequest), request))
        return RequestID(lastRequest)
    }

    /// Submits a task, and waits until the node asks to create its container.
    mutating func submit(_ spec: TaskSpec, id: TaskID) -> ContainerID? {
        _ = ask(.submit(spec, id: id, ack: .copies(1)))
        for _ in 0..<100 where creates(of: id).isEmpty { run(for: .milliseconds(50)) }
        return creates(of: id).first
    }

    func creates(of task: TaskID) -> [ContainerID] {
        commands.compactMap { entry in
            guard entry.id.task == task, case .create = entry.command else { return nil }
            return entry.id
        }
    }

    /// A container as a restarted daemon finds it, including any end cause that the previous daemon
    /// recorded.
    func found(_ id: ContainerID, _ state: ContainerEvent) -> AdoptedContainer {
        var found = AdoptedContainer(id: id, state: state)
        for entry in commands where entry.id == id {
            if case .noteEnd(let cause) = entry.command { found.endCause = cause }
        }
        return found
    }

    func wasTold(_ id: ContainerID, _ command: ContainerCommand) -> Bool {
        commands.contains { $0.id == id && $0.command == command }
    }
}

extension DurableWrite {
    /// Carries out the write on a disk in memory.
    func apply(to disk: inout [DurableSpace: [[UInt8]: [UInt8]]]) {
        switch self {
        case .put(let space, let key, let value): disk[space, default: [:]][key] = value
        case .delete(let space, let key): disk[space]?[key] = nil
        case .deleteRange(let space, let from, let to):
            disk[space] = disk[space]?.filter { key, _ in
                key.lexicographicallyPrecedes(from)
                    || to.map { !key.lexicographicallyPrecedes($0) } ?? false
            }
        }
    }

    fileprivate var space: DurableSpace {
        switch self {
        case .put(let space, _, _), .delete(let space, _), .deleteRange(let space, _, _): space
        }
    }
}
