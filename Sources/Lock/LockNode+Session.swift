import Model
import Raft

/// A session that the lock was asked for, but has not opened yet.
struct LockOpening: Sendable {
    var session: SessionID
    var kept: [ContainerID]
}

/// The renewals that are under way.
struct LockRenewal: Sendable {
    /// When the next one is sent; `nil` without a session.
    var due: Instant?
    /// When each unanswered renewal was sent, and to whom.
    var sent: [UInt64: (at: Instant, to: NodeID?)] = [:]
    var lastNumber: UInt64 = 0
    /// Whether the next one can't wait for others with which it would share a round.
    var isUrgent = true
    /// When the last one that was sent should be answered.
    var answerDue: Instant = .zero
    /// Whether the last renewal that was sent is not answered yet.
    var isAwaited = false
    var redirects = 0

    /// How many unanswered renewals are remembered.
    static let sentMax = 16

    /// Takes note of a new renewal; returns its number.
    mutating func begin(at now: Instant, to target: NodeID?) -> UInt64 {
        lastNumber += 1
        sent[lastNumber] = (now, target)
        if sent.count > LockRenewal.sentMax, let oldest = sent.keys.min() { sent[oldest] = nil }
        isAwaited = true
        return lastNumber
    }

    /// Whether this node was asked in that renewal, and has not answered yet.
    func waits(for sender: NodeID, _ number: UInt64) -> Bool { sent[number]?.to == sender }

    /// Whether this node was asked lately, and has not answered yet.
    func waits(for sender: NodeID) -> Bool { sent.values.contains { $0.to == sender } }

    /// Takes note of an answer; returns when the renewal was sent, `nil` for one not waited for.
    mutating func end(_ number: UInt64) -> Instant? {
        guard let moment = sent.removeValue(forKey: number)?.at else { return nil }
        if number == lastNumber {
            isAwaited = false
            redirects = 0
        }
        return moment
    }

    /// Whether an unanswered renewal may follow a redirect, as bounded as requests are.
    mutating func mayFollowRedirect() -> Bool {
        guard isAwaited, redirects < LockClient.redirectsMax else { return false }
        redirects += 1
        return true
    }

    mutating func timedOut() { redirects = 0 }
}

/// The session as it stands on disk, for a daemon that restarts within its lease.
///
/// The row stays when the session has lapsed: the next opening names its predecessor.
struct LockSessionRow: WireCodable {
    /// `none` before the first session.
    var id: SessionID
    var leaseUntil: Instant
    /// Where it was opened; a copy of the disk is elsewhere.
    var machine: MachineID
    /// What the lease's end counts from.
    var machineBoot: MachineBoot

    static let key: [UInt8] = [1]

    func encode(into writer: inout ByteWriter) {
        id.encode(into: &writer)
        writer.signed(leaseUntil.nanoseconds)
        machine.encode(into: &writer)
        writer.fixed64(machineBoot.value)
    }

    init(id: SessionID, leaseUntil: Instant, machine: MachineID, machineBoot: MachineBoot) {
        self.id = id
        self.leaseUntil = leaseUntil
        self.machine = machine
        self.machineBoot = machineBoot
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        id = try SessionID(from: &reader)
        leaseUntil = Instant(nanoseconds: try reader.signed())
        machine = reader.remaining > 0 ? try MachineID(from: &reader) : .unknown
        machineBoot = reader.remaining > 0 ? MachineBoot(try reader.fixed64()) : .unknown
    }
}

/// The node's session: opened, renewed, and lapsed for good.
extension LockNode {
    mutating func openSession(
        keeping kept: [(TaskID, FencingToken)], at now: Instant, emit: (LockEffect) -> Void
    ) {
        guard opening == nil, !isHalted else { return }
        askForSession(
            keeping: kept.prefix(LockOperation.keptMax).map { ContainerID(task: $0, token: $1) },
            at: now, emit: emit)
    }

