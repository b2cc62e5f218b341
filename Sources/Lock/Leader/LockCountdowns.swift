import Model

/// The time left in the lock's timed waits: a recovery, and the leases of unreachable holders.
///
/// Only the leader knows these times, so it announces them to all members. They are only displayed,
/// and no decision depends on them.
struct LockCountdowns: Sendable {
    /// The leader's message to members that says how much longer the lock's recovery and the leases
    /// of unreachable holders last.
    struct Announcement: Hashable, Sendable {
        /// An unreachable node that holds tasks, and the time until its lease expires.
        struct Lease: Hashable, Sendable {
            var node: NodeID
            var left: Duration
        }

        /// The time until grants resume after a forced quorum; `nil` if not recovering.
        var recoveryLeft: Duration?
        /// The unreachable holders' leases, sorted by node ID.
        var leases: [Lease] = []
    }

    /// The most leases in one announcement, so that it fits a datagram.
    static let leasesMax = 40
    /// The intervals between the leader's announcements of countdowns, in multiples of
    /// `requestTimeout`, depending on whether the countdowns have changed.
    private static let pauses = (changed: 2, unchanged: 5)
    /// Announced countdowns expire after this many request timeouts unless repeated.
    private static let validity = 16

    private let requestTimeout: Duration
    private(set) var recoveryEnd: Instant?
    private(set) var leaseEnds: [NodeID: Instant] = [:]
    private var updatedAt: Instant = .zero
    private var announcedAt: Instant?
    /// Whether the leader's countdowns have changed since it last announced them.
    private var hasChanged = false

    init(requestTimeout: Duration) { self.requestTimeout = requestTimeout }

    /// Updates the countdowns on the leader, and returns an announcement if one is due.
    mutating func lead(recoveryEnd: Instant?, leaseEnds: [NodeID: Instant], at now: Instant)
        -> Announcement?
    {
        if (recoveryEnd, leaseEnds) != (self.recoveryEnd, self.leaseEnds) { hasChanged = true }
        (self.recoveryEnd, self.leaseEnds, updatedAt) = (recoveryEnd, leaseEnds, now)
        let pause = requestTimeout * (hasChanged ? Self.pauses.changed : Self.pauses.unchanged)
        guard recoveryEnd != nil || !leaseEnds.isEmpty,
            announcedAt.map({ now - $0 >= pause }) ?? true
        else { return nil }
        (announcedAt, hasChanged) = (now, false)
        func left(until end: Instant) -> Duration {
            min(max(end - now, .zero), LockConfiguration.leaseLengthMax)
        }
        let leases = leaseEnds.sorted { $0.key < $1.key }.prefix(Self.leasesMax)
        return Announcement(
            recoveryLeft: recoveryEnd.map(left),
            leases: leases.map { Announcement.Lease(node: $0.key, left: left(until: $0.value)) })
    }

    /// Stores the countdowns that the leader has announced.
    mutating func receive(_ announcement: Announcement, at now: Instant) {
        recoveryEnd = announcement.recoveryLeft.map { now + $0 }
        leaseEnds = Dictionary(
            announcement.leases.map { ($0.node, now + $0.left) }, uniquingKeysWith: max)
        updatedAt = now
    }

    /// Drops the recovery countdown once it reaches zero, and all countdowns if no leader has
    /// announced them again in time.
    mutating func expire(at now: Instant) {
        guard recoveryEnd != nil || !leaseEnds.isEmpty else { return }
        let isStale = now - updatedAt > requestTimeout * Self.validity
        if isStale { leaseEnds = [:] }
        if isStale || recoveryEnd ?? now <= now { recoveryEnd = nil }
    }
}
