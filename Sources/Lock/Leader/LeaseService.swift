import Model
import Raft

/// The leader's side of the lock: it turns requests into proposals, and renews and expires leases.
///
/// Lease deadlines are not replicated. Each leader keeps its own, on its own clock.
///
/// Source: `Docs/Internals/Safety.md`, "The leader"; a renewal is a read in the sense of Ongaro's
/// thesis, section 6.4.
struct LeaseService: Sendable {
    /// A renewal that waits until a majority has confirmed the leader.
    struct Renewal: Sendable {
        let session: SessionID
        let number: UInt64
        let node: NodeID
        /// The fingerprint of the key-ring changes that the node knows.
        let keyRingFingerprint: UInt64
        /// The index of the commit watermark that the node knows.
        let watermarkIndex: UInt64
        /// The channel that the renewal arrived on, and that the answer uses.
        let channel: Channel
    }

    /// The leader's decision on a lease renewal, made once a majority has confirmed that it still
    /// leads.
    struct Verdict: Sendable {
        let renewal: Renewal
        let isGranted: Bool
        /// Whether the node should be sent the key-ring changes.
        let lacksKeyRingChanges: Bool
    }

    /// One process instance of a node that sends requests.
    private struct Requester: Hashable, Sendable {
        let node: NodeID
        let boot: BootID

        init(of request: LockRequest) {
            node = request.client
            boot = request.boot
        }
    }

    /// A proposal that the Raft engine has neither appended nor dropped yet.
    private struct Proposal: Sendable {
        let requester: Requester
        /// The proposed operation if the leader originated it; `nil` for a client's request.
        let own: LockOperation?
    }

    /// The kinds of operation that the leader proposes itself; at most one of each is pending.
    private enum Maintenance: Hashable, Sendable {
        case expiry(SessionID)
        case drop(ContainerID)
        case leaseLength
        case collection
        case endOfRecovery

        init?(_ operation: LockOperation) {
            switch operation {
            case .expireSession(let session): self = .expiry(session)
            case .drop(let claim, _): self = .drop(claim)
            case .setLeaseLength, .settleLeaseLength: self = .leaseLength
            case .collect: self = .collection
            case .endRecovery: self = .endOfRecovery
            case .openSession, .acquire, .release, .close, .forget, .changeRing: return nil
            }
        }
    }

    private let identity: LockIdentity
    private let configuration: LockConfiguration
    /// When this leadership began.
    private let since: Instant
    /// The latest time until which each session's holder may trust its lease.
    private var expiries: [SessionID: Instant] = [:]
    /// The sessions whose replacement is proposed; their renewals get no answer.
    private var replaced: [Requester: SessionID] = [:]
    /// Requests to replace a session, deferred until earlier leaders' log entries are committed.
    private var heldOpenings: [NodeID: LockRequest] = [:]
    /// Each client's request that is in the log but not applied yet.
    private var unapplied: [NodeID: (boot: BootID, sequence: UInt64)] = [:]
    private var maintenance: Set<Maintenance> = []
    private var proposals: [UInt64: Proposal] = [:]
    private var reads: [UInt64: Renewal] = [:]
    /// When the lease length last changed under this leader.
    private var lengthChangedAt: Instant?
    /// How often the lease length has changed under this leader.
    private var lengthChangeCount: UInt64 = 0
    /// When the leader last asked nodes to shorten leases that exceed the current lease length.
    private var limitsRequestedAt: Instant?
    private var lastContext: UInt64 = 0
    private var lastOwnSequence: UInt64 = 0

    init(identity: LockIdentity, configuration: LockConfiguration, since: Instant) {
        self.identity = identity
        self.configuration = configuration
        self.since = since
    }

    // MARK: Requests

    /// Whether this request, or a later one of the same process, already waits in the log.
    func hasProposed(_ request: LockRequest) -> Bool {
        guard let known = unapplied[request.client] else { return false }
        return known.boot == request.boot && known.sequence >= request.sequence
    }

    /// Defers a request to replace a session until earlier leaders' log entries are committed.
    mutating func hold(_ request: LockRequest) { heldOpenings[request.client] = request }

