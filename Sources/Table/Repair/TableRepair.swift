import CRDT
import Model

/// Anti-entropy by causal contexts: resends changes that eager push lost.
///
/// It reads the table, and never changes it.
struct TableRepair: Sendable {
    /// Which of this node's changes each peer is known to have.
    private var knowledge: [NodeID: PeerKnowledge] = [:]
    /// Large replies that may still be in flight, by peer.
    private var supplies: [NodeID: SupplyUnderWay] = [:]
    /// Which peer may see this node's context while the node is far behind.
    var catchUp = CatchUp()
    var first = FirstRepair()
    private var pace = RepairPace()
    /// When the next anti-entropy round begins.
    private(set) var due: Instant
    /// When a peer's table digest last arrived on a gossip probe.
    private var lastHeard: Instant?
    /// The peer that was last sent a digest to compare, and when.
    private var asked: (peer: NodeID, at: Instant)?
    /// When records' fingerprints are next compared with a peer, even if the causal contexts match.
    private var rangesDue: Instant

    init(_ configuration: TableConfiguration, at now: Instant) {
        due = now + configuration.repairInterval
        rangesDue = now + configuration.rangesInterval
    }

    // MARK: What peers have

    /// Drops the state of all peers except `peers`.
    mutating func keep(_ peers: Set<NodeID>) {
        knowledge = knowledge.filter { peers.contains($0.key) }
        supplies = supplies.filter { peers.contains($0.key) }
        catchUp.keep(peers)
    }

    /// Forgets which changes peers have, since their disks may be lost or rolled back, and starts
    /// anti-entropy at once.
    mutating func startOver(at now: Instant) {
        knowledge = [:]
        due = now
    }

    /// The highest revision that any of these peers has in full.
    func bestRevision(among peers: [NodeID]) -> UInt64 {
        peers.reduce(0) { max($0, knowledge[$1]?.revision ?? 0) }
    }

    /// The revision up to which this node and every reachable peer have persisted all changes.
    ///
    /// Peers with stalled disks are ignored, or they would block collection until the lock is full.
    /// They learn what was collected when they recover.
    func stableRevision(among peers: [NodeID], _ table: TaskTable) -> UInt64 {
        peers.reduce(table.writes.durableRevision) { stable, peer in
            let known = knowledge[peer] ?? PeerKnowledge()
            return known.isStalled ? stable : min(stable, known.revision)
        }
    }

    // MARK: Asking

    /// Starts an anti-entropy round by sending a peer the table's digest, unless gossip probes
    /// already carry digests.
    ///
    /// A node that is leaving starts rounds more often.
    mutating func beginRound(
        _ table: TaskTable, _ handover: inout TableHandover?, _ io: inout TableIO
    ) {
        let isUrgent = handover?.count ?? 0 > 0
        let interval = isUrgent ? io.configuration.resendInterval : io.configuration.repairInterval
        due = io.now + interval * 0.75 + io.random.duration(upTo: interval * 0.5)
        let isHearing = lastHeard.map { io.now - $0 < io.configuration.repairInterval * 1.25 }
        guard isUrgent || isHearing != true,
            let peer = isUrgent ? handover?.drawAsked(&io) : io.drawPeer()
        else { return }
        asked = (peer, io.now)
        io.send(.digest(table.digest), to: peer)
        beginRangesIfDue(with: peer, table, &io)
    }

    private mutating func beginRangesIfDue(
        with peer: NodeID, _ table: TaskTable, _ io: inout TableIO
    ) {
        guard rangesDue <= io.now, comparesRanges(with: peer, at: io.now) else { return }
        rangesDue = io.now + io.configuration.rangesInterval
        RangeComparison(tasks: table.tasks).begin(with: peer, &io)
    }

    /// Whether to compare records' fingerprints with a peer.
    ///
    /// While either node is far behind, that would send the missing records a second time.
    func comparesRanges(with peer: NodeID, at now: Instant) -> Bool {
        catchUp.supplier == nil && supplies[peer]?.isPending(at: now) != true
    }

