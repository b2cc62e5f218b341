import Model

/// A check of whether a peer's known process is still alive, started when a second process appears
/// with the same key.
///
/// The nonce is drawn after the second process appears, so a reply proves that both ran at once.
struct Inquiry: Sendable {
    let node: NodeID
    /// The boot ID of the known process instance whose liveness is being checked.
    let boot: BootID
    let address: PeerAddress
    /// The nonce that the reply must echo.
    let number: UInt64
    let begun: Instant
    var endsAt: Instant
    var nextAsk: Instant
    /// How many queries were sent.
    var asked = 0
    /// The alive message from the peer's new process, to apply if the peer's old process does not
    /// reply.
    var contender: AliveStatement?

    /// The most queries in one liveness check of a peer's process instance.
    static let asksMax = 3

    var due: Instant { min(nextAsk, endsAt) }
}

/// The running liveness checks of peers' known process instances, at most one per node.
struct Inquiries: Sendable {
    private var active: [NodeID: Inquiry] = [:]

    /// The maximum number of concurrent checks that a peer's process is alive.
    ///
    /// A check over the limit is retried when the peer's competing process next sends a message.
    static let activeMax = 256

    var count: Int { active.count }

    subscript(node: NodeID) -> Inquiry? { active[node] }

    /// Starts checking whether a peer's process is alive; `false` if too many checks are running,
    /// or that peer is already being checked.
    mutating func begin(_ inquiry: Inquiry) -> Bool {
        guard active[inquiry.node] == nil, active.count < Inquiries.activeMax else { return false }
        active[inquiry.node] = inquiry
        return true
    }

    /// Stores an alive message from a peer's new process while the old process is being checked;
    /// only the newest message is kept.
    mutating func contend(_ alive: AliveStatement) {
        guard let known = active[alive.subject]?.contender else {
            active[alive.subject]?.contender = alive
            return
        }
        if alive.isNewer(than: known) { active[alive.subject]?.contender = alive }
    }

    /// Records that a liveness query was sent to `node`, and schedules its retry.
    mutating func ask(_ node: NodeID, at now: Instant, interval: Duration) {
        guard var inquiry = active[node] else { return }
        inquiry.asked += 1
        inquiry.nextAsk =
            inquiry.asked < Inquiry.asksMax ? now + interval : .distantFuture
        active[node] = inquiry
    }

    /// Ends the liveness check of `node`'s process instance, whatever its outcome.
    @discardableResult
    mutating func end(_ node: NodeID) -> Inquiry? { active.removeValue(forKey: node) }

    /// The liveness checks that are due for a retry or timeout, sorted by node.
    func due(at now: Instant) -> [Inquiry] {
        active.values.filter { $0.due <= now }.sorted { $0.node < $1.node }
    }

    /// The earliest retry or timeout.
    var nextDue: Instant? {
        var next: Instant?
        for inquiry in active.values { next.bringForward(to: inquiry.due) }
        return next
    }

    /// Extends all deadlines after this node stalled, since replies may be waiting unread.
    mutating func prolong(until end: Instant) {
        for node in active.keys { active[node]?.endsAt = end }
    }
}