    /// Returns the deferred requests to open a session, sorted by node, once all earlier leaders'
    /// entries are committed.
    mutating func releaseOpenings(engine: RaftEngine) -> [LockRequest] {
        guard engine.hasCommittedInTerm, !heldOpenings.isEmpty else { return [] }
        defer { heldOpenings = [:] }
        return heldOpenings.values.sorted { $0.client < $1.client }
    }

    /// Returns the event that proposes a client's request.
    mutating func propose(_ request: LockRequest, log: ReplicatedLog, at now: Instant) -> RaftEvent
    {
        unapplied[request.client] = (request.boot, request.sequence)
        return proposal(of: request, own: nil, log: log, at: now)
    }

    /// Returns the Raft event that proposes an operation on the leader's own behalf; `nil` if an
    /// operation of that kind is already pending.
    mutating func proposeOwn(
        _ operation: LockOperation, log: ReplicatedLog, at now: Instant
    ) -> RaftEvent? {
        guard let kind = Maintenance(operation), maintenance.insert(kind).inserted else {
            return nil
        }
        lastOwnSequence += 1
        let request = LockRequest(
            client: .none, boot: BootID(identity.boot.value ^ log.engine.term),
            sequence: lastOwnSequence, operations: [operation])
        return proposal(of: request, own: operation, log: log, at: now)
    }

    /// Stops tracking a proposal that the Raft engine has appended to the log.
    mutating func proposalAccepted(_ context: UInt64) { proposals[context] = nil }

    /// Forgets a proposal that the Raft engine has dropped.
    ///
    /// The requesting node retries it or, if the proposal was the leader's own, the leader's
    /// periodic work does.
    mutating func proposalDropped(_ context: UInt64) {
        guard let proposal = proposals.removeValue(forKey: context) else { return }
        replaced[proposal.requester] = nil
        if let own = proposal.own { finish(own) } else { unapplied[proposal.requester.node] = nil }
    }

    /// Records an applied request, and starts the leases of the sessions that it opened.
    mutating func didApply(_ entry: ReplicatedLog.AppliedEntry, table: LockTable, at now: Instant) {
        let request = entry.request
        if let known = unapplied[request.client], known == (request.boot, request.sequence) {
            unapplied[request.client] = nil
        }
        for operation in request.operations {
            if case .setLeaseLength = operation {
                lengthChangedAt = now
                lengthChangeCount += 1
            }
            finish(operation)
        }
        let predecessor = replaced.removeValue(forKey: Requester(of: request))
        for session in entry.openedSessions {
            // A new session must not expire before its predecessor's lease ends, because its expiry
            // can free claims that were made under that lease.
            let inherited = predecessor.map { expiry(of: $0, in: table) } ?? now
            expiries[session] = max(
                now + LockConfiguration.leaderLease(table.leaseLength), inherited)
        }
    }

    // MARK: Renewals

    /// Registers a renewal and returns the ID of its Raft read.
    ///
    /// The renewal is answered once a majority has confirmed this leader anew.
    mutating func beginRead(for renewal: Renewal) -> UInt64 {
        lastContext += 1
        reads[lastContext] = renewal
        return lastContext
    }

    mutating func readDropped(_ context: UInt64) { reads[context] = nil }

    /// Grants or refuses a renewal once its Raft read has completed; `nil` means send no answer.
    mutating func readConfirmed(_ context: UInt64, table: LockTable, at now: Instant) -> Verdict? {
        guard let renewal = reads.removeValue(forKey: context) else { return nil }
        let mutation = configuration.mutation
        // Don't renew a session once the operation that replaces it has been proposed: the proposal
        // has already fixed when the old lease ends.
        if replaced.values.contains(renewal.session), !mutation.isOn(.renewsReplaced) { return nil }
        let isExpiring = isExpiring(renewal.session) && !mutation.isOn(.renewsExpiring)
        let isEvicted =
            table.ringChanges.evicted.contains(renewal.node) && !mutation.isOn(.servesEvicted)
        let isGranted =
            table.isCurrent(renewal.session, of: renewal.node) && !isExpiring && !isEvicted
        if isGranted {
            let until = now + LockConfiguration.leaderLease(table.leaseLength)
            promise(renewal.session, until: until, table: table)
        }
        return Verdict(
            renewal: renewal, isGranted: isGranted,
            lacksKeyRingChanges: renewal.keyRingFingerprint != table.ringChanges.fingerprint
                && !isEvicted)
    }