    /// Handles a peer's digest that arrived on a probe or its reply.
    ///
    /// If the digests differ, only the probed node starts a repair, within its `RepairPace`. Equal
    /// replicas exchange no further messages.
    mutating func compared(
        _ bytes: [UInt8], with peer: NodeID, isAnswer: Bool, _ table: TaskTable, _ io: inout TableIO
    ) {
        guard case .digest(let theirs)? = try? TableMessage(decoding: bytes) else { return }
        lastHeard = io.now
        heard(theirs.context, from: peer, table, &io)
        guard theirs != table.digest else { return }
        if isAnswer { asked = (peer, io.now) }
        guard !isAnswer, !isAsking(peer, io), pace.admitsRepair(table, io) else { return }
        compare(theirs, with: peer, isAsked: false, table, &io)
        beginRangesIfDue(with: peer, table, &io)
    }

    /// Handles a peer's request to compare digests.
    mutating func asked(
        by peer: NodeID, _ theirs: TableDigest, _ table: TaskTable, _ io: inout TableIO
    ) {
        heard(theirs.context, from: peer, table, &io)
        if !isAsking(peer, io) { compare(theirs, with: peer, isAsked: true, table, &io) }
    }

    /// Handles the fingerprint of a peer's persisted context.
    mutating func heard(
        _ theirs: UInt64, from peer: NodeID, _ table: TaskTable, _ io: inout TableIO
    ) {
        if theirs == table.writes.context.fingerprint {
            knowledge[peer, default: PeerKnowledge()].agree(upTo: table.writes.durableRevision)
            supplies[peer] = nil
            catchUp.noteLevel(io)
            first.saw(DotSet(), of: peer, io)
        } else if knowledge[peer, default: PeerKnowledge()]
            .differ(holding: theirs, from: table.writes.durableRevision, at: io.now)
        {
            io.emit(.peerStalled(peer))
        }
    }

    /// Whether to ignore a peer's anti-entropy request in favour of this node's own recent one.
    ///
    /// If two nodes ask each other at once, the lower node ID wins; otherwise all missing records
    /// would be sent twice.
    private func isAsking(_ peer: NodeID, _ io: TableIO) -> Bool {
        guard let asked, asked.peer == peer else { return false }
        return io.now - asked.at < io.configuration.repairInterval * 0.25 && io.node < peer
    }

    // MARK: Comparing

    private mutating func compare(
        _ theirs: TableDigest, with sender: NodeID, isAsked: Bool, _ table: TaskTable,
        _ io: inout TableIO
    ) {
        let own = table.digest
        if theirs.collected != own.collected { offer(.collected, to: sender, table, &io) }
        guard theirs.context == own.context else {
            if catchUp.admitsOffer(to: sender, io) { offer(.context, to: sender, table, &io) }
            return
        }
        if isAsked { io.send(.same(context: theirs.context), to: sender) }
        // If the causal contexts match but the records differ, one node has recorded a dot without
        // the change that it stands for.
        if theirs.collected == own.collected, theirs.records != own.records {
            RangeComparison(tasks: table.tasks).begin(with: sender, &io)
        }
    }

    /// Starts comparing a dot set with a peer: sends it whole, or its bucket hashes if large.
    private func offer(_ set: TableSet, to peer: NodeID, _ table: TaskTable, _ io: inout TableIO) {
        let own = table.dots(of: set)
        if own.intervalCount <= DotPage.intervalsMax {
            sendPages(of: set, wantsReply: true, to: peer, table, &io)
        } else {
            io.send(.buckets(set, own.bucketFingerprints), to: peer)
        }
    }