    private mutating func askForSession(
        keeping kept: [ContainerID], at now: Instant, emit: (LockEffect) -> Void
    ) {
        var drawn = SessionID(random.next())
        while drawn == .none { drawn = SessionID(random.next()) }
        opening = LockOpening(session: drawn, kept: kept)
        client.queue.insert(
            .openSession(drawn, keeping: kept, after: lastSession, on: machine), at: 0)
        sendNext(at: now, emit: emit)
    }

    mutating func opened(
        _ id: SessionID, _ result: LockResult, asked: Instant, at now: Instant,
        emit: (LockEffect) -> Void
    ) {
        guard let opening, opening.session == id else { return }
        self.opening = nil
        guard !isHalted else { return }
        switch result {
        case .opened(let kept, let length, let elsewhere):
            began(id, keeping: kept, length, asked: asked, at: now, emit: emit)
            if elsewhere > 0 { emit(.claimsElsewhere(Int(elsewhere))) }
        case .succeeds(let last):
            // The disk did not know the node's last session.
            lastSession = last
            askForSession(keeping: opening.kept, at: now, emit: emit)
        default:
            // The ID was taken: cannot happen by chance; try another one.
            askForSession(keeping: opening.kept, at: now, emit: emit)
        }
    }

    private mutating func began(
        _ id: SessionID, keeping kept: [ContainerID], _ length: Duration, asked: Instant,
        at now: Instant, emit: (LockEffect) -> Void
    ) {
        leaseLength = length
        lastSession = id
        let begun = LockSession(id: id, leaseUntil: asked + trusted(length))
        session = begun
        store(begun, emit: emit)
        claims = Set(kept)
        // What a new node still has to hear can wait for others' renewals; a lease half over can't.
        let isUrgent = !kept.isEmpty || begun.leaseUntil - now < trusted(length) / 2
        renewal = LockRenewal(due: now, lastNumber: renewal.lastNumber, isUrgent: isUrgent)
        emit(
            .sessionOpened(
                id, kept: kept.map { ($0.task, $0.token) }, leaseUntil: begun.leaseUntil))
        if begun.leaseUntil <= now { return lapse(begun, emit: emit) }
        renew(at: now, emit: emit)
    }

    /// Shows the leader that the session lives, several times per lease; an unanswered renewal is
    /// followed by another one as soon as a request would be, for the leader may have changed.
    mutating func renew(at now: Instant, emit: (LockEffect) -> Void) {
        guard let session, opening == nil, !isHalted else {
            renewal.due = nil
            return
        }
        if let due = renewal.due, due <= now {
            if renewal.isAwaited, renewal.answerDue <= now {
                leaderHint = nil
                raft(.doubtLeader, at: now, emit: emit)
            }
            renewal.timedOut()
        }
        let target = isLeader ? id : target()
        if leader == nil, let target { tellFloor(to: target, at: now, emit: emit) }
        // A repetition is urgent, and goes by the other way.
        let isRepeated = renewal.isAwaited
        let patience = isRepeated || renewal.isUrgent ? .zero : renewalPatience
        renewal.isUrgent = false
        let number = renewal.begin(at: now, to: target)
        renewal.answerDue = now + min(configuration.requestTimeout + patience, renewalInterval)
        renewal.due = renewal.answerDue
        let floor = isRepeated ? 0 : floor?.mark.index ?? 0
        if isLeader {
            serveRenewal(
                LockLeadership.Renewal(
                    session: session.id, number: number, node: id, amendments: amendmentsKnown,
                    floor: floor, channel: .stream), within: patience, at: now, emit: emit)
        } else if let target {
            send(
                .renew(
                    session.id, number: number, amendments: amendmentsKnown, floor: floor,
                    patience: patience), to: target, via: isRepeated ? .stream : .datagram,
                at: now, emit: emit)
        }
    }

    /// The session holds a claim more: from now on it is renewed as often as one that must not end.
    mutating func hold(_ claim: ContainerID, at now: Instant) {
        let isFirst = claims.isEmpty
        claims.insert(claim)
        guard isFirst, let session else { return }
        let due = session.leaseUntil - trusted(leaseLength) + renewalInterval
        guard due < renewal.due ?? .distantFuture else { return }
        renewal.isUrgent = due <= now
        renewal.due = max(due, now)
    }

