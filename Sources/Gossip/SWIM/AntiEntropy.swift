import Model

/// Repairs what gossip missed: decides when to exchange member lists or look up one member.
///
/// Source: SWIM leaves this out; the exchange follows memberlist's push/pull.
struct AntiEntropy: Sendable {
    /// When the next periodic exchange is due.
    private(set) var nextDeadline: Instant
    /// Since when every member-list fingerprint received has differed from this node's.
    private var divergedSince: Instant?
    /// How many member-list exchanges were triggered since the fingerprints began to differ.
    private var repairCount = 0
    /// How many member-list exchanges in a row were skipped; it starts at the maximum, so that the
    /// first exchange is not skipped.
    private var skippedCount = GossipConfiguration.exchangesSparedMax
    /// Rate-limits lookups of nodes that a member mentioned without their admission.
    private var lookupLimit: RateLimit
    /// When the next unknown sender may be looked up.
    private var nextSenderLookup: Instant = .zero

    /// How many times the backoff between member-list exchanges can double while the lists still
    /// differ.
    private static let doublingsMax = 3
    /// The least time between two lookups of unknown senders.
    private static let senderLookupInterval: Duration = .milliseconds(50)

    init(context: NodeContext) {
        nextDeadline = context.now + context.configuration.exchangeInterval
        lookupLimit = RateLimit(
            perSecond: GossipConfiguration.questionsPerSecondMax, at: context.now)
    }

    // MARK: Scheduling

    /// Makes the first member-list exchange due at once, if members were restored from disk.
    mutating func didRestore(_ table: MemberTable, at now: Instant) {
        if table.count > 0 { nextDeadline = now }
    }

    /// Postpones the first member-list exchange, since a joiner just got its sponsor's list.
    mutating func didJoin(context: NodeContext) {
        nextDeadline = context.now + context.configuration.exchangeInterval
        skippedCount = 0
    }

    /// Schedules the first member-list exchange at a random point of the exchange interval.
    mutating func stagger(table: MemberTable, context: inout NodeContext) {
        let interval = AntiEntropy.interval(table: table, context: context)
        nextDeadline = context.now + context.random.duration(upTo: interval)
    }

    /// Moves an overdue exchange to `now`, so that the wait at startup does not count as a stall.
    mutating func resume(at now: Instant) { nextDeadline = max(nextDeadline, now) }

    // MARK: Whole member lists

    /// A random member to exchange member lists with, if an exchange is due.
    ///
    /// While the fingerprints agree, most exchanges are skipped to save connections.
    mutating func duePartner(table: MemberTable, context: inout NodeContext) -> NodeID? {
        guard nextDeadline <= context.now else { return nil }
        let interval = AntiEntropy.interval(table: table, context: context)
        nextDeadline = context.now + interval * (0.75 + context.random.fraction() / 2)
        if divergedSince == nil, skippedCount < GossipConfiguration.exchangesSparedMax {
            skippedCount += 1
            return nil
        }
        skippedCount = 0
        return table.drawOther(using: &context.random)
    }

    /// Records that a peer's member-list fingerprint equals this node's.
    mutating func memberListsAgreed() {
        divergedSince = nil
        repairCount = 0
    }

    /// Records that a peer's member-list fingerprint differs from this node's; returns whether to
    /// exchange lists with `sender`.
    ///
    /// An exchange is due once no received fingerprint has matched for one probe interval, or for
    /// four intervals while rumours are spreading. Each exchange doubles that wait, since under
    /// churn the lists never agree.
    mutating func memberListsDiffered(
        from sender: NodeID, isGossiping: Bool, table: MemberTable, context: NodeContext
    ) -> Bool {
        guard let since = divergedSince else {
            divergedSince = context.now
            return false
        }
        let delay = context.configuration.probeInterval * ((isGossiping ? 4 : 1) << repairCount)
        guard context.now - since >= delay, table.state(of: sender)?.isProbed == true else {
            return false
        }
        divergedSince = context.now
        repairCount = min(repairCount + 1, AntiEntropy.doublingsMax)
        return true
    }

    // MARK: Single members

    /// Asks a member for a node's admission and alive message; `nil` over the rate limit.
    mutating func lookUp(
        _ node: NodeID, asking member: NodeID, source: PeerAddress?, at now: Instant
    ) -> Outgoing? {
        guard lookupLimit.admits(at: now) else { return nil }
        return .toMember(.wantAdmission(node), member, via: .datagram, source: source)
    }

    /// Rate-limits lookups of unknown senders; returns whether one is allowed now.
    mutating func admitsSenderLookup(at now: Instant) -> Bool {
        guard now >= nextSenderLookup else { return false }
        nextSenderLookup = now + AntiEntropy.senderLookupInterval
        return true
    }

    /// The mean time between exchanges of member lists.
    ///
    /// It grows with the number of current and former members, so that the cost per node stays
    /// constant.
    private static func interval(table: MemberTable, context: NodeContext) -> Duration {
        let scale = max(1, Double(table.count) / Double(GossipConfiguration.smallMembersMax))
        return context.configuration.exchangeInterval * scale
    }
}