    /// Promises not to expire a session before `until`; never shortens an earlier promise.
    mutating func promise(_ session: SessionID, until: Instant, table: LockTable) {
        expiries[session] = max(expiry(of: session, in: table), until)
    }

    // MARK: Shortening leases

    /// The nodes whose lease may exceed the current lease length, each with the request to shorten
    /// it.
    ///
    /// The list is sorted by session, and returned at most once per request timeout.
    mutating func limitsToRequest(log: ReplicatedLog, at now: Instant) -> [(NodeID, LeaseLimit)] {
        guard log.table.longestLease > log.table.leaseLength,
            limitsRequestedAt.map({ now - $0 >= configuration.requestTimeout }) ?? true
        else { return [] }
        limitsRequestedAt = now
        var limits: [(NodeID, LeaseLimit)] = []
        for (id, session) in log.table.sessions.sorted(by: { $0.key < $1.key })
        where !isPromiseShort(id, in: log.table, at: now) {
            guard mayShorten(id, of: session.node, in: log.table) else { continue }
            let limit = LeaseLimit(
                session: id, length: log.table.leaseLength, nonce: limitNonce(log: log),
                leader: identity.node)
            limits.append((session.node, limit))
            if configuration.mutation.isOn(.shortensUnconfirmed) {
                limitConfirmed(id, by: session.node, nonce: limit.nonce, log: log, at: now)
            }
        }
        return limits
    }

    /// Moves a session's expiry earlier, once its holder and guard have adopted the shorter lease.
    ///
    /// The nonce proves that they did so at this leader's request, and that the lease length has
    /// not changed since.
    mutating func limitConfirmed(
        _ session: SessionID, by node: NodeID, nonce: UInt64, log: ReplicatedLog, at now: Instant
    ) {
        guard nonce == limitNonce(log: log) || configuration.mutation.isOn(.takesOldConfirmations),
            limitsRequestedAt != nil, mayShorten(session, of: node, in: log.table)
        else { return }
        let until = now + LockConfiguration.leaderLease(log.table.leaseLength)
        expiries[session] = min(expiry(of: session, in: log.table), until)
    }

    /// Whether the session may expire earlier once `node` has acknowledged a shorter lease.
    ///
    /// It may not if the node has claims that were made on another machine, because that machine
    /// may still rely on the longer lease.
    private func mayShorten(_ session: SessionID, of node: NodeID, in table: LockTable) -> Bool {
        table.isCurrent(session, of: node)
            && (table.waiting[node] == nil || configuration.mutation.isOn(.shortensForCopies))
    }

    /// Whether this leader knows that the session's lease ends within one lease length from now.
    private func isPromiseShort(_ session: SessionID, in table: LockTable, at now: Instant) -> Bool
    {
        expiries[session].map { $0 <= now + LockConfiguration.leaderLease(table.leaseLength) }
            ?? false
    }

    private func limitNonce(log: ReplicatedLog) -> UInt64 {
        (identity.boot.value ^ log.engine.term << 32) &+ lengthChangeCount
    }

    // MARK: Upkeep

    /// Forgets the sessions that have ended, and returns those whose lease is over, sorted.
    mutating func overdueSessions(in table: LockTable, at now: Instant) -> [SessionID] {
        for session in expiries.keys.filter({ table.sessions[$0] == nil }) {
            expiries[session] = nil
        }
        return table.sessions.keys.filter { expiry(of: $0, in: table) <= now }.sorted()
    }

    /// The `setLeaseLength` or `settleLeaseLength` operation to propose, if one is needed.
    ///
    /// The length is logged so that all leaders agree on it. `settleLeaseLength` records that all
    /// longer leases have expired or been shortened, so that later leaders need not wait for them.
    func leaseLengthChange(log: ReplicatedLog, at now: Instant) -> LockOperation? {
        let length =
            log.engine.members.voters.count >= 3
            ? configuration.leaseLength : configuration.leaseLengthWithFewVoters
        if log.table.leaseLength != length { return .setLeaseLength(length) }
        guard log.table.longestLease > length, log.engine.hasCommittedInTerm else { return nil }
        let start = max(since, lengthChangedAt ?? since)
        let isOver = start + LockConfiguration.leaderLease(log.table.longestLease) <= now
        return isOver || areAllLeasesShort(in: log.table, at: now) ? .settleLeaseLength : nil
    }

