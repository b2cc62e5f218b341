package import Model
import Raft

/// The lock's generation as it stands on disk.
struct LockGenerationRow: WireCodable {
    var generation: UInt32

    static let key: [UInt8] = [2]

    func encode(into writer: inout ByteWriter) { writer.varint(UInt64(generation)) }

    init(generation: UInt32) { self.generation = generation }

    init(from reader: inout ByteReader) throws(CodecError) {
        generation = try reader.varint32()
        guard generation > 0 else { throw .malformed }
    }
}

/// Generations: when a majority of the voters is lost for good, a person begins the lock anew.
///
/// Every message of a later generation than the first names it. Who has seen one refuses all
/// earlier ones. Who still has a lease, or follows a leader, is in touch with a majority, and
/// believes in no other generation.
extension LockNode {
    /// Begins a new generation with this node as its only voter.
    ///
    /// A part of its number is drawn: another person may begin one in a part of the cluster that can't be
    /// reached from here, and two with one number would give out the same tokens.
    mutating func begin(
        _ recovery: LockRecovery, at now: Instant, emit: (LockEffect) -> Void
    ) {
        // A node whose disk has lost the generation's number finds it in the tokens. There may have
        // been later ones without a token: it goes far beyond them.
        let highest = generation.addingReportingOverflow(LockNode.generationStepMax)
        let told = recovery.generation(upTo: highest.overflow ? .max : highest.partialValue)
        let known = max(generation, told)
        let drawn = UInt32(random.next() % UInt64(LockNode.generationSpread))
        let (newer, isOver) = known.addingReportingOverflow(
            drawn + (isForsworn ? LockNode.forswornStep : 1))
        guard !isInTouch, !isHalted else { return emit(.recoveryRefused(.inTouch(id))) }
        guard !isOver else { return emit(.recoveryRefused(.noGenerationLeft)) }
        let longest = max(
            table.longestLease,
            max(configuration.leaseLength, configuration.leaseLengthWithFewVoters))
        isForsworn = false
        let lost = table
        enter(newer, emit: emit)
        var begun = LockTable(
            recovering: recovery, generation: generation, longest: longest,
            after: lost)
        begun.mutation = configuration.mutation
        if configuration.mutation.isOn(.grantsWhileRecovering) { _ = begun.endRecovery { _ in } }
        let image = RaftImage(
            hardState: RaftHardState(term: 1, vote: nil),
            snapshot: RaftSnapshot(
                index: 1, term: 1, members: RaftMembers(voters: [id]), payload: begun.encoded),
            entries: [])
        var write = RaftWrite()
        write.hardState = image.hardState
        write.snapshot = image.snapshot
        write.dropsEntries = true
        // Only what is on disk counts: the new log goes on from there.
        let forsworn = DurableWrite.delete(.session, key: LockForswornRow.key)
        let ticket = persist(write.durableWrites + [forsworn, generationWrite], emit: emit)
        recovering = LockRecovering(ticket: ticket, image: image, table: begun)
    }

    /// The new log is on disk: this node leads it as soon as it has elected itself.
    mutating func recovered(_ ticket: LockTicket, at now: Instant, emit: (LockEffect) -> Void) {
        guard let recovering, recovering.ticket <= ticket else { return }
        self.recovering = nil
        engine = RaftEngine(
            id: id, configuration: configuration.raft, restored: recovering.image,
            seed: random.next(), at: now)
        table = recovering.table
        clockSample = now
        tellVoters(emit: emit)
        emit(.generationBegan(generation))
        tellGeneration(at: now, emit: emit)
    }

    /// Why a person may not have the lock begun anew here.
    ///
    /// Of the voters that survive, or else of all members, the one with the smallest ID is to begin.
    /// Whether anybody is in touch with a majority, `recover` finds out.
    package func hindranceToRecovery(at now: Instant) -> LockRecoveryHindrance? {
        guard generation <= .max - LockNode.forswornStep - LockNode.generationSpread else {
            return .noGenerationLeft
        }
        let hasCompany = sortedMembers.contains { $0.id != id && $0.isInReach }
        guard !isForsworn || !hasCompany else { return .lostLog }
        let isVoter = engine.members.isVoter(id) && voters.contains(id)
        // Only who votes, and lacks nothing, would hear from the others in matters of the log.
        let isJudge = isVoter && !isBehind
        let present = voters.filter { voter in
            members[voter]?.isInReach == true && !(isJudge && isIdle(voter, at: now))
        }
        // Voters that are there and have forgotten too much are of no use.
        guard present.count <= voters.count / 2 || isVoter && isBehind else {
            return .voters(inReach: present.count, of: voters.count)
        }
        let first = present.first ?? sortedMembers.first(where: \.isInReach)?.id ?? id
        return first == id ? nil : .survivor(first)
    }

