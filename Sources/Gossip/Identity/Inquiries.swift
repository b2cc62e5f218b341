import Model

/// A liveness check of a node's known process instance, begun when a second one appears.
///
/// The nonce is drawn after the second appears, so a reply proves that both ran at once.
struct Inquiry: Sendable {
    let node: NodeID
    /// The known process instance, which is queried.
    let boot: BootID
    let address: PeerAddress
    /// The nonce that the reply must echo.
    let number: UInt64
    let begun: Instant
    var endsAt: Instant
    var nextAsk: Instant
    /// How many queries were sent.
    var asked = 0
    /// The new instance's alive message, applied if the known one does not reply.
    var contender: AliveStatement?

    /// The most queries per inquiry.
    static let asksMax = 3

    var due: Instant { min(nextAsk, endsAt) }
}

/// The inquiries in progress, at most one per node.
struct Inquiries: Sendable {
    private var active: [NodeID: Inquiry] = [:]

    /// The most concurrent inquiries; a refused one is retried at the new instance's next message.
    static let activeMax = 256

    var count: Int { active.count }

    subscript(node: NodeID) -> Inquiry? { active[node] }

    /// Begins an inquiry; `false` if the limit is reached or the node already has one.
    mutating func begin(_ inquiry: Inquiry) -> Bool {
        guard active[inquiry.node] == nil, active.count < Inquiries.activeMax else { return false }
        active[inquiry.node] = inquiry
        return true
    }

    /// Keeps the newest alive message from the node's competing instances.
    mutating func contend(_ alive: AliveStatement) {
        guard let known = active[alive.subject]?.contender else {
            active[alive.subject]?.contender = alive
            return
        }
        if alive.isNewer(than: known) { active[alive.subject]?.contender = alive }
    }

    /// Records that the query was sent, and schedules the next.
    mutating func ask(_ node: NodeID, at now: Instant, interval: Duration) {
        guard var inquiry = active[node] else { return }
        inquiry.asked += 1
        inquiry.nextAsk =
            inquiry.asked < Inquiry.asksMax ? now + interval : .distantFuture
        active[node] = inquiry
    }

    /// Ends an inquiry, whatever its outcome.
    @discardableResult
    mutating func end(_ node: NodeID) -> Inquiry? { active.removeValue(forKey: node) }

    /// The inquiries that are due for a retry or timeout, sorted by node.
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