    /// Whether no valid lease can exceed the current lease length; `false` during quorum recovery.
    private func areAllLeasesShort(in table: LockTable, at now: Instant) -> Bool {
        let mutation = configuration.mutation
        guard !table.isRecovering || mutation.isOn(.settlesWhileRecovering) else { return false }
        return mutation.isOn(.settlesUnconfirmed)
            || table.sessions.keys.allSatisfy { isPromiseShort($0, in: table, at: now) }
    }

    /// Whether a forced quorum may grant claims: all leases of the old generation are over.
    func mayEndRecovery(of table: LockTable, at now: Instant) -> Bool {
        recoveryEnd(of: table).map { $0 <= now } ?? false
    }

    // MARK: Queries

    /// The time by which all leases from before a forced quorum will have expired; `nil` if the
    /// lock is not recovering from a forced quorum.
    func recoveryEnd(of table: LockTable) -> Instant? {
        table.isRecovering ? since + LockConfiguration.leaderLease(table.longestLease) : nil
    }

    /// The lease expiry of each unreachable node that holds claims.
    func expiries(ofHoldersMissingFrom members: MemberDirectory, in table: LockTable)
        -> [NodeID: Instant]
    {
        var ends: [NodeID: Instant] = [:]
        for (id, session) in table.sessions
        where !session.claims.isEmpty && !members.isReachable(session.node) {
            ends[session.node] = max(ends[session.node] ?? .zero, expiry(of: id, in: table))
        }
        return ends
    }

    /// Whether a `collect` operation is pending.
    var isCollecting: Bool { maintenance.contains(.collection) }

    /// Whether the session's expiry is proposed; its renewals are then refused.
    func isExpiring(_ session: SessionID) -> Bool { maintenance.contains(.expiry(session)) }

    /// The earliest time at which a session may be expired.
    ///
    /// A new leader does not know what earlier leaders promised. It waits for the longest lease that
    /// may be outstanding, counted from the start of its leadership.
    func expiry(of session: SessionID, in table: LockTable) -> Instant {
        if let known = expiries[session] { return known }
        if configuration.mutation.isOn(.expiresAtOnce) { return since }
        let longest =
            configuration.mutation.isOn(.forgetsLongLeases) ? table.leaseLength : table.longestLease
        return since + LockConfiguration.leaderLease(longest)
    }

    // MARK: Helpers

    private mutating func proposal(
        of request: LockRequest, own: LockOperation?, log: ReplicatedLog, at now: Instant
    ) -> RaftEvent {
        let requester = Requester(of: request)
        var payload = LockEntryPayload(stamp: log.clock(at: now), request: request)
        if request.opensSession, let last = log.table.lastSessions[request.client],
            log.table.sessions[last] != nil
        {
            replaced[requester] = last
            payload.leaseRemaining = remainingLease(of: last, in: log.table, at: now)
        }
        lastContext += 1
        proposals[lastContext] = Proposal(requester: requester, own: own)
        return .propose(payload.encoded, context: lastContext, canWait: request.opensFirstSession)
    }

    /// How long, in nanoseconds, some process may still trust the lease of a replaced session.
    ///
    /// It is zero if this leader's node opened the session on this machine, since this daemon is
    /// then the holder.
    private func remainingLease(
        of session: SessionID, in table: LockTable, at now: Instant
    ) -> UInt64 {
        if let known = table.sessions[session], known.node == identity.node,
            identity.machine != .unknown, known.machine == identity.machine
        {
            return 0
        }
        if configuration.mutation.isOn(.freesAtOpening) { return 0 }
        return UInt64(clamping: max(expiry(of: session, in: table) - now, .zero).nanoseconds)
    }

    private mutating func finish(_ operation: LockOperation) {
        if let kind = Maintenance(operation) { maintenance.remove(kind) }
    }
}

extension LockRequest {
    fileprivate var opensSession: Bool {
        operations.contains { operation in
            if case .openSession = operation { true } else { false }
        }
    }

    /// Whether this is a new node's first request.
    ///
    /// Such requests arrive in bursts, and no task depends on them.
    fileprivate var opensFirstSession: Bool {
        operations.allSatisfy { operation in
            if case .openSession(_, _, after: nil, _) = operation { true } else { false }
        }
    }
}
