import Model

/// Dissemination by piggybacked rumours. Source: SWIM §4.1; Lifeguard §IV.C.
extension Membership {
    /// Queues a rumour; it goes out soon, also without a probe to travel on.
    mutating func spread(_ rumour: Rumour) {
        newcomers.keep(
            rumour, tellAt: now + configuration.rumourInterval / 6,
            atLatest: now + configuration.rumourInterval / 2)
        rumours.insert(rumour)
        schedule.rumour = min(schedule.rumour, now + eagerRumourInterval)
    }

    /// How long news waits that was never told: several changes may share a packet.
    private var eagerRumourInterval: Duration { configuration.rumourInterval / 8 }

    /// What travels on a probe or its answer: news, and the rider if what the receiver must hear of
    /// itself leaves room for it.
    mutating func load(for receiver: NodeID) -> (news: [Rumour], rider: [UInt8]) {
        let news = piggyback(for: receiver, besides: rider.isEmpty ? 0 : rider.count + 1)
        let sizeBytes = news.reduce(0) { $0 + $1.encoded.count } + rider.count
        return (news, sizeBytes < Membership.newsSizeBytesMax ? rider : [])
    }

    /// How many bytes of news fit a datagram, beside the head of a probe.
    static let newsSizeBytesMax = GossipConfiguration.datagramPayloadSizeBytesMax - 32

    /// News for a member: first what concerns the receiver itself, so that it can refute (Lifeguard
    /// §IV.C, buddy notification), then the least told.
    mutating func piggyback(for receiver: NodeID, besides sizeBytes: Int = 0) -> [Rumour] {
        var news: [Rumour] = []
        var left = Membership.newsSizeBytesMax - sizeBytes
        if let accusation = table[receiver]?.accusation {
            news.append(.suspect(accusation))
        }
        if isOutdated(receiver), let alive = table[receiver]?.alive {
            // So that it can outdo what it said before, or notice that somebody else says it.
            news.append(.alive(alive))
        }
        if unaware == receiver {
            unaware = nil
            news.append(.alive(own))
        }
        for rumour in news { left -= rumour.encoded.count }
        return news + rumours.take(sizeBytesMax: left, tellingsMax: tellingsMax)
    }

    /// This node's accusations of some members that died lately, for a probe that has no news.
    ///
    /// Fingerprints do not show who has missed a death. Its own probes do, but only within two rounds
    /// (SWIM §4.3): half an hour among a thousand. Source: `Docs/Internals/Decisions/0036`.
    mutating func drawReminders() -> [Rumour] {
        let twoRounds = configuration.probeInterval * (2 * livingCount)
        let lately = table.dead.compactMap { node in
            table[node].flatMap { now - $0.stateSince < twoRounds ? $0.accusation : nil }
        }
        return lately.shuffled(using: &random).prefix(Membership.remindersMax).map(Rumour.suspect)
    }

    /// How many reminders one probe carries at most; they fit a datagram beside any rider.
    static let remindersMax = 8

    /// Tells waiting rumours to a few members.
    mutating func tellRumours(emit: (GossipEffect) -> Void) {
        let listeners = drawListeners()
        for listener in listeners {
            guard !rumours.isEmpty else { break }
            transmit(.rumours(piggyback(for: listener)), to: listener, via: .datagram, emit: emit)
        }
        guard !rumours.isEmpty, !listeners.isEmpty else {
            schedule.rumour = .distantFuture
            return
        }
        // A backlog is told at the faster rate too: many members that come at once.
        let isUrgent = rumours.untoldCount > 0 || rumours.count > Membership.rumourBacklog
        schedule.rumour = now + (isUrgent ? eagerRumourInterval : configuration.rumourInterval)
    }

    /// A few members that have no host to tell them what is news.
    private mutating func drawListeners() -> [NodeID] {
        guard newcomers.areHosted(at: now) else { return drawOthers(configuration.rumourFanout) }
        let (newcomers, now) = (newcomers, now)
        let listeners = drawOthers(
            configuration.rumourFanout, sparing: GossipConfiguration.newcomersMax
        ) { newcomers.hasHost($0, at: now) }
        // Everybody hears it from a host.
        if listeners.isEmpty { rumours = RumourQueue() }
        return listeners
    }

