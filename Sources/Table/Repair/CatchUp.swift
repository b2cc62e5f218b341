import CRDT
import Model

/// Takes a large gap in the table from one supplier, piece by piece.
///
/// Every peer that sees this node's causal context sends what it lacks. So a node that is far
/// behind shows its context to one peer only, and to another once that peer has been silent for a
/// timeout (`Docs/Internals/Decisions/0132`).
struct CatchUp: Sendable {
    /// How to answer a peer that has shown its causal context.
    enum Answer {
        /// Show this node's context, as between nodes that differ little.
        case context
        /// The peer has become the supplier: send it `nextRequest`.
        case request
        /// Show nothing, since another request is open.
        case nothing
    }

    private struct Transfer {
        let supplier: NodeID
        /// When the supplier is given up, unless it sends news.
        var until: Instant
        /// Where the next request begins; `nil` once the supplier has sent everything.
        var next: Dot? = .first
        /// Whether the last request ended before the last dot.
        var isPartial = false
        /// Whether any records have brought news since the last request.
        var hasNews = false
    }

    private var transfer: Transfer?
    /// The peer that was shown the context first, while the size of the gap is unknown.
    private var opening: (peer: NodeID, until: Instant)?
    /// Until when the last comparison shows that this node is not far behind.
    private var levelUntil = Instant.zero
    /// The suppliers that have timed out since the last news.
    private var failed: [NodeID] = []
    /// The supplier's timeout, which doubles each time that it passes, since the link may be slow.
    private var wait = SupplyUnderWay.waitMin

    /// After this many timeouts in a row, every peer is asked: the gap may be one that none can fill.
    static let failedMax = 4
    /// The most intervals in a request, which keeps it far smaller than its reply.
    static let intervalsMax = 1_024
    /// For how many anti-entropy intervals a comparison that found a small gap is trusted.
    private static let levelIntervals = 5

    /// The peer from which this node is taking a large gap.
    var supplier: NodeID? { transfer?.supplier }

    // MARK: Choosing the supplier

    /// Gives up a supplier or an open request whose time is over; call before each event.
    mutating func expire(at now: Instant) {
        if let opening, opening.until <= now { self.opening = nil }
        guard let transfer, transfer.until <= now else { return }
        self.transfer = nil
        if failed.count < CatchUp.failedMax { failed.append(transfer.supplier) }
        wait = min(wait * 2, SupplyUnderWay.waitMax)
    }

    /// Gives up a supplier that is not among `peers`.
    mutating func keep(_ peers: Set<NodeID>) {
        if let supplier, !peers.contains(supplier) { transfer = nil }
    }

    /// Notes that a peer has little or nothing that this node lacks.
    mutating func noteLevel(_ io: TableIO) {
        guard transfer == nil else { return }
        levelUntil = io.now + io.configuration.repairInterval * CatchUp.levelIntervals
        (failed, wait) = ([], SupplyUnderWay.waitMin)
    }

    /// Whether to show the context to a peer that has not shown its own.
    ///
    /// A node that may be far behind asks one peer at a time, since all probe it when it returns.
    mutating func admitsOffer(to peer: NodeID, _ io: TableIO) -> Bool {
        guard transfer == nil else { return false }
        guard levelUntil <= io.now, mayChoose(io) else { return true }
        guard opening == nil else { return false }
        opening = (peer, io.now + io.configuration.repairInterval)
        return true
    }

    /// Handles a page of a peer's context; a peer that is far ahead becomes the supplier.
    mutating func saw(_ page: DotPage, of peer: NodeID, _ table: TaskTable, _ io: TableIO) -> Answer
    {
        if opening?.peer == peer { opening = nil }
        guard transfer == nil else { return .nothing }
        guard table.isFarBehind(page.set) else {
            noteLevel(io)
            return .context
        }
        levelUntil = .zero
        guard opening == nil else { return .nothing }
        guard mayChoose(io), failed.last != peer else { return .context }
        transfer = Transfer(supplier: peer, until: io.now + wait, next: page.lower)
        return .request
    }

    private func mayChoose(_ io: TableIO) -> Bool {
        failed.count < CatchUp.failedMax && !io.configuration.mutation.isOn(.asksEveryPeer)
    }

    // MARK: The transfer

    /// Handles merged records; returns whether to call `nextRequest` once they are on disk.
    ///
    /// `reached` is the dot for which the peer sent the last of them, if that is known.
    mutating func took(
        from peer: NodeID, reached: Dot?, hasNews: Bool, isMore: Bool, _ io: TableIO
    ) -> Bool {
        if hasNews, isMore, transfer == nil {
            guard !io.configuration.mutation.isOn(.asksEveryPeer) else { return true }
            transfer = Transfer(supplier: peer, until: io.now)
        }
        if hasNews { transfer?.hasNews = true }
        guard var current = transfer, current.supplier == peer else { return false }
        if hasNews { (current.until, failed) = (io.now + wait, []) }
        current.next = reached ?? current.next
        if !isMore, !current.isPartial { current.next = nil }
        transfer = current.hasNews ? current : nil
        return current.hasNews
    }

    /// The part of `context` to show the supplier next; `nil` ends the transfer.
    ///
    /// It begins within the last reply, which confirms that reply to the supplier.
    mutating func nextRequest(_ context: DotSet, at now: Instant) -> DotPage? {
        guard let lower = transfer?.next else {
            transfer = nil
            return nil
        }
        let (set, upper) = context.page(
            from: lower, through: .last, intervalsMax: CatchUp.intervalsMax)
        transfer?.isPartial = upper < .last
        transfer?.hasNews = false
        transfer?.until = now + wait
        return DotPage(lower: lower, upper: upper, set: set)
    }
}

extension TaskTable {
    /// Whether this node lacks more of these dots than one reply surely brings.
    fileprivate func isFarBehind(_ theirs: DotSet) -> Bool {
        func isFar(from own: DotSet) -> Bool {
            var room = UInt64(configuration.rowsAtOnceMax)
            for (_, gap) in theirs.subtracting(own, limit: configuration.rowsAtOnceMax + 1) {
                guard gap.upperBound - gap.lowerBound < room else { return true }
                room -= gap.upperBound - gap.lowerBound + 1
            }
            return false
        }
        return isFar(from: writes.context) && isFar(from: writes.mergedDots)
    }
}
