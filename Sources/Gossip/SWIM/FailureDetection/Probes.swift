import Model

/// One liveness probe of a member, and its progress.
///
/// Source: SWIM, section 3.1; the nacks are Lifeguard's, section IV.A.
struct Probe: Hashable, Sendable {
    /// Why the member is probed.
    enum Reason: Hashable, Sendable {
        /// The member is next in the regular round-robin probe order.
        case round
        /// The member is probed because it is suspect.
        case suspicion
        /// A stream to the member has closed.
        case streamEnd
        /// Probes a dead member in case it is back; a timeout has no effect.
        case reconnection
    }

    let target: NodeID
    /// The nonce that the ack must echo.
    let number: UInt64
    let reason: Reason
    /// When helpers are asked for an indirect probe.
    let helpAt: Instant
    /// When the probe times out.
    let endsAt: Instant
    /// When the ping is sent again.
    var repeatsAt: Instant = .distantFuture
    var hasAskedForHelp = false
    /// The helpers that were asked.
    var helpers: [NodeID] = []
    /// The helpers that have not sent a nack yet.
    var silentHelpers: [NodeID] = []

    var isOutOfTurn: Bool { reason == .suspicion || reason == .streamEnd }
    var nacksExpected: Int { helpers.count }
    var nacks: Int { nacksExpected - silentHelpers.count }
    /// The helpers that have sent a nack, and so are reachable.
    var reachableHelpers: [NodeID] { helpers.filter { !silentHelpers.contains($0) } }

    /// The probe's next deadline.
    var due: Instant {
        if reason == .reconnection { return endsAt }
        return min(repeatsAt, hasAskedForHelp ? endsAt : helpAt)
    }
}

/// The probes that are under way, and the members that wait for one.
struct Probes: Sendable {
    private var active: [UInt64: Probe] = [:]
    private var targets: Set<NodeID> = []
    /// The suspects queued for an extra probe outside the round-robin order, without duplicates.
    private(set) var waiting: [NodeID] = []

    /// The most probes in flight outside the regular round-robin order.
    ///
    /// Regular probes and probes of dead members are not counted, so suspects cannot crowd them
    /// out.
    static let activeMax = 16
    /// The capacity of the queue of members waiting for a probe; large enough for any cluster.
    static let waitingMax = KeyRing.membersMax

    private(set) var outOfTurnCount = 0

    var hasRoom: Bool { outOfTurnCount < Probes.activeMax }
    var isEmpty: Bool { active.isEmpty }
    /// How many probes of any kind are under way.
    var count: Int { active.count }

    subscript(number: UInt64) -> Probe? { active[number] }

    func isProbing(_ target: NodeID) -> Bool { targets.contains(target) }

    /// Begins a probe; only one per member at a time.
    mutating func begin(_ probe: Probe) {
        precondition(!targets.contains(probe.target), "a member is probed once at a time")
        active[probe.number] = probe
        targets.insert(probe.target)
        if probe.isOutOfTurn { outOfTurnCount += 1 }
    }

    /// Records which members were asked to probe the target indirectly.
    mutating func askedForHelp(_ number: UInt64, helpers: [NodeID]) {
        active[number]?.hasAskedForHelp = true
        active[number]?.helpers = helpers
        active[number]?.silentHelpers = helpers
    }

    /// Schedules the next repeat of a probe's ping.
    mutating func repeated(_ number: UInt64, next: Instant) {
        active[number]?.repeatsAt = next
    }

    /// Records a helper's nack; repeats and nacks from non-helpers are ignored.
    mutating func nacked(_ number: UInt64, by helper: NodeID) {
        active[number]?.silentHelpers.removeAll { $0 == helper }
    }

    /// Ends a probe, whatever its outcome.
    @discardableResult
    mutating func end(_ number: UInt64) -> Probe? {
        guard let probe = active.removeValue(forKey: number) else { return nil }
        targets.remove(probe.target)
        if probe.isOutOfTurn { outOfTurnCount -= 1 }
        return probe
    }

    /// Ends all probes without a verdict.
    mutating func abandon() {
        active = [:]
        targets = []
        outOfTurnCount = 0
    }

    /// Queues a member for an out-of-turn probe, unless it is already queued or being probed.
    mutating func enqueue(_ target: NodeID) {
        guard !targets.contains(target), waiting.count < Probes.waitingMax,
            !waiting.contains(target)
        else { return }
        waiting.append(target)
    }

    /// Removes a member from the queue of those waiting to be probed.
    mutating func cancel(_ target: NodeID) { waiting.removeAll { $0 == target } }

    /// Removes and returns the suspect that has waited longest for a probe.
    mutating func dequeue() -> NodeID? {
        waiting.isEmpty ? nil : waiting.removeFirst()
    }

    /// The probes whose deadline has passed, sorted by number.
    func due(at now: Instant) -> [Probe] {
        active.values.filter { $0.due <= now }.sorted { $0.number < $1.number }
    }

    /// The earliest deadline of any probe.
    var nextDue: Instant? {
        var next: Instant?
        for probe in active.values { next.bringForward(to: probe.due) }
        return next
    }
}
