import Model

/// How a member moves between alive, suspect and dead.
///
/// 1. A node whose probe fails sends its signed accusation only to a few `Witnesses`.
/// 2. Each of them probes the suspect. An ack clears the suspicion; otherwise the witness replies
///    with its own accusation.
/// 3. Three accusations are gossiped together. Their receivers start the timer and do not probe,
///    and the suspect must refute.
///
/// So no single member can get another declared dead, and a false suspicion costs the same in a
/// cluster of any size. The state is in each `Member`; `FailureDetector` schedules the probes.
///
/// Source: SWIM §4.2; Lifeguard §IV.B and §IV.C; `Docs/Internals/Decisions/0059`.
enum SuspicionRules {
    /// How an accusation has arrived.
    enum Origin {
        /// The accusation arrived alone, not as part of a quorum.
        ///
        /// It was exchanged between accuser and witness, or repeats the news of a member's death.
        case single
        /// The accusation arrived with enough others about the member to confirm the suspicion.
        case quorum
        /// The accusation arrived in another member's full member list.
        case memberList
    }

    /// What another member's accusation led to.
    enum Verdict {
        /// The accusation is old, a repeat, or from an unknown accuser.
        case ignored
        case forged
        /// The accusation is new: probe the member.
        case noted
        /// The accusation came with a full quorum: gossip these statements.
        case accepted([SuspectStatement])
    }

    /// The conditions that extend this node's suspicion timeouts.
    struct Patience {
        var healthScore: Int
        /// No member is declared dead before this time, as congestion may delay its reply.
        var congestionEnd: Instant
    }

    /// The most accusations against dead members in one probe; leaves room for a piggyback payload.
    static let remindersMax = 8

    /// Starts a suspicion timer for a cluster of `count`, including this node and the suspect.
    static func suspicion(among count: Int, context: NodeContext) -> Suspicion {
        let configuration = context.configuration
        let shortest =
            configuration.probeInterval * (configuration.suspicionFactor * Logarithm.scale(count))
        return Suspicion(
            started: context.now, shortest: shortest,
            longest: shortest * configuration.suspicionStretch,
            confirmationsNeeded: max(0, min(Accusations.quorum - 1, count - 2)))
    }

    // MARK: Probes and accusations

    /// Suspects a member that failed this node's probe; returns the recipients of the accusation.
    ///
    /// `reachable` lists the members that answered when asked to probe it indirectly; `nil` if
    /// there was nobody to ask.
    static func probeFailed(
        _ member: Member, reachable: [NodeID]?, table: inout MemberTable, identity: Identity,
        context: NodeContext, emit: (GossipEffect) -> Void
    ) -> [NodeID] {
        guard let cluster = identity.cluster else { return [] }
        var member = member
        let accusers = member.accusations.statements.map(\.accuser).filter { $0 != context.id }
        if member.accusations.isNews(context.id) {
            let accusation = SuspectStatement(
                subject: member.id, incarnation: member.incarnation, accuser: context.id)
            member.accusations.add(accusation.signed(by: identity.key, in: cluster))
        }
        var suspicion = member.suspicion ?? suspicion(among: table.livingCount, context: context)
        suspicion.isProbed = true
        // If none of the members asked for an indirect probe replied, the fault is probably this
        // node's, so send the accusation to nobody.
        let isCredible = reachable?.isEmpty != true
        if isCredible { suspicion.reportCount += 1 }
        member.suspicion = suspicion
        markSuspect(member, in: &table, at: context.now, emit: emit)
        guard isCredible, !member.accusations.isConfirmed else { return [] }
        // Ask the witnesses after the first failed probe (unless other accusers exist), and after
        // the third and later ones. Skip the second: their first replies are still pending.
        let count = suspicion.reportCount
        guard count > 2 || count == 1 && accusers.isEmpty else { return accusers }
        let witnesses = Witnesses.choose(
            for: member.id, attempt: max(count - 2, 0), reachable: reachable ?? [], table: table)
        return accusers + witnesses.filter { !accusers.contains($0) }
    }

    /// Clears the suspicion of a member that has answered this node's probe.
    static func probeAnswered(
        by node: NodeID, table: inout MemberTable, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) {
        guard var member = table[node] else { return }
        switch member.state {
        case .left, .evicted: return
        case .dead where context.mutation.isOn(.leavesDeadForGood): return
        case .alive:
            guard member.suspicion != nil else { return }
            member.clearSuspicion()
            table.annotate(node) { $0 = member }
        case .suspect, .dead:
            member.clearSuspicion()
            table.move(member, to: .alive, at: context.now, emit: emit)
        }
    }

