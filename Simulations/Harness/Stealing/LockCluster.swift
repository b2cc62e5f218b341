import Cluster
import Gossip
import Lock
import Model

/// A study's lock: a production `LockNode` per node, with simulated network and disk latency.
///
/// No message is lost and no node fails. The lock has its own event queue and random generators, so
/// a result depends only on which node requested what, and when.
struct LockCluster {
    /// A reply from the lock to a node.
    enum Answer {
        /// The claim was granted.
        case granted(TaskID, FencingToken)
        /// The claim was denied.
        case denied(TaskID, LockDenial)
        /// The end of a task that the node held is committed.
        case closed(TaskID)
    }

    private enum Event {
        /// A node has pending lock requests.
        case asked(Int32)
        /// A message of another node arrives.
        case arrival([UInt8], from: Int32, to: Int32, Channel)
        /// A disk write became durable.
        case synced(Int32)
        /// A node's timer fires.
        case wake(Int32)
    }

    /// One node's lock, with its disk, timer and pending requests.
    private struct Seat {
        private var lock: LockNode
        /// The requests not yet passed to the lock.
        var wishes: [LockEvent] = []
        var disk = LockDisk()
        /// Draws the node's message and write latencies.
        var random: SeededGenerator
        /// When the node's timer fires next.
        var wakeAt: Int64 = .max
        let secret: [UInt8]

        init(lock: LockNode, random: SeededGenerator, secret: [UInt8]) {
            self.lock = lock
            self.random = random
            self.secret = secret
        }

        /// Accesses the lock in place, since reading a property may copy the whole value.
        mutating func use<Result>(_ body: (inout LockNode) -> Result) -> Result { body(&lock) }

        /// Starts writing the queued writes; returns when they will be durable.
        mutating func beginWrite(at now: Int64) -> Int64? { disk.begin(at: now, using: &random) }

        /// Submits a write; returns when it will be durable, or `nil` if the disk is busy.
        mutating func write(_ ticket: LockTicket, at now: Int64, changes: Double) -> Int64? {
            disk.submit(ticket, at: now, changes: changes, using: &random)
        }
    }

    /// How many task table changes each node persists per second.
    var changesPerSecond = 0.0
    private let delay: DelayRange
    private let members: [NodeID]
    private let numbers: [NodeID: Int32]
    private var seats: [Seat] = []
    private var queue = EventQueue<Event>()
    private var now: Int64 = -LockCluster.forming
    /// The arrival time of the last message sent on each stream.
    private var arrivals: [UInt64: Int64] = [:]
    private let signatures = SimulatedSignatures()
    private var effects: [LockEffect] = []
    private var answers: [Answer] = []
    /// The first unexpected lock effect, if any.
    private(set) var problem: String?

    /// The time allowed for the lock to become ready before the study starts, in nanoseconds.
    private static let forming: Int64 = 60_000_000_000

    /// Creates a lock for each member; the first one bootstraps the cluster.
    init(_ members: [NodeID], delay: DelayRange, seed: UInt64) {
        self.members = members
        self.delay = delay
        numbers = Dictionary(uniqueKeysWithValues: zip(members, 0..<Int32(members.count)))
        var seeds = SeededGenerator(seed: seed)
        for (number, id) in members.enumerated() {
            do {
                let lock = try LockNode(
                    id: id, bootID: BootID(seeds.next()), machine: MachineID(UInt64(number + 1)),
                    configuration: LockConfiguration(profile: .lan), restored: DurableImage(),
                    isBootstrapNode: number == 0, isNewborn: true, seed: seeds.next(), at: instant)
                let secret = signatures.keyPair(seed: id.encoded).secret
                seats.append(Seat(lock: lock, random: seeds.split(), secret: secret))
            } catch {
                preconditionFailure("an empty disk can't be read: \(error)")
            }
        }
    }

    // MARK: Time

    /// The time of the next event.
    var nextTime: Int64? { queue.firstTime }

    /// Handles the next event, and returns the node that handled it, with the lock's replies to
    /// that node.
    mutating func advance() -> (node: Int, answers: [Answer]) {
        guard let (time, event) = queue.popFirst() else { return (0, []) }
        now = time
        answers.removeAll(keepingCapacity: true)
        let number: Int32
        switch event {
        case .asked(let node):
            number = node
            let wishes = seats[Int(node)].wishes
            seats[Int(node)].wishes = []
            for wish in wishes { step(node, wish) }
        case .arrival(let bytes, let sender, let receiver, let channel):
            number = receiver
            step(receiver, .received(bytes, from: members[Int(sender)], via: channel))
        case .synced(let node):
            number = node
            if let ticket = seats[Int(node)].disk.finish() { step(node, .persisted(ticket)) }
            if let due = seats[Int(node)].beginWrite(at: now) {
                queue.insert(.synced(node), at: due)
            }
        case .wake(let node):
            number = node
            guard seats[Int(node)].wakeAt == time else { break }
            seats[Int(node)].wakeAt = .max
            if let due = seats[Int(node)].use({ $0.nextDeadline }), due <= instant {
                step(node, .deadlineReached)
            } else {
                wake(node)
            }
        }
        return (Int(number), answers)
    }

