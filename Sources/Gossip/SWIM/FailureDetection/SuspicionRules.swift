import Model

/// How a member moves between alive, suspect and dead.
///
/// No other member's claim kills. An accusation starts this node's own timer and its own probe, and the
/// member is dead here when the timer has expired and that probe has failed. The state that these rules
/// change is in each `Member`; `FailureDetector` schedules the probes.
///
/// Source: SWIM §4.2; Lifeguard §IV.B and §IV.C.
enum SuspicionRules {
    /// What another member's accusation led to.
    enum Verdict {
        /// It is old, a repeat, or from an unknown accuser.
        case ignored
        case forged
        /// The member has answered a probe at this incarnation: probe it again, but do not suspect it.
        case doubted
        /// It has started or shortened a suspicion: probe the member, and gossip the accusation.
        case suspected
    }

    /// How many reminders one probe carries at most; they fit a datagram beside any piggyback payload.
    static let remindersMax = 8

    /// A suspicion that starts at this moment; `count` includes this node and the suspect.
    static func suspicion(by witness: NodeID, among count: Int, context: NodeContext) -> Suspicion {
        let configuration = context.configuration
        let shortest =
            configuration.probeInterval * (configuration.suspicionFactor * Logarithm.scale(count))
        return Suspicion(
            at: context.now, witness: witness, shortest: shortest,
            longest: shortest * configuration.suspicionStretch,
            confirmationsNeeded: max(0, min(configuration.confirmationsNeeded, count - 2)))
    }

    // MARK: Probes and accusations

    /// Suspects a member that has failed this node's probe; returns the accusation if it is new to others.
    static func probeFailed(
        _ member: Member, table: inout MemberTable, identity: Identity, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> SuspectStatement? {
        guard let cluster = identity.cluster else { return nil }
        var member = member
        let id = context.id
        if member.accusation?.accuser != id || member.accusation?.incarnation != member.incarnation
        {
            member.accusation = SuspectStatement(
                subject: member.id, incarnation: member.incarnation, accuser: id
            ).signed(by: identity.key, in: cluster)
        }
        if var suspicion = member.suspicion {
            // A suspicion restored from disk names this node already, but was never gossiped.
            let isNew =
                !suspicion.isProbed
                && (suspicion.witnesses.contains(id) || suspicion.confirm(by: id))
            suspicion.isProbed = true
            member.suspicion = suspicion
            table.place(member)
            return isNew ? member.accusation : nil
        }
        var suspicion = suspicion(by: id, among: table.livingCount, context: context)
        suspicion.isProbed = true
        for doubter in member.doubters { _ = suspicion.confirm(by: doubter) }
        member.doubters = []
        member.suspicion = suspicion
        table.move(member, to: .suspect, at: context.now, emit: emit)
        return member.accusation
    }

    /// Clears a member that has answered this node's probe; returns whether it was dead.
    static func probeAnswered(
        by node: NodeID, table: inout MemberTable, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard var member = table[node] else { return false }
        switch member.state {
        case .left, .evicted: return false
        case .dead where context.mutation.isOn(.leavesDeadForGood): return false
        case .alive:
            guard !member.doubters.isEmpty else { return false }
            member.doubters = []
            table.place(member)
            return false
        case .suspect, .dead:
            let wasDead = member.state == .dead
            if wasDead || member.suspicion?.witnesses.contains(where: { $0 != context.id }) == true
            {
                member.clearedIncarnation = member.incarnation
            }
            member.suspicion = nil
            member.accusation = nil
            table.move(member, to: .alive, at: context.now, emit: emit)
            return wasDead
        }
    }

    /// Applies an accusation of another member.
    static func accused(
        _ accusation: SuspectStatement, table: inout MemberTable, identity: Identity,
        context: NodeContext, emit: (GossipEffect) -> Void
    ) -> Verdict {
        let accuser = accusation.accuser
        guard var member = table[accusation.subject], accuser != context.id,
            accuser != accusation.subject, accusation.incarnation == member.incarnation,
            isNew(accuser, for: member)
        else { return .ignored }
        guard identity.verifies(accusation) else {
            return identity.key(of: accuser) == nil ? .ignored : .forged
        }
        if member.state == .suspect {
            _ = member.suspicion?.confirm(by: accuser)
            table.place(member)
        } else if member.clearedIncarnation == member.incarnation {
            member.doubters.append(accuser)
            table.place(member)
            return .doubted
        } else {
            member.accusation = accusation
            member.suspicion = suspicion(by: accuser, among: table.livingCount, context: context)
            table.move(member, to: .suspect, at: context.now, emit: emit)
        }
        return .suspected
    }

    /// Signs this node's accusations again after a key rotation, which has made them invalid.
    static func signAccusationsAgain(table: inout MemberTable, identity: Identity) {
        guard let cluster = identity.cluster else { return }
        for member in table.all where member.accusation?.accuser == identity.id {
            table.annotate(member.id) {
                $0.accusation = $0.accusation?.signed(by: identity.key, in: cluster)
            }
        }
    }

    // MARK: Death

    /// When the next suspicion expires; one without a failed probe of this node waits for that first.
    static func nextExpiry(in table: MemberTable) -> Instant? {
        var next: Instant?
        for node in table.suspects {
            guard let suspicion = table[node]?.suspicion, suspicion.isProbed else { continue }
            next.bringForward(to: suspicion.deadline)
        }
        return next
    }

    /// Declares the members dead whose suspicion has expired.
    static func expire(in table: inout MemberTable, at now: Instant, emit: (GossipEffect) -> Void) {
        for node in table.suspects.sorted() {
            guard var member = table[node], let suspicion = member.suspicion, suspicion.isProbed,
                suspicion.deadline <= now
            else { continue }
            member.suspicion = nil
            table.move(member, to: .dead, at: now, emit: emit)
        }
    }

    /// The accusations of some recently dead members, for a probe that has no rumours to carry.
    ///
    /// Fingerprints do not show who has missed a death. That member's own probes do, but only within two
    /// rounds (SWIM §4.3): half an hour among a thousand. Source: `Docs/Internals/Decisions/0036`.
    static func drawReminders(table: MemberTable, context: inout NodeContext) -> [Rumour] {
        let now = context.now
        let twoRounds = context.configuration.probeInterval * (2 * table.livingCount)
        let recent = table.dead.compactMap { node in
            table[node].flatMap { now - $0.stateSince < twoRounds ? $0.accusation : nil }
        }
        return recent.shuffled(using: &context.random).prefix(remindersMax).map(Rumour.suspect)
    }

    /// Checked before the signature, because most accusations arrive many times.
    private static func isNew(_ accuser: NodeID, for member: Member) -> Bool {
        switch member.state {
        case .suspect: return member.suspicion?.isNews(accuser) ?? false
        case .dead, .left, .evicted: return false
        case .alive:
            guard member.clearedIncarnation == member.incarnation else { return true }
            return member.doubters.count < Member.doubtersMax && !member.doubters.contains(accuser)
        }
    }
}