    /// Applies an accusation against another member.
    static func accused(
        _ accusation: SuspectStatement, origin: Origin, table: inout MemberTable,
        identity: Identity, context: NodeContext, emit: (GossipEffect) -> Void
    ) -> Verdict {
        let (accuser, now) = (accusation.accuser, context.now)
        guard var member = table[accusation.subject], member.state.isProbed,
            accusation.incarnation == member.incarnation, member.suspicion?.isAccepted != true
        else { return .ignored }
        let isRepeatCounted =
            context.mutation.isOn(.countsRepeatedAccuser) && !member.accusations.isConfirmed
        // Ignore echoes of this node's own accusation: the member may have acked since.
        let isNews =
            accuser != context.id && accuser != member.id
            && (member.accusations.isNews(accuser) || isRepeatCounted)
        if isNews {
            guard identity.verifies(accusation) else {
                return identity.key(of: accuser) == nil ? .ignored : .forged
            }
            member.accusations.add(accusation)
        } else if member.suspicion == nil || origin == .single {
            return .ignored
        }
        var suspicion = member.suspicion ?? suspicion(among: table.livingCount, context: context)
        if origin == .memberList { suspicion.needsRefutation = true }
        if origin == .quorum, member.accusations.isConfirmed {
            // The sender of these accusations started its suspicion timer one probe interval ago,
            // so backdate this node's timer to agree.
            suspicion.started = min(suspicion.started, now - context.configuration.probeInterval)
            member.suspicion = suspicion
            return .accepted(accept(member, in: &table, at: now, emit: emit))
        }
        member.suspicion = suspicion
        if member.stateSince == now {
            // The member was only just added, so nothing shows that it is alive: suspect it now.
            markSuspect(member, in: &table, at: now, emit: emit)
        } else {
            table.annotate(member.id) { $0 = member }
        }
        return isNews ? .noted : .ignored
    }

    /// Signs this node's accusations again after a key rotation, which has made them invalid.
    static func signAccusationsAgain(table: inout MemberTable, identity: Identity) {
        guard let cluster = identity.cluster else { return }
        for member in table.all where member.accusations[identity.id] != nil {
            table.annotate(member.id) { $0.accusations.signAgain(by: identity, in: cluster) }
        }
    }

    // MARK: Timers

    /// When a quorum of accusations is next due for acceptance, or a suspicion expires.
    static func nextDeadline(in table: MemberTable, patience: Patience, context: NodeContext)
        -> Instant?
    {
        var next: Instant?
        for node in table.suspects {
            guard let member = table[node] else { continue }
            next.bringForward(to: acceptance(of: member, patience: patience, context: context))
            next.bringForward(to: expiry(of: member, patience: patience, context: context))
        }
        return next
    }

    /// Accepts each suspicion for which this node has collected a quorum of accusations and waited
    /// long enough; returns those accusations for gossip.
    static func acceptDue(
        in table: inout MemberTable, patience: Patience, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) -> [[SuspectStatement]] {
        table.suspects.sorted().compactMap { node in
            guard let member = table[node],
                let due = acceptance(of: member, patience: patience, context: context),
                due <= context.now
            else { return nil }
            return accept(member, in: &table, at: context.now, emit: emit)
        }
    }

    /// Marks as dead every member whose suspicion has expired.
    static func expire(
        in table: inout MemberTable, patience: Patience, context: NodeContext,
        emit: (GossipEffect) -> Void
    ) {
        for node in table.suspects.sorted() {
            guard var member = table[node],
                let due = expiry(of: member, patience: patience, context: context),
                due <= context.now
            else { continue }
            member.suspicion = nil
            table.move(member, to: .dead, at: context.now, emit: emit)
        }
    }

    /// Picks accusations against recently dead members, to piggyback on a probe that has no
    /// rumours.
    ///
    /// They inform a node that missed a death. Member-list fingerprints omit deaths, and finding
    /// out by probing can take two passes over all members (SWIM §4.3): half an hour with 1,000
    /// nodes. Source: `Docs/Internals/Decisions/0036`.
    static func drawReminders(table: MemberTable, context: inout NodeContext) -> [Rumour] {
        let now = context.now
        let twoRounds = context.configuration.probeInterval * (2 * table.livingCount)
        let recent = table.dead.compactMap { node in
            table[node].flatMap {
                now - $0.stateSince < twoRounds ? $0.evidenceOfDeath(for: table.owner) : nil
            }
        }
        return recent.shuffled(using: &context.random).prefix(remindersMax).map(Rumour.suspect)
    }

    // MARK: Helpers

    /// When to accept the quorum of accusations against `member`; the delay lets this node probe
    /// the member itself first.
    private static func acceptance(of member: Member, patience: Patience, context: NodeContext)
        -> Instant?
    {
        guard let suspicion = member.suspicion, !suspicion.isAccepted,
            member.accusations.isConfirmed
        else { return nil }
        let probe = context.configuration.probeInterval
        let wait = suspicion.isProbed ? probe : probe * (1 + patience.healthScore)
        return max(suspicion.started + wait + suspicion.standstill, patience.congestionEnd)
    }

    /// When to declare a suspect dead; `nil` unless this node's own probe of it has failed, or this
    /// node has accepted a quorum of accusations.
    private static func expiry(of member: Member, patience: Patience, context: NodeContext)
        -> Instant?
    {
        guard let suspicion = member.suspicion else { return nil }
        let deadline = suspicion.deadline(accusers: member.accusations.count)
        if suspicion.isProbed { return max(deadline, patience.congestionEnd) }
        // Wait longer if this node is slow: the refutation may be waiting unread.
        let delay = context.configuration.probeInterval * patience.healthScore
        return suspicion.isAccepted ? max(deadline + delay, patience.congestionEnd) : nil
    }

    private static func accept(
        _ member: Member, in table: inout MemberTable, at now: Instant,
        emit: (GossipEffect) -> Void
    ) -> [SuspectStatement] {
        var member = member
        member.suspicion?.isAccepted = true
        member.suspicion?.needsRefutation = true
        markSuspect(member, in: &table, at: now, emit: emit)
        return member.accusations.statements
    }

    private static func markSuspect(
        _ member: Member, in table: inout MemberTable, at now: Instant,
        emit: (GossipEffect) -> Void
    ) {
        guard member.state == .alive else { return table.annotate(member.id) { $0 = member } }
        table.move(member, to: .suspect, at: now, emit: emit)
    }
}
