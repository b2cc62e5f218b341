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

/// A founder, and a node that has joined it without a vote; the second one's disk answers when the test says so.
struct JoiningPair {
    private(set) var nodes: [Node] = []
    private(set) var answer: NodeReply?
    private(set) var stopReason: String?
    /// What people were warned of, by node.
    private(set) var warnings: [Int: [String]] = [:]
    /// How many tasks each has asked the lock for.
    private(set) var claimCounts: [Int: Int] = [:]
    /// What the second one's disk was asked to write, and has not answered.
    private(set) var unwritten: [PersistTicket] = []
    /// What the second one's disk holds once it has taken in the write that made its node a member.
    private(set) var birthImage = DurableImage()
    /// The logs that the founder wanted to read.
    private(set) var logsRead: [ContainerID] = []
    /// The signals that containers of the founder were sent.
    private(set) var signals: [Int32] = []
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    /// Whether the second one's disk takes in at once what it is asked for.
    private var isDiskPrompt = false
    /// Whether nothing gets from one to the other.
    var isCut = false
    /// Nodes without a runtime: they make no container.
    var unableToMake: Set<Int> = []
    /// Nodes that are gone: nothing reaches them, and they do nothing.
    private var lost: Set<Int> = []
    /// Whether the second one's disk was found damaged: it has no vote.
    private let isSecondPermanentNonVoter: Bool
    private let settings: (Int, inout NodeConfiguration) -> Void
    private var events: [(node: Int, event: NodeEvent)] = []
    private var token = ""

    private static let asked = RequestID(2)

    /// How long the founder runs a task before it is joined: copies of its log are given up by then.
    private static let loneTime = LogCopier.answerTime * (2 * LogCopier.failuresMax)

    /// The founder runs this task, if any, and has been alone with it for a while; and for another while
    /// since it ended, if it has.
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

    /// Both are members and work, and the second one's disk no longer waits for the test.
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

    /// Something happens to one of the nodes.
    mutating func tell(_ index: Int, _ event: NodeEvent) {
        events.append((index, event))
        settle()
    }

    /// A node is gone, and says nothing of it.
    mutating func lose(_ index: Int) { lost.insert(index) }

    /// It is back, and has heard nothing meanwhile.
    mutating func find(_ index: Int) { lost.remove(index) }

    /// Asks the second node for something.
    mutating func ask(_ request: NodeRequest) {
        answer = nil
        events.append((1, .request(JoiningPair.asked, request)))
        settle()
    }

    /// Asks the founder for something.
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

    /// More events than two nodes have for each other at a time.
    private static let eventsMax = 10_000

    /// Hands over what is under way, and what follows from it.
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

    /// The second one's disk has taken in what it was asked for, or refuses all of it.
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