    /// By how much a node is to multiply its steal delays.
    mutating func stealFactor(of node: Int) -> Int { seats[node].use { $0.stealFactor } }

    /// The clock of all nodes, offset so that it is never negative.
    private var instant: Instant { Instant(nanoseconds: now + LockCluster.forming) }

    private mutating func wake(_ number: Int32) {
        let deadline = seats[Int(number)].use { $0.nextDeadline }
        guard let deadline, deadline < .distantFuture else { return }
        let due = max(deadline.nanoseconds - LockCluster.forming, now)
        guard due < seats[Int(number)].wakeAt else { return }
        seats[Int(number)].wakeAt = due
        queue.insert(.wake(number), at: due)
    }

    // MARK: Forming

    /// Lets the nodes choose voters and open sessions before the study starts.
    ///
    /// - Returns: An error message if the lock is not ready by then.
    mutating func form() -> String? {
        let everyone = members.map { LockMember(id: $0, state: .alive, since: .zero) }
        for number in members.indices {
            step(Int32(number), .members(everyone))
            step(Int32(number), .openSession(keeping: []))
        }
        while let time = nextTime, time < 0 { _ = advance() }
        var voters = 0
        var idle = 0
        for number in members.indices {
            seats[number].use { lock in
                if lock.isLeader { voters = lock.voters.count }
                if !lock.mayAcquire { idle += 1 }
            }
        }
        let target = VoterChoice.voterCount(among: members.count)
        guard voters == target, idle == 0 else {
            return "the lock has \(voters) of \(target) voters, and \(idle) nodes have no session"
        }
        return problem
    }

    // MARK: Events and effects

    /// Queues a node's request to its lock.
    mutating func ask(_ wish: LockEvent, by node: Int, at time: Int64) {
        if seats[node].wishes.isEmpty { queue.insert(.asked(Int32(node)), at: time) }
        seats[node].wishes.append(wish)
    }

    /// Reports collected tasks to the lock's voters and learners, which inform the other nodes.
    mutating func collected(_ births: [BirthDot], at time: Int64) {
        for node in members.indices where seats[node].use({ $0.appliedIndex > 0 }) {
            ask(.collected(births), by: node, at: time)
        }
    }

    private mutating func step(_ number: Int32, _ event: LockEvent) {
        handle(event, by: number)
        var next = 0
        while next < effects.count {
            perform(effects[next], of: number)
            next += 1
        }
        effects.removeAll(keepingCapacity: true)
        wake(number)
    }

    private mutating func handle(_ event: LockEvent, by number: Int32) {
        let now = instant
        seats[Int(number)].use { $0.handle(event, at: now) { effects.append($0) } }
    }

    private mutating func perform(_ effect: LockEffect, of number: Int32) {
        switch effect {
        case .send(let bytes, let peer, let channel): send(bytes, from: number, to: peer, channel)
        case .persist(_, let ticket): persist(ticket, of: number)
        case .granted(let task, let token, _, _): answers.append(.granted(task, token))
        case .denied(let task, let denial): answers.append(.denied(task, denial))
        case .closed(let task, _, _): answers.append(.closed(task))
        case .signWatermark(let mark):
            let signature = signatures.sign(
                CommitWatermark.statement(of: mark), secret: seats[Int(number)].secret)
            let watermark = CommitWatermark(
                mark: mark, signer: members[Int(number)], signature: signature)
            handle(.watermarkSigned(watermark), by: number)
        case .checkWatermark(let watermark):
            guard let signer = numbers[watermark.signer] else { return }
            let isGood = signatures.verify(
                watermark.signature[...], of: CommitWatermark.statement(of: watermark.mark),
                by: PublicKey(bytes: seats[Int(signer)].secret))
            if isGood { handle(.watermarkChecked(watermark), by: number) }
        case .leaseShortened(let limit, _): handle(.guardConfirmed(limit), by: number)
        case .sessionLapsed, .gone, .logBehind, .logUnreadable, .generationBegan, .otherLock,
            .absenceBegan, .dropped:
            problem = problem ?? "the lock of node \(number + 1) emitted an unexpected \(effect)"
        case .sessionOpened, .leaseExtended, .released, .votersChanged, .leaderChanged,
            .claimsElsewhere, .forgotten, .ringChanged, .ringChangeAnswered, .sendRingChanges,
            .recoveryRefused, .leftVoters, .askForCollected:
            break
        }
    }

    /// Delivers a message after a random delay, keeping each stream in order.
    private mutating func send(
        _ bytes: [UInt8], from sender: Int32, to peer: NodeID, _ channel: Channel
    ) {
        guard let receiver = numbers[peer] else { return }
        var due = now + seats[Int(sender)].random.nanoseconds(delay.least, delay.most)
        if channel == .stream {
            let stream = UInt64(sender) << 32 | UInt64(receiver)
            due = max(due, arrivals[stream] ?? due)
            arrivals[stream] = due
        }
        queue.insert(.arrival(bytes, from: sender, to: receiver, channel), at: due)
    }

    private mutating func persist(_ ticket: LockTicket, of number: Int32) {
        let due = seats[Int(number)].write(ticket, at: now, changes: changesPerSecond)
        if let due { queue.insert(.synced(number), at: due) }
    }
}
