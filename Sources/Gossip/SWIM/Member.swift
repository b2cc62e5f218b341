import Model

/// What this node keeps about another member.
struct Member: Sendable {
    /// The newest thing that it said of itself.
    var alive: AliveStatement
    var metadata: NodeMetadata
    var state: MembershipState
    var stateSince: Instant
    /// Its goodbye, once it has said one; it holds until the member says that it is alive again,
    /// with a higher incarnation.
    var leave: LeaveStatement?
    /// Why it is suspect or dead.
    var accusations = Accusations()
    /// Runs from the first accusation; a single foreign one leaves the state alive.
    var suspicion: Suspicion?

    var aliveMessageLimit: RateLimit?

    /// Whether one more change of its word is taken in now; asked once it is known to be genuine.
    mutating func admitsAliveMessage(at now: Instant) -> Bool {
        var current =
            aliveMessageLimit
            ?? RateLimit(perSecond: GossipConfiguration.aliveMessagesPerSecondMax, at: now)
        defer { aliveMessageLimit = current }
        return current.admits(at: now)
    }

    /// Takes over what does not depend on what it said last.
    mutating func inherit(from former: Member) {
        aliveMessageLimit = former.aliveMessageLimit
        if former.state == state { stateSince = former.stateSince }
    }

    /// Drops the suspicion timer and all accusations.
    mutating func clearSuspicion() {
        suspicion = nil
        accusations = Accusations()
    }

    /// The accusation that tells other nodes of its death; the node's own if there is one.
    ///
    /// A death that nobody has confirmed is not passed on: more likely this node was cut off.
    func evidenceOfDeath(for node: NodeID) -> SuspectStatement? {
        guard state == .dead, accusations.count > 1 else { return nil }
        return accusations[node] ?? accusations.statements.first
    }

    /// The accusation that it is shown, so that it refutes (Lifeguard §IV.C, buddy system).
    ///
    /// A refutation is gossiped to every node and written to every disk. While only a few nodes suspect the
    /// member, its acks are enough.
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

    /// Whether its goodbye is newer than everything else that it said.
    var hasLeft: Bool { leave.map { $0.incarnation >= incarnation } ?? false }

    /// A number that two nodes share for this member when both have heard the same from it.
    ///
    /// Opinions of single nodes, like suspicion, are no part of it.
    var fingerprint: UInt64 {
        // Nobody hears from it any more: each keeps what it has heard last.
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
