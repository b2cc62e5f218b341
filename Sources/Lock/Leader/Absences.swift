import Model

/// Tracks the absent nodes that have waiting claims, and how long each has had no lease.
///
/// An absence starts when the node's session expired or, if later, when the leader was elected: no
/// node can return without a leader. Other members only display the leader's figures.
struct Absences: Sendable {
    /// An absent node and the length of its absence.
    struct Count: Hashable, Sendable {
        var node: NodeID
        var length: Duration
    }

    /// A period in which claims wait for an absent node.
    ///
    /// It may start in the future, if an old lease of the node has yet to expire.
    struct Absence: Hashable, Sendable {
        var start: Instant
        /// The node's last session; a new session ends the absence.
        var session: SessionID = .none
    }

    /// The most absent nodes in one announcement, so that it fits a datagram.
    static let countMax = 40
    /// The longest absence that is announced; equals the longest patience that a task may have.
    static let lengthMax = TaskSpec.patienceMax
    /// How often the leader repeats an unchanged list of absent nodes, as a multiple of
    /// `requestTimeout`.
    private static let pause = 5
    /// Announced absences expire after this many request timeouts unless repeated.
    private static let validity = 16

    private let requestTimeout: Duration
    /// The absences that have already started, for each absent node with waiting claims.
    private(set) var begun: [NodeID: Absence] = [:]
    /// The absence of each node that has waiting claims, including absences that only start to
    /// count in the future, once an old lease has expired.
    private var known: [NodeID: Absence] = [:]
    private var updatedAt = Instant.zero
    private var announcedAt = Instant.zero

    init(requestTimeout: Duration) { self.requestTimeout = requestTimeout }

    /// Forgets all absences when the leader changes.
    mutating func reset() { (begun, known) = ([:], [:]) }

    /// Updates the absences from the lock table, on the leader.
    ///
    /// - Returns: Whether an absence has begun, and the absence lengths if an announcement is due.
    mutating func lead(_ table: LockTable, at now: Instant) -> (isNew: Bool, counts: [Count]?) {
        guard !table.waiting.isEmpty || !known.isEmpty else { return (false, nil) }
        let former = begun
        known = absences(in: table, at: now)
        (begun, updatedAt) = (known.filter { $0.value.start <= now }, now)
        guard begun != former || !begun.isEmpty && now - announcedAt >= requestTimeout * Self.pause
        else { return (false, nil) }
        announcedAt = now
        let counts = begun.sorted { $0.key < $1.key }.prefix(Self.countMax).map {
            Count(node: $0.key, length: min(now - $0.value.start, Self.lengthMax))
        }
        return (begun.keys.contains { former[$0] == nil }, counts)
    }

    /// Stores the absences that the leader has announced.
    mutating func receive(_ counts: [Count], at now: Instant) {
        (begun, updatedAt) = ([:], now)
        for count in counts { begun[count.node] = Absence(start: now - count.length) }
    }

    /// Forgets the leader's list of absent nodes if no leader has announced it again in time.
    mutating func expire(at now: Instant) {
        if !begun.isEmpty, now - updatedAt > requestTimeout * Self.validity { reset() }
    }

    /// Computes when the absence of each node with waiting claims starts.
    ///
    /// If a duplicate has replaced the node's session, the absence starts one lease length later,
    /// since the old lease may still be valid.
    private func absences(in table: LockTable, at now: Instant) -> [NodeID: Absence] {
        guard !table.isRecovering || table.mutation.isOn(.dropsWhileRecovering) else { return [:] }
        let present = Set(table.sessions.values.map(\.node))
        var absences: [NodeID: Absence] = [:]
        for node in table.waiting.keys {
            let mayHaveLease = present.contains(node) && !table.mutation.isOn(.dropsForCopies)
            var absence = Absence(
                start: mayHaveLease ? now + LockConfiguration.leaderLease(table.longestLease) : now,
                session: table.lastSessions[node] ?? .none)
            if let earlier = known[node], earlier.session == absence.session {
                absence.start = min(absence.start, earlier.start)
            }
            absences[node] = absence
        }
        return absences
    }
}
