import Model

/// Anti-entropy: whole views, and the fingerprints that show when they differ.
///
/// Source: SWIM leaves it out; memberlist's push/pull is the model of the exchange.
extension Membership {
    /// Exchanges the whole view with a random member, if there may be a difference.
    ///
    /// Members that agree spare each other the connections; now and then they exchange all the same.
    mutating func exchange(emit: (GossipEffect) -> Void) {
        schedule.exchange =
            now + configuration.exchangeInterval * exchangeScale * (0.75 + random.fraction() / 2)
        if divergedSince == nil, exchangesSpared < GossipConfiguration.exchangesSparedMax {
            exchangesSpared += 1
            return
        }
        exchangesSpared = 0
        guard let partner = drawOther() else { return }
        sendView(to: partner, wantsReply: true, emit: emit)
    }

    /// By how much longer a node waits between exchanges than in a small cluster: a view grows with the
    /// members, those who are gone included, and what it costs a node should not.
    var exchangeScale: Double {
        max(1, Double(table.count) / Double(GossipConfiguration.smallMembersMax))
    }

    /// Sends the whole view to a member, in as many frames as it takes.
    mutating func sendView(
        to partner: NodeID, wantsReply: Bool, emit: (GossipEffect) -> Void
    ) {
        let pages = viewPages(beginningWith: [])
        for (index, page) in pages.enumerated() {
            transmit(
                .exchange(page, wantsReply: wantsReply && index == pages.count - 1), to: partner,
                via: .stream, emit: emit)
        }
    }

    /// Every admission, what every member says of itself, and why this node suspects some of them;
    /// in pages of bounded size, of which none hangs on a later one.
    ///
    /// Those who have left come last, each with all that is known of it on one page
    /// (`Docs/Internals/Decisions/0038`).
    func viewPages(beginningWith first: [Admission]) -> [[Rumour]] {
        let sent = Set(first.map(\.nodeKey.id))
        let admitted = (ring?.admissions ?? []).map { (node: $0.nodeKey.id, admission: $0) }
            .filter { !sent.contains($0.node) }
        let past = past(among: admitted)
        var view = first.map { [Rumour.admission($0)] }
        view += (ring?.amendments ?? []).map { [.amendment($0)] }
        view += admitted.filter { !past.contains($0.node) }.map { [.admission($0.admission)] }
        table.forEach { if !past.contains($0.id) { view.append(statements(about: $0.id)) } }
        view += admitted.filter { past.contains($0.node) }
            .map { [.admission($0.admission)] + statements(about: $0.node) }
        return Membership.pages(of: view)
    }

    /// Those who have left, as have all whose admissions hang on theirs.
    private func past(among admitted: [(node: NodeID, admission: Admission)]) -> Set<NodeID> {
        var past = Set(admitted.map(\.node).filter { table.state(of: $0) == .left })
        for (node, admission) in admitted.reversed() where !past.contains(node) {
            past.remove(admission.admitter)
            past.remove(admission.invitation.inviter)
        }
        return past
    }

    private func statements(about node: NodeID) -> [Rumour] {
        guard let member = table[node], isShown(node) else { return [] }
        var statements = [Rumour.alive(member.alive)]
        if let leave = member.leave { statements.append(.leave(leave)) }
        if let accusation = member.accusation { statements.append(.suspect(accusation)) }
        return statements
    }

    /// Splits rumours so that each page has room in a frame; those of one group stay together.
    static func pages(of groups: [[Rumour]]) -> [[Rumour]] {
        var pages: [[Rumour]] = [[]]
        var sizeBytes = 0
        for group in groups {
            let size = group.reduce(0) { $0 + $1.encoded.count }
            if sizeBytes + size > GossipConfiguration.viewPageSizeBytesMax {
                pages.append([])
                sizeBytes = 0
            }
            pages[pages.count - 1] += group
            sizeBytes += size
        }
        return pages
    }

    // MARK: Differences

    /// Compares a member's fingerprint with the own one.
    ///
    /// When all that are heard differ for an interval, this node has missed something, and asks
    /// for the whole view.
    mutating func compare(
        _ view: UInt64, with sender: NodeID, at source: PeerAddress, via channel: Channel,
        emit: (GossipEffect) -> Void
    ) {
        guard view != fingerprint else {
            divergedSince = nil
            return
        }
        if table[sender] == nil, channel == .datagram {
            // Its admission came without its own word.
            ask(sender, for: sender, at: source, emit: emit)
        }
        guard let since = divergedSince else {
            divergedSince = now
            return
        }
        // What still spreads by itself needs no exchange, but it must not put it off for ever.
        let patience = configuration.probeInterval * (rumours.isEmpty ? 1 : 4)
        guard now - since >= patience, table.state(of: sender)?.isProbed == true else { return }
        divergedSince = now
        sendView(to: sender, wantsReply: true, emit: emit)
    }

    // MARK: Single members

    /// Asks a member for another one's admission and word; so often and not more.
    mutating func ask(
        _ member: NodeID, for node: NodeID, at source: PeerAddress? = nil,
        emit: (GossipEffect) -> Void
    ) {
        guard questions.admits(at: now) else { return }
        transmit(.wantAdmission(node), to: member, via: .datagram, at: source, emit: emit)
    }

    /// Shows a member all that it needs to believe in another one.
    mutating func show(_ node: NodeID, to asker: NodeID, emit: (GossipEffect) -> Void) {
        guard let ring else { return }
        if node == id { introduce(to: asker, emit: emit) }
        var news = ring.certificates(about: node).map(Rumour.amendment)
        news += ring.chain(of: node).map(Rumour.admission)
        if let member = table[node], isShown(node) {
            news.append(.alive(member.alive))
            if let leave = member.leave { news.append(.leave(leave)) }
        }
        guard !news.isEmpty else { return }
        transmit(.rumours(news), to: asker, via: .datagram, emit: emit)
    }
}