    /// Compares a dot set with a peer's by the fingerprints of their buckets.
    mutating func compare(
        _ theirs: [UInt64], of set: TableSet, with sender: NodeID, _ table: TaskTable,
        _ io: inout TableIO
    ) {
        let own = table.dots(of: set).bucketFingerprints
        let differing = own.indices.filter { own[$0] != theirs[$0] }
        if set == .context {
            for number in own.indices where own[number] == theirs[number] {
                let bucket = DotSet.bucket(number)
                knowledge[sender, default: PeerKnowledge()].learn(
                    from: bucket.lower, through: bucket.upper, upTo: table.writes.durableRevision)
            }
            guard differing.isEmpty || catchUp.admitsOffer(to: sender, io) else { return }
        }
        // Limit the buckets per round; start at random, so that each gets its turn.
        let first = differing.isEmpty ? 0 : Int(io.random.next() % UInt64(differing.count))
        for number in (differing[first...] + differing[..<first])
            .prefix(TableConfiguration.bucketsAtOnceMax)
        {
            let bucket = DotSet.bucket(number)
            sendPages(
                of: set, from: bucket.lower, through: bucket.upper, wantsReply: true, to: sender,
                table, &io)
        }
    }

    /// Compares a page of a peer's context with this node's: sends what the peer lacks, and asks
    /// for what this node lacks if the peer `wantsReply`.
    mutating func compare(
        _ page: DotPage, wantsReply: Bool, with sender: NodeID, _ table: TaskTable,
        _ io: inout TableIO
    ) {
        first.saw(page.set, of: sender, io)
        switch catchUp.saw(page, of: sender, table, io) {
        case .context where wantsReply:
            sendPages(
                of: .context, from: page.lower, through: page.upper, wantsReply: false, to: sender,
                table, &io)
        case .request where wantsReply: askForMore(sender, table, &io)
        case .context, .request, .nothing: break
        }
        // Send the records last: on a slow link, the peer must learn early that it is far behind.
        supply(sender, lacking: page, table, &io)
    }

    /// Asks a peer for the next records, unless another peer has become the supplier.
    mutating func askForMore(_ peer: NodeID, _ table: TaskTable, _ io: inout TableIO) {
        guard let supplier = catchUp.supplier else {
            return sendPages(of: .context, wantsReply: false, to: peer, table, &io)
        }
        guard supplier == peer, let page = catchUp.nextRequest(table.writes.context, at: io.now)
        else { return }
        // Use the stream, since a lost request would cost a timeout.
        io.emit(
            .send(TableMessage.context(page, wantsReply: false).encoded, to: peer, via: .stream))
    }

    /// Sends a peer a range of a dot set, in pages, so that the peer replies with what this node
    /// lacks.
    ///
    /// The causal context lists only what is on disk. While a batch waits, the peer would resend its
    /// records, so the pages wait with it.
    private func sendPages(
        of set: TableSet, from lower: Dot = .first, through upper: Dot = .last, wantsReply: Bool,
        to peer: NodeID, _ table: TaskTable, _ io: inout TableIO
    ) {
        let request = DotRequest(
            set: set, lower: lower, upper: upper, wantsReply: wantsReply, peer: peer)
        guard set == .context, table.writes.isContextHeldBack,
            io.postponed.count < DotRequest.postponedMax
        else { return send(request, table, &io) }
        if !io.postponed.contains(request) { io.postponed.append(request) }
    }

    /// Sends the pages that have waited for a write, which has succeeded or failed.
    func sendPostponedPages(_ table: TaskTable, _ io: inout TableIO) {
        // If a supplier was chosen meanwhile, no other peer may see the context.
        for request in io.postponed where catchUp.supplier == nil { send(request, table, &io) }
        io.postponed = []
    }

    /// Sends a request's pages at once.
    private func send(_ request: DotRequest, _ table: TaskTable, _ io: inout TableIO) {
        let (set, upper, wantsReply) = (request.set, request.upper, request.wantsReply)
        let (own, peer) = (table.dots(of: set), request.peer)
        var next = request.lower
        for _ in 0..<TableConfiguration.pagesAtOnceMax {
            let (part, end) = own.page(
                from: next, through: upper, intervalsMax: DotPage.intervalsMax)
            let page = DotPage(lower: next, upper: end, set: part)
            let message: TableMessage =
                set == .context
                ? .context(page, wantsReply: wantsReply) : .collected(page, wantsReply: wantsReply)
            io.send(message, to: peer)
            guard end < upper else { return }
            next = end.successor
        }
    }