    /// How long a voter may know no leader, and say nothing about the log, before it counts as one that
    /// has no vote any more: its disk has lost its log, or is a copy.
    static let idleVoterPatience: Duration = .seconds(60)

    /// How many times all voters can be asked for the leader while the last answer of one counts.
    ///
    /// One answer may be lost. Who is silent for longer may follow a leader that is not heard here.
    static let idleVoterRounds = 2

    /// A member that was asked for the leader has named one, or knows none either.
    mutating func noteIdle(_ member: NodeID, namedLeader: NodeID?, at now: Instant) {
        guard voters.contains(member), namedLeader == nil else {
            return idleVoters[member] = nil
        }
        let known = idleVoters[member].flatMap { isFresh($0, at: now) ? $0 : nil }
        idleVoters[member] = IdleVoter(since: known?.since ?? now, last: now)
    }

    /// Whether a voter has said for long that it knows no leader, and still says so.
    private func isIdle(_ voter: NodeID, at now: Instant) -> Bool {
        guard let idle = idleVoters[voter], isFresh(idle, at: now) else { return false }
        return now - idle.since >= LockNode.idleVoterPatience
    }

    /// One voter is asked in each request time-out, all of them in turn.
    private func isFresh(_ idle: IdleVoter, at now: Instant) -> Bool {
        now - idle.last
            <= configuration.requestTimeout * (LockNode.idleVoterRounds * voters.count)
    }

    /// Whether a lease or a leader shows that a majority of this generation's voters is alive.
    var isInTouch: Bool {
        guard !configuration.mutation.isOn(.recoversWhileInTouch) else { return false }
        let follows =
            !isLogUnreadable && engine.members.isVoter(id) && engine.leader != nil
            && !isLeaderSilent
        return session != nil || isLeader || follows
    }

    /// A message of another generation: a later one is entered, an earlier one answered with this.
    ///
    /// Who is in touch with a majority of its own listens to those alone that say that they lead the other
    /// one; who has just started gives its own leader time to speak first.
    ///
    /// - Returns: Whether the message is of this node's generation now.
    mutating func isCurrent(
        _ other: UInt32, _ message: LockMessage, from sender: NodeID, at now: Instant,
        emit: (LockEffect) -> Void
    ) -> Bool {
        // What is not on disk yet, nobody may hear of.
        if recovering != nil, other <= generation { return false }
        if other == generation { return true }
        if other < generation {
            if configuration.mutation.isOn(.heedsOldGenerations) { return true }
            send(.redirect(leader: leader), to: sender, at: now, emit: emit)
            return false
        }
        guard !isHalted, mayEnter(other, at: now) else { return false }
        if isInTouch {
            guard case .redirect(sender?) = message,
                givesWay(to: other, of: sender, at: now, emit: emit)
            else { return false }
        } else {
            guard message.showsLock else { return false }
            if quietUntil != nil {
                laterLock = (max(other, laterLock?.generation ?? 0), sender)
                return false
            }
        }
        follow(other, of: sender, at: now, emit: emit)
        return true
    }

    /// Follows a later lock of which it heard since the start, unless its own has turned out to be alive.
    mutating func followLaterLock(at now: Instant, emit: (LockEffect) -> Void) {
        guard let later = laterLock else { return }
        laterLock = nil
        guard !isInTouch, !isHalted, recovering == nil, later.generation > generation else {
            return
        }
        follow(later.generation, of: later.teller, at: now, emit: emit)
    }

    /// Enters a later generation that others have begun.
    private mutating func follow(
        _ other: UInt32, of sender: NodeID, at now: Instant, emit: (LockEffect) -> Void
    ) {
        let hasLed = isLeader
        refuseRecovery(because: .survivor(sender), emit: emit)
        generationEntered = now
        enter(other, emit: emit)
        // It names the leader if it is not the one.
        leaderHint = sender
        engine = RaftEngine(
            id: id, configuration: configuration.raft, restored: .empty, seed: random.next(),
            at: now)
        persist(
            [
                .deleteRange(.raftState, from: [], to: nil),
                .deleteRange(.raftLog, from: [], to: nil), generationWrite,
            ], emit: emit)
        if hasLed { emit(.leaderChanged(nil)) }
        emit(.generationBegan(generation))
    }

