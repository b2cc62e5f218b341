import Gossip
import Model

@testable import Administration
@testable import Cluster
@testable import Content
@testable import Execution
@testable import Messaging
@testable import Reports
@testable import Scheduling
@testable import Table

/// A bootstrap node and a non-voting node that joins it; the test decides when the joiner's disk
/// writes complete.
struct JoiningPair {
    private(set) var nodes: [Node] = []
    private(set) var answer: NodeReply?
    private(set) var stopReason: String?
    private(set) var warnings: [Int: [String]] = [:]
    private(set) var claimCounts: [Int: Int] = [:]
    /// The joiner's pending disk writes.
    private(set) var unwritten: [PersistTicket] = []
    /// The joiner's disk contents just after the write that made it a member.
    private(set) var birthImage = DurableImage()
    private(set) var logsRead: [ContainerID] = []
    private(set) var signals: [Int32] = []
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    /// Whether the joiner's disk completes writes at once.
    private var isDiskPrompt = false
    var isCut = false
    /// Nodes without a runtime, which fail to create containers.
    var unableToMake: Set<Int> = []
    /// Nodes that are gone: nothing reaches them, and they do nothing.
    private var lost: Set<Int> = []
    /// Whether the joiner's disk was found damaged, so that it can never vote.
    private let isSecondPermanentNonVoter: Bool
    private let settings: (Int, inout NodeConfiguration) -> Void
    private var events: [(node: Int, event: NodeEvent)] = []
    private var token = ""

    private static let asked = RequestID(2)

    /// How long the bootstrap node runs a task before the join.
    ///
    /// It is long enough for the node to give up copying the task's log to a peer.
    private static let loneTime = LogCopier.answerTime * (2 * LogCopier.failuresMax)

    /// Creates the pair.
    ///
    /// If `task` is given, the bootstrap node runs it for `loneTime` before the join. With
    /// `hasEnded`, the task then exits, and another `loneTime` passes.
    init(
        task: TaskID? = nil, hasEnded: Bool = false, isSecondPermanentNonVoter: Bool = false,
        with settings: @escaping (Int, inout NodeConfiguration) -> Void = { _, _ in }
    ) throws {
        self.isSecondPermanentNonVoter = isSecondPermanentNonVoter
        self.settings = settings
        try begin(.bootstrap(nonce: 3))
        if let task {
            let request = NodeRequest.submit(
                TaskSpec(command: ["sleep", "1000"]), id: task, ack: .copies(1))
            events.append((0, .request(RequestID(3), request)))
            settle()
            run(for: JoiningPair.loneTime)
            if hasEnded, let id = nodes[0].executor.supervisor.claims().first {
                tell(0, .container(id, .exited(ExitStatus(code: 0))))
                run(for: JoiningPair.loneTime)
            }
        }
        try begin(.join)
        events.append((0, .request(RequestID(1), .issueToken(lifetime: .seconds(60)))))
        settle()
        ask(.join(seeds: [JoiningPair.address(0)], token: token))
    }

    /// A pair of working members, in which the joiner's disk completes writes at once.
    static func working(
        isSecondPermanentNonVoter: Bool = false,
        with settings: @escaping (Int, inout NodeConfiguration) -> Void = { _, _ in }
    ) throws -> JoiningPair {
        var pair = try JoiningPair(
            isSecondPermanentNonVoter: isSecondPermanentNonVoter, with: settings)
        pair.isDiskPrompt = true
        pair.answerDisk(failure: nil)
        pair.run(for: .seconds(10))
        return pair
    }

    mutating func tell(_ index: Int, _ event: NodeEvent) {
        events.append((index, event))
        settle()
    }

    /// Makes a node vanish without notice.
    mutating func lose(_ index: Int) { lost.insert(index) }

    /// Brings a lost node back; it has received nothing meanwhile.
    mutating func find(_ index: Int) { lost.remove(index) }

    mutating func ask(_ request: NodeRequest) {
        answer = nil
        events.append((1, .request(JoiningPair.asked, request)))
        settle()
    }

    mutating func askBootstrapNode(_ request: NodeRequest) {
        answer = nil
        tell(0, .request(JoiningPair.asked, request))
    }

    private mutating func begin(_ origin: NodeOrigin) throws {
        let index = nodes.count
        nodes.append(
            try JoiningPair.node(
                index, origin, hasLostLock: index == 1 && isSecondPermanentNonVoter,
                with: { settings(index, &$0) }, at: now))
        events.append((index, .wallClock(JoiningPair.wallTime(at: now))))
        settle()
    }

