import Model

/// How other members' alive and leave messages, and evictions, change the table.
extension MemberTable {
    /// What to do with an alive or leave message about another member.
    enum Verdict<Accepted> {
        case accepted(Accepted)
        /// The message is old, over the member's rate limit, or already handled.
        case ignored
        /// The message cannot be verified, because its node's admission is missing.
        case unknownSubject
        case forged
    }

    // MARK: Alive messages

    /// Checks that an alive message is new, signed and within its member's rate limit, and decodes
    /// its metadata.
    ///
    /// An evicted member's message is stored at once, only so that the member appears in listings.
    mutating func screen(
        _ alive: AliveStatement, identity: Identity, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> Verdict<NodeMetadata> {
        let node = alive.subject
        if identity.isEvicted(node) {
            guard state(of: node) == nil else { return .ignored }
            guard identity.verifiesWithAnyKey(alive) else { return .forged }
            guard let member = placeEvicted(alive, at: context.now) else { return .ignored }
            emit(.persist([MembershipRows.member(alive)]))
            emit(.memberChanged(member.info, previous: nil))
            return .ignored
        }
        if let known = self[node] {
            let isDead = known.state == .dead
            guard
                alive.isNewer(than: known.alive)
                    || context.mutation.isOn(.revivesByOldView) && isDead
            else { return .ignored }
            if context.mutation.isOn(.leavesDeadForGood), isDead { return .ignored }
        }
        guard identity.key(of: node) != nil else { return .unknownSubject }
        guard identity.verifies(alive) else { return .forged }
        guard let metadata = try? NodeMetadata(decoding: alive.metadata) else {
            emit(.dropped(reason: "unreadable metadata"))
            return .ignored
        }
        return admitsUpdate(of: node, at: context.now, emit: emit) ? .accepted(metadata) : .ignored
    }

    /// Whether a leave message that came with an alive message is signed and overrides it.
    func isOverridden(_ alive: AliveStatement, by leave: LeaveStatement, identity: Identity) -> Bool
    {
        leave.incarnation >= max(alive.incarnation, self[alive.subject]?.leave?.incarnation ?? 0)
            && identity.verifies(leave)
    }

    /// Stores, persists and reports a verified alive message.
    ///
    /// A leave message that overrides it is applied in the same step, so the member is never seen alive.
    /// Nor is one that `isTooOld`.
    mutating func apply(
        _ alive: AliveStatement, _ metadata: NodeMetadata, leave: LeaveStatement?, isTooOld: Bool,
        at now: Instant, emit: (GossipEffect) -> Void
    ) {
        let known = self[alive.subject]
        var member = Member(
            alive: alive, metadata: metadata, state: isTooOld ? .dead : .alive, stateSince: now,
            leave: leave ?? known?.leave)
        if member.hasLeft { member.state = .left } else { member.leave = nil }
        if let known { member.inherit(from: known) }
        place(member)
        var rows = [MembershipRows.member(alive)]
        if let leave { rows.append(MembershipRows.leave(leave)) }
        emit(.persist(rows))
        emit(.memberChanged(member.info, previous: known?.state))
    }

    // MARK: Leaving and eviction

    /// Applies a leave message if it is new, signed and within its subject's rate limit.
    mutating func merge(
        _ leave: LeaveStatement, identity: Identity, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> Verdict<Void> {
        guard let known = self[leave.subject], known.state != .evicted,
            leave.incarnation >= known.incarnation,
            known.leave.map({ leave.incarnation > $0.incarnation }) ?? true
        else { return .ignored }
        guard identity.verifies(leave) else { return .forged }
        guard admitsUpdate(of: leave.subject, at: context.now, emit: emit),
            var member = self[leave.subject]
        else { return .ignored }
        member.leave = leave
        member.clearSuspicion()
        let state: MembershipState = context.mutation.isOn(.takesLeftForDead) ? .dead : .left
        move(member, to: state, at: context.now, emit: emit)
        emit(.persist([MembershipRows.leave(leave)]))
        return .accepted(())
    }

    /// Marks another member as evicted.
    mutating func evict(_ node: NodeID, at now: Instant, emit: (GossipEffect) -> Void) {
        guard var member = self[node], member.state != .evicted else { return }
        member.clearSuspicion()
        move(member, to: .evicted, at: now, emit: emit)
    }

    /// Adds an evicted member; `nil` when its metadata cannot be read.
    @discardableResult
    mutating func placeEvicted(_ alive: AliveStatement, at now: Instant) -> Member? {
        guard let metadata = try? NodeMetadata(decoding: alive.metadata) else { return nil }
        let member = Member(alive: alive, metadata: metadata, state: .evicted, stateSince: now)
        place(member)
        return member
    }

    /// Counts a verified update against the member's rate limit, and reports one that is over it.
    private mutating func admitsUpdate(
        of node: NodeID, at now: Instant, emit: (GossipEffect) -> Void
    ) -> Bool {
        var isAdmitted = true
        annotate(node) { isAdmitted = $0.admitsAliveMessage(at: now) }
        if !isAdmitted { emit(.dropped(reason: "busy")) }
        return isAdmitted
    }
}