    /// There are two locks, and this node is in touch with a majority of its own.
    ///
    /// Persons have begun the lock anew in two parts of a cluster, say. Of two such locks the later one
    /// stays, and nothing hangs on the other any more. A lock that nobody has ever begun anew gives way to
    /// nobody: a single member that lies would be enough to end it.
    private mutating func givesWay(
        to later: UInt32, of leader: NodeID, at now: Instant, emit: (LockEffect) -> Void
    ) -> Bool {
        let isEntered = generation > 1
        let isTold = otherLockTold.map { now - $0 < LockNode.otherLockInterval } ?? false
        if isEntered || !isTold {
            otherLockTold = now
            emit(.otherLock(leader, generation: later, isEntered: isEntered))
        }
        if isEntered, let session { lapse(session, emit: emit) }
        return isEntered
    }

    /// How often a node tells of another lock at most.
    private static let otherLockInterval: Duration = .seconds(60)

    /// How many generations ahead of this node's another one may be: so many persons' decisions nobody
    /// has missed.
    static let generationStepMax: UInt32 = 1 << 20
    /// How far ahead one is that was begun beside or after this node's, with some to spare: further ones
    /// are followed once in `farStepInterval`.
    private static let generationStepUsual: UInt32 = 1 << 13
    private static let farStepInterval: Duration = .seconds(60)
    /// Among how many numbers that of a new generation is drawn.
    static let generationSpread: UInt32 = 1 << 12
    /// How far a node goes that does not know the latest generation.
    static let forswornStep: UInt32 = 1 << 15

    /// Whether a later generation is credible.
    ///
    /// Behind the last one the lock can't be begun anew: who lies must need days to lead there.
    private func mayEnter(_ later: UInt32, at now: Instant) -> Bool {
        let step = later - generation
        guard step <= LockNode.generationStepMax else { return false }
        guard let last = generationEntered else { return true }
        let rest =
            step <= LockNode.generationStepUsual
            ? configuration.requestTimeout : LockNode.farStepInterval
        return now - last >= rest
    }

    private var generationWrite: DurableWrite {
        let row = LockGenerationRow(generation: generation)
        return .put(.session, key: LockGenerationRow.key, value: row.encoded)
    }

    /// Forgets all that belonged to the lost log; requests go on to the new one.
    private mutating func enter(_ newer: UInt32, emit: (LockEffect) -> Void) {
        generation = newer
        recovering = nil
        raftTickets = [:]
        raftEffects = []
        leadership = nil
        // Which generation the lost promises belonged to, nobody knows.
        isLogUnreadable = isForsworn
        compactFrom = 0
        appliedSizeBytes = 0
        uncollected = []
        toldVoters = []
        isLogOutdated = false
        isLogInQuestion = false
        laterLock = nil
        leaderHint = nil
        lastSession = nil
        floor = nil
        unprovenFloors = [:]
        furthestEnd = nil
        relayedSigners = []
        heedsMembersUntil = nil
        quietUntil = nil
        table = LockTable(generation: newer)
        table.mutation = configuration.mutation
        tellVoters(emit: emit)
    }

    /// A leader tells everybody in reach which generation it is: those who have lost theirs ask there.
    mutating func announceGeneration(
        via channel: Channel = .stream, at now: Instant, emit: (LockEffect) -> Void
    ) {
        guard generation > 1, isLeader else { return }
        leadership?.announced = now
        tellGeneration(via: channel, at: now, emit: emit)
    }

    /// Who belongs to another lock must hear of this one, even if a word gets lost.
    mutating func repeatGeneration(at now: Instant, emit: (LockEffect) -> Void) {
        guard let announced = leadership?.announced, now - announced >= table.leaseLength else {
            return
        }
        announceGeneration(via: .datagram, at: now, emit: emit)
    }

    private mutating func tellGeneration(
        via channel: Channel = .stream, at now: Instant, emit: (LockEffect) -> Void
    ) {
        for member in sortedMembers
        where member.id != id && member.isInReach {
            send(.redirect(leader: id), to: member.id, via: channel, at: now, emit: emit)
        }
    }
}

/// A voter that knows no leader, by its answers.
struct IdleVoter: Sendable {
    /// When it said so first, without a long silence since.
    var since: Instant
    /// When it said so last.
    var last: Instant
}

/// A new generation that is not on disk yet.
struct LockRecovering: Sendable {
    var ticket: LockTicket
    var image: RaftImage
    var table: LockTable
}