    /// More waiting rumours than this are a backlog: what two packets hold.
    static let rumourBacklog = 10

    // MARK: Hearing

    /// Takes in news: who may not speak first, then admissions, since statements of new members
    /// hang on them.
    ///
    /// Members tell only what they have verified. So one forged statement ends the reading: its
    /// sender must not make this node verify thousands.
    mutating func hear(_ news: [Rumour], from sender: NodeID?, emit: (GossipEffect) -> Void) {
        for case .amendment(let certificate) in news {
            guard heard(certificate, emit: emit) else {
                return emit(.dropped(reason: "forged statement"))
            }
        }
        guard !isStopped else { return }
        let admissions = news.compactMap { rumour in
            if case .admission(let admission) = rumour { admission } else { nil }
        }
        var goodbyes: [NodeID: LeaveStatement] = [:]
        for case .leave(let leave) in news { goodbyes[leave.subject] = leave }
        guard admissions.isEmpty || hear(admissions, goodbyes, emit: emit) else { return }
        for rumour in news {
            let isGenuine =
                switch rumour {
                case .admission, .amendment: true
                case .alive(let alive):
                    heard(alive, goodbye: goodbyes[alive.subject], from: sender, emit: emit)
                case .leave(let leave): heard(leave, emit: emit)
                case .suspect(let suspect): heardSuspicion(suspect, from: sender, emit: emit)
                }
            guard isGenuine || isOutdated(rumour) else {
                return emit(.dropped(reason: "forged statement"))
            }
        }
    }

    /// Whether its author has signed this under a key that it has renewed since: that is no forgery, and
    /// counts for nothing, since a thief of the key could have said it, too.
    private func isOutdated(_ rumour: Rumour) -> Bool {
        guard let ring else { return false }
        let cluster = ring.cluster
        let (author, signature, statement): (NodeID, [UInt8], [UInt8]) =
            switch rumour {
            case .admission, .amendment: (.none, [], [])
            case .alive(let word): (word.subject, word.signature, word.statement(in: cluster))
            case .leave(let word): (word.subject, word.signature, word.statement(in: cluster))
            case .suspect(let word): (word.accuser, word.signature, word.statement(in: cluster))
            }
        return ring.isRetiredKey(of: author) { key in
            scheme.verify(signature[...], of: statement, by: key)
        }
    }

    private mutating func hear(
        _ admissions: [Admission], _ goodbyes: [NodeID: LeaveStatement],
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard let (added, isForged) = ring?.add(contentsOf: admissions) else { return false }
        for admission in added {
            emit(.persist([MembershipRows.admission(admission)]))
            if goodbyes[admission.nodeKey.id] == nil { spread(.admission(admission)) }
        }
        if isForged { emit(.dropped(reason: "forged statement")) }
        return !isForged
    }

    /// A member says that it is there; returns whether that is genuine, or of no interest.
    ///
    /// A goodbye that came with it is taken in the same step: who has left is not alive in between.
    private mutating func heard(
        _ alive: AliveStatement, goodbye: LeaveStatement?, from sender: NodeID?,
        emit: (GossipEffect) -> Void
    ) -> Bool {
        guard let ring else { return true }
        if alive.subject == id { return heardOfSelf(alive, emit: emit) }
        if ring.isEvicted(alive.subject) { return heardOfEvicted(alive, emit: emit) }
        var known = table[alive.subject]
        if let known, !alive.isNewer(than: known.alive) {
            let isRevived = configuration.mutation.isOn(.revivesByOldView) && known.state == .dead
            guard isRevived else { return true }
        }
        if configuration.mutation.isOn(.leavesDeadForGood), known?.state == .dead { return true }
        guard ring[alive.subject] != nil else {
            if let sender { ask(sender, for: alive.subject, emit: emit) }
            return true
        }
        guard
            ring.verify(
                alive.signature, of: alive.statement(in: ring.cluster), by: alive.subject)
        else { return false }
        guard let metadata = try? NodeMetadata(decoding: alive.metadata) else {
            emit(.dropped(reason: "unreadable metadata"))
            return true
        }
        let isAdmitted = known?.admitsWord(at: now) ?? true
        if let known { table.put(known) }
        guard isAdmitted else {
            emit(.dropped(reason: "busy"))
            return true
        }
        if isContested(alive, emit: emit) { return true }
        if let goodbye,
            goodbye.incarnation >= max(alive.incarnation, known?.leave?.incarnation ?? 0),
            ring.verify(
                goodbye.signature, of: goodbye.statement(in: ring.cluster), by: alive.subject)
        {
            takeIn(alive, metadata, goodbye: goodbye, emit: emit)
        } else {
            takeIn(alive, metadata, emit: emit)
        }
        return true
    }