    /// Replies with the dots of collected tasks that are missing from the range the peer sent.
    func answerCollected(
        _ page: DotPage, to sender: NodeID, _ table: TaskTable, _ io: inout TableIO
    ) {
        var lacking = DotSet()
        let own = table.collected.clipped(from: page.lower, through: page.upper)
        for (origin, interval) in own.subtracting(page.set, limit: DotPage.intervalsMax) {
            lacking.insert(interval, of: origin)
        }
        guard !lacking.isEmpty else { return }
        let answer = DotPage(lower: page.lower, upper: page.upper, set: lacking)
        io.send(.collected(answer, wantsReply: false), to: sender)
    }

    // MARK: Supplying

    /// Sends the records that a peer asks for, as many as fit one message.
    func supply(_ peer: NodeID, with ids: [TaskID], _ table: TaskTable, _ io: inout TableIO) {
        var supply = TableSupply(io.configuration)
        for id in ids.prefix(io.configuration.rowsAtOnceMax) {
            if let record = table.record(id), !supply.add(record) { break }
        }
        if let message = supply.message { io.send(message, to: peer) }
    }

    /// Sends a peer the records whose dots are missing from its `page` of dots, up to a size limit;
    /// the rest follows on its next request.
    private mutating func supply(
        _ peer: NodeID, lacking page: DotPage, _ table: TaskTable, _ io: inout TableIO
    ) {
        guard supplies[peer]?.allowsAnother(after: page, at: io.now) ?? true else { return }
        var last: Dot?
        var supply = TableSupply(io.configuration)
        var oldest = UInt64.max
        let own = table.writes.context.clipped(from: page.lower, through: page.upper)
        for (origin, interval) in own.subtracting(page.set, limit: TableMessage.voidsMax) {
            var lower = interval.lowerBound
            var isDone = false
            // A peer may have forged a huge interval, so iterate only over known dots.
            table.index.forEach(in: interval, of: origin) { sequence, id in
                guard let record = table.tasks[id] else { return true }
                guard supply.add(record) else { return false }
                let dot = Dot(origin: origin, sequence: sequence)
                oldest = min(
                    oldest, record.takesResults ? table.foldRevisions[dot] : record.revision)
                last = dot
                if sequence > lower { supply.void(lower...(sequence - 1), of: origin) }
                isDone = sequence == interval.upperBound
                if !isDone { lower = sequence + 1 }
                return true
            }
            guard !supply.isCut else { break }
            if !isDone { supply.void(lower...interval.upperBound, of: origin) }
        }
        // The peer lacks an obsolete dot. That dot might stand for any earlier fold of chunk
        // results into an array, so assume that the peer lacks all of those folds.
        if supply.hasVoids, !table.parts.isEmpty { oldest = FoldRevisions.earliest }
        if !supply.isCut {
            let known = min(table.writes.durableRevision, oldest == .max ? .max : oldest &- 1)
            if page.isWhole {
                knowledge[peer, default: PeerKnowledge()].learn(upTo: known)
            } else {
                knowledge[peer, default: PeerKnowledge()].learn(
                    from: page.lower, through: page.upper, upTo: known)
            }
        }
        guard let message = supply.message else { return }
        io.send(message, to: peer)
        if let last, supply.isCut || message.count > SupplyUnderWay.sizeBytesMin {
            supplies[peer, default: SupplyUnderWay()].begin(last, at: io.now)
        }
    }
}

extension TaskTable {
    fileprivate func dots(of set: TableSet) -> DotSet {
        set == .context ? writes.context : collected
    }
}
