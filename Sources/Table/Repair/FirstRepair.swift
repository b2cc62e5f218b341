import CRDT
import Model

/// Tells when a node that has just joined or started has the changes that a peer had by then.
///
/// The node sends its digest, which a peer answers with `same` or with its causal context.
/// Anti-entropy then brings the records (`Docs/Internals/Decisions/0145`).
struct FirstRepair: Sendable {
    private enum State {
        /// No peer has answered; a joiner trusts only its sponsor, since other peers may be new too.
        case asking(sponsor: NodeID?)
        /// The node needs these dots.
        case fetching(DotSet)
    }

    /// `nil` once the table is as complete as it will get soon.
    private var state: State?
    private var until = Instant.zero

    /// How long a restarted node waits for a first answer; all its peers may be down.
    static let answerWait: Duration = .seconds(3)
    /// How long a node that knows of a running peer waits without progress.
    static let progressWait: Duration = .seconds(30)
    /// How many peers a restarted node asks.
    private static let askedMax = 3

    // MARK: Events

    mutating func begin(sponsor: NodeID?, _ table: TaskTable, _ io: inout TableIO) {
        state = .asking(sponsor: sponsor)
        until = io.now + (sponsor == nil ? Self.answerWait : Self.progressWait)
        ask(table, &io)
    }

    /// Sends the table's digest, unless a peer has answered; call it in each anti-entropy round.
    func ask(_ table: TaskTable, _ io: inout TableIO) {
        guard case .asking = state else { return }
        let trusted = io.peers.filter { trusts($0, io) }
        let ring = trusted.filter { $0 > io.node } + trusted.filter { $0 < io.node }
        for peer in ring.prefix(Self.askedMax) { io.send(.digest(table.digest), to: peer) }
    }

    /// Notes the dots that a peer has and this node may lack; empty if their contexts are equal.
    mutating func saw(_ dots: DotSet, of peer: NodeID, _ io: TableIO) {
        guard trusts(peer, io) else { return }
        state = .fetching(dots)
        until = io.now + Self.progressWait
    }

    /// Notes that a piece of a large gap has arrived.
    mutating func progressed(at now: Instant) { until = now + Self.progressWait }

    /// Ends the wait if the dots are here, or nobody will bring them; call it after each event.
    mutating func review(_ table: TaskTable, isTransferring: Bool, _ io: TableIO) {
        guard let state else { return }
        if io.peers.isEmpty || until <= io.now { return self.state = nil }
        // A large context comes in pages, of which only the first is kept.
        guard case .fetching(let dots) = state, !isTransferring else { return }
        if dots.subtracting(table.writes.mergedDots, limit: 1).isEmpty { self.state = nil }
    }

    // MARK: Queries

    func isUnderWay(at now: Instant) -> Bool { state != nil && now < until }

    private func trusts(_ peer: NodeID, _ io: TableIO) -> Bool {
        guard case .asking(let sponsor) = state else { return false }
        return sponsor.map { $0 == peer || !io.peers.contains($0) } ?? true
    }
}