    /// What was said in a member's name counts, for the life that was in its way is over.
    mutating func takeOver(_ alive: AliveStatement, emit: (GossipEffect) -> Void) {
        guard table[alive.subject].map({ alive.isNewer(than: $0.alive) }) ?? true,
            let metadata = try? NodeMetadata(decoding: alive.metadata)
        else { return }
        takeIn(alive, metadata, emit: emit)
    }

    /// Puts a member's genuine word into the table, and tells.
    private mutating func takeIn(
        _ alive: AliveStatement, _ metadata: NodeMetadata, goodbye: LeaveStatement? = nil,
        emit: (GossipEffect) -> Void
    ) {
        let known = table[alive.subject]
        if let known, lives[known.id]?.source == nil, lives[known.id]?.boot == known.alive.boot {
            // Where its life is that is believed, whatever others say in its name.
            lives[known.id]?.source = known.alive.address
        }
        var member = Member(
            alive: alive, metadata: metadata, state: .alive, stateSince: now,
            leave: goodbye ?? known?.leave)
        if member.hasLeft {
            member.state = .left
        } else {
            member.leave = nil
        }
        if let known {
            member.inherit(from: known)
        } else if goodbye == nil {
            newcomers.came(member.id, until: now + newcomerTime, at: now)
        }
        place(member)
        var rows = [MembershipRows.member(alive)]
        if let goodbye { rows.append(MembershipRows.leave(goodbye)) }
        emit(.persist(rows))
        emit(.memberChanged(member.info, previous: known?.state))
        guard let goodbye else { return spread(.alive(alive)) }
        // Who came and went unseen is no news. Fingerprints show who else has missed it.
        if known != nil { spread(.leave(goodbye)) }
    }

    /// A member says goodbye; returns whether that is genuine, or of no interest.
    private mutating func heard(
        _ leave: LeaveStatement, emit: (GossipEffect) -> Void
    ) -> Bool {
        guard let ring else { return true }
        if leave.subject == id {
            // Said before this node came back.
            guard leaving == nil, leave.incarnation >= own.incarnation else { return true }
            guard ring.verify(leave.signature, of: leave.statement(in: ring.cluster), by: id)
            else { return false }
            restate(above: leave.incarnation, emit: emit)
            return true
        }
        guard var member = table[leave.subject], member.state != .evicted,
            leave.incarnation >= member.incarnation,
            member.leave.map({ leave.incarnation > $0.incarnation }) ?? true
        else { return true }
        guard
            ring.verify(
                leave.signature, of: leave.statement(in: ring.cluster), by: leave.subject)
        else { return false }
        let isAdmitted = member.admitsWord(at: now)
        table.put(member)
        guard isAdmitted else {
            emit(.dropped(reason: "busy"))
            return true
        }
        member.leave = leave
        member.suspicion = nil
        member.accusation = nil
        member.doubters = []
        let isMistaken = configuration.mutation.isOn(.takesLeftForDead)
        change(&member, to: isMistaken ? .dead : .left, emit: emit)
        emit(.persist([MembershipRows.leave(leave)]))
        spread(.leave(leave))
        return true
    }
}