    /// Somebody speaks as a voter who is none as far as this node was told: a leader knows better.
    ///
    /// Whoever lies makes this node ask once in a request time-out at most.
    mutating func renewSoon(at now: Instant) {
        guard let session, renewal.due != nil, !renewal.isAwaited else { return }
        let sent = session.leaseUntil - trusted(leaseLength)
        renewal.isUrgent = true
        renewal.due.bringForward(to: max(sent + configuration.requestTimeout, now))
    }

    mutating func renewed(
        _ id: SessionID, _ number: UInt64, _ length: Duration, at now: Instant,
        emit: (LockEffect) -> Void
    ) {
        var current = session
        if configuration.mutation.isOn(.revivesLapsed), current == nil, lastSession == id {
            current = LockSession(id: id, leaseUntil: .zero)
        }
        guard var session = current, session.id == id, let sent = renewal.end(number) else {
            return
        }
        leaseLength = length
        if !renewal.isAwaited, renewal.due != nil { renewal.due = sent + renewalInterval }
        // Counted from the sending: the leader counts from a later moment on.
        let begin = configuration.mutation.isOn(.countsFromAnswer) ? now : sent
        let until = begin + trusted(length)
        guard until > session.leaseUntil else { return }
        session.leaseUntil = until
        self.session = session
        store(session, emit: emit)
        emit(.leaseExtended(id, until: until))
    }

    /// The session is dead for good, whatever the lock still thinks.
    mutating func lapse(_ lapsed: LockSession, emit: (LockEffect) -> Void) {
        session = nil
        claims = []
        renewal.due = nil
        if !configuration.mutation.isOn(.revivesLapsed) { renewal.sent = [:] }
        renewal.isAwaited = false
        store(LockSession(id: lapsed.id, leaseUntil: .zero), emit: emit)
        var denied: [TaskID] = []
        client.queue.removeAll { operation in
            guard case .acquire(let request, _) = operation else { return false }
            denied.append(request.task)
            return true
        }
        for task in denied { emit(.denied(task, .noSession)) }
        emit(.sessionLapsed(lapsed.id))
    }

    /// Who holds nothing loses nothing with its lease, and renews it less often.
    private var renewalInterval: Duration {
        claims.isEmpty
            ? leaseLength * LockConfiguration.idleRenewalShare
            : leaseLength / LockConfiguration.renewalsPerLease
    }

    /// How long the leader may gather renewals before it confirms this one: it costs the holder as
    /// much of its lease.
    private var renewalPatience: Duration {
        claims.isEmpty
            ? configuration.raft.restInterval
            : min(configuration.requestTimeout, configuration.raft.restInterval)
    }

    private func trusted(_ length: Duration) -> Duration {
        let lease = LockConfiguration.holderLease(length)
        return configuration.mutation.isOn(.holdsTooLong) ? lease * 2 : lease
    }

    private mutating func store(_ session: LockSession, emit: (LockEffect) -> Void) {
        needsMachineMark = false
        // An older row only ends the lease earlier after a restart.
        let row = LockSessionRow(
            id: session.id, leaseUntil: session.leaseUntil, machine: machine,
            machineBoot: machineBoot)
        store(row: LockSessionRow.key, row.encoded, emit: emit)
    }

    /// Writes a row for which nobody waits, and which is of no use once there is a newer one.
    mutating func store(row: [UInt8], _ value: [UInt8], emit: (LockEffect) -> Void) {
        let write = DurableWrite.put(.session, key: row, value: value)
        if rewriteDue != nil, let index = unwritten.lastIndex(where: { $0.row == row }) {
            // The disk refuses writes: the newest row takes the place of the one that waits.
            unwritten[index].writes = [write]
        } else {
            persist([write], row: row, emit: emit)
        }
    }
}