    private static func wallTime(at now: Instant) -> WallTime {
        WallTime(milliseconds: now.nanoseconds / 1_000_000)
    }

    private static func address(_ index: Int) -> PeerAddress {
        PeerAddress(ip: [127, 0, 0, UInt8(index + 1)], port: 7_946)
    }

    static func node(
        _ index: Int, _ origin: NodeOrigin, hasLostLock: Bool = false,
        with settings: (inout NodeConfiguration) -> Void = { _ in },
        at now: Instant
    ) throws -> Node {
        let seed = [UInt8](repeating: UInt8(index + 1), count: NodeKey.seedSizeBytes)
        var boot = NodeBoot(
            image: DurableImage(), key: NodeKey(seed: seed), bootID: BootID(UInt64(index + 5)),
            seed: UInt64(index + 9), machine: MachineID(UInt64(index + 1)),
            wallTime: JoiningPair.wallTime(at: now))
        boot.isKeyNew = true
        boot.hasLostLock = hasLostLock
        var configuration = NodeConfiguration(
            name: "node\(index)", advertise: JoiningPair.address(index),
            capacity: Resources(cpuMillis: 1_000, memoryBytes: 1 << 30))
        settings(&configuration)
        return try Node(boot: boot, configuration: configuration, origin: origin, at: now)
    }

    /// An upper bound on the events that one `settle` handles.
    private static let eventsMax = 10_000

    /// Delivers all pending events, and those that follow.
    private mutating func settle() {
        for _ in 0..<JoiningPair.eventsMax where !events.isEmpty {
            let (index, event) = events.removeFirst()
            if lost.contains(index) { continue }
            var effects: [NodeEffect] = []
            nodes[index].handle(event, at: now) { effects.append($0) }
            for effect in effects { perform(effect, of: index) }
        }
    }

    private mutating func perform(_ effect: NodeEffect, of index: Int) {
        if index == 1, case .persist(let writes, _) = effect { noteBirth(in: writes) }
        switch effect {
        case .send(let bytes, let target, _, let channel):
            guard !isCut,
                let receiver = nodes.indices.first(where: { JoiningPair.address($0) == target })
            else { return }
            events.append(
                (receiver, .received(bytes, from: JoiningPair.address(index), via: channel)))
        case .persist(_, let ticket) where index == 1 && !isDiskPrompt: unwritten.append(ticket)
        case .persist(_, let ticket): events.append((index, .persisted(ticket)))
        case .container(let id, .create):
            let isMade = !unableToMake.contains(index)
            events.append((index, .container(id, isMade ? .created : .vanished("no runtime"))))
        case .container(let id, .start): events.append((index, .container(id, .started)))
        case .container(_, .signal(let signal)) where index == 0: signals.append(signal)
        case .blobs(.storeOutputs(let id, _)):
            events.append((index, .blobs(.outputsStored(id, AttemptOutputs()))))
        case .readLog(_, let id, _, _): logsRead.append(id)
        case .reply(JoiningPair.asked, let reply): answer = reply
        case .reply(_, .token(let text, _)): token = text
        case .stop(let reason): stopReason = reason
        case .observe(.notice(.warning, let text, _)): warnings[index, default: []].append(text)
        case .observe(.claimsRequested(let count)): claimCounts[index, default: 0] += count
        default: break
        }
    }

    private mutating func noteBirth(in writes: [DurableWrite]) {
        guard birthImage[.identity].isEmpty else { return }
        for case .put(let space, let key, let value) in writes {
            birthImage[space].append(DurableImage.Row(key: key, value: value))
        }
    }

    /// Completes the joiner's pending disk writes, or fails all of them.
    mutating func answerDisk(failure: String?) {
        let tickets = unwritten
        unwritten = []
        events += tickets.map { ticket in
            (1, failure.map { .persistFailed(ticket, reason: $0) } ?? .persisted(ticket))
        }
        settle()
    }

    mutating func run(for span: Duration) {
        let end = now + span
        let living = nodes.indices.filter { !lost.contains($0) }
        while let due = living.compactMap({ nodes[$0].nextDeadline }).min(), due <= end {
            now = max(now, due)
            for index in living { events.append((index, .deadlineReached)) }
            settle()
        }
        now = end
    }
}
