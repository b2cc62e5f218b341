import Model

/// Since when the machines for which claims wait have certainly had no lease.
///
/// The leader counts from the expiry of their sessions, or from its election if that is later: nobody
/// could return while there was no leader. Other members hear its counts, and only show them.
struct Absences: Sendable {
    /// An absent node, and for how long it has been so.
    struct Count: Hashable, Sendable {
        var node: NodeID
        var length: Duration
    }

    /// An absence that has begun, or will.
    struct Absence: Hashable, Sendable {
        var start: Instant
        /// The node's last session; another one ends the absence.
        var session: SessionID = .none
    }

    /// How many nodes are announced; that many fit a datagram.
    static let countMax = 40
    /// The longest absence that is announced; no patience is longer.
    static let lengthMax = TaskSpec.patienceMax
    /// The pause between announcements that have no news, in request timeouts.
    private static let pause = 5
    /// After how many request timeouts without an announcement the counts are dropped.
    private static let validity = 16

    private let requestTimeout: Duration
    /// The absences that have begun.
    private(set) var begun: [NodeID: Absence] = [:]
    /// Those and the ones to come, as the leader knows them.
    private var known: [NodeID: Absence] = [:]
    private var updatedAt = Instant.zero
    private var announcedAt = Instant.zero

    init(requestTimeout: Duration) { self.requestTimeout = requestTimeout }

    /// Another node leads, or none.
    mutating func reset() { (begun, known) = ([:], [:]) }

    /// Looks at the leader's table.
    ///
    /// - Returns: Whether an absence has begun, and the counts if they are to be announced.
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

    /// Takes a leader's announcement.
    mutating func receive(_ counts: [Count], at now: Instant) {
        (begun, updatedAt) = ([:], now)
        for count in counts { begun[count.node] = Absence(start: now - count.length) }
    }

    /// Drops the counts if no leader has repeated them.
    mutating func expire(at now: Instant) {
        if !begun.isEmpty, now - updatedAt > requestTimeout * Self.validity { reset() }
    }

    /// Claims wait for a node with a session if a copy of it has replaced theirs, whose lease may be valid.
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
