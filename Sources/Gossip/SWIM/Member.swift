import Model

/// What this node keeps about another member.
struct Member: Sendable {
    /// The member's latest alive message.
    var alive: AliveStatement
    var metadata: NodeMetadata
    var state: MembershipState
    var stateSince: Instant
    /// The member's leave message; an alive message with a higher incarnation overrides it.
    var leave: LeaveStatement?
    /// Why the member is suspect or dead.
    var accusations = Accusations()
    /// The suspicion timer, started by the first accusation; it can run while `state` is `.alive`.
    var suspicion: Suspicion?

    var aliveMessageLimit: RateLimit?

    /// Rate-limits the member's alive and leave messages; call it after verifying one.
    mutating func admitsAliveMessage(at now: Instant) -> Bool {
        var current =
            aliveMessageLimit
            ?? RateLimit(perSecond: GossipConfiguration.aliveMessagesPerSecondMax, at: now)
        defer { aliveMessageLimit = current }
        return current.admits(at: now)
    }

    /// Copies the rate limit from this member's previous table entry, and also `stateSince` if the
    /// state has not changed.
    mutating func inherit(from former: Member) {
        aliveMessageLimit = former.aliveMessageLimit
        if former.state == state { stateSince = former.stateSince }
    }

    /// Drops the suspicion timer and all accusations.
    mutating func clearSuspicion() {
        suspicion = nil
        accusations = Accusations()
    }

    /// The accusation to forward as evidence of the member's death, preferably the one by `node`.
    ///
    /// `nil` if there is only one accuser, since it is then more likely that this node was cut off.
    func evidenceOfDeath(for node: NodeID) -> SuspectStatement? {
        guard state == .dead, accusations.count > 1 else { return nil }
        return accusations[node] ?? accusations.statements.first
    }

    /// The accusation to send to this member, to prompt a refutation (Lifeguard §IV.C, buddy
    /// system).
    ///
    /// It is `nil` while only a few nodes suspect the member: acks are enough to clear their
    /// suspicion, whereas a refutation is gossiped to every node and written to every disk.
    func accusationToRefute(for node: NodeID) -> SuspectStatement? {
        guard suspicion?.needsRefutation == true else { return evidenceOfDeath(for: node) }
        return accusations[node] ?? accusations.statements.first
    }

    var id: NodeID { alive.subject }
    var incarnation: UInt64 { alive.incarnation }

    var info: MemberInfo {
        MemberInfo(
            id: id, address: alive.address, metadata: metadata, incarnation: incarnation,
            bootID: alive.boot, state: state, stateSince: stateSince)
    }

    /// Whether the member's leave message overrides its alive message.
    var hasLeft: Bool { leave.map { $0.incarnation >= incarnation } ?? false }

    /// A hash of this member's alive and leave messages; equal on all nodes that have received
    /// them.
    ///
    /// Local judgements, such as suspicion, are not included.
    var fingerprint: UInt64 {
        // Ignore evicted members, since nodes may disagree on an evicted member's last message.
        guard state != .evicted else { return 0 }
        var mixer = SeededGenerator(
            seed: alive.subject.value.high ^ alive.subject.value.low &* 0x9E37_79B9_7F4A_7C15)
        var mixed = mixer.next()
        for word in [incarnation, alive.boot.value, leave.map { $0.incarnation &+ 1 } ?? 0] {
            mixer = SeededGenerator(seed: mixed ^ word)
            mixed = mixer.next()
        }
        return mixed
    }
}
