import Gossip
import Messaging
import Model

/// Fetches a part of another node's `UseHistory` for a client.
struct HistoryRelay: Sendable {
    private struct Query: Sendable {
        let request: RequestID
        let holder: NodeID
    }

    /// How many queries may be in flight.
    static let queriesMax = 1_024
    /// How long an answer may take.
    static let answerWait: Duration = .seconds(3)

    private var queries = QueryTable<UsageSample, Query>(countMax: queriesMax)

    /// How many queries are in flight.
    var count: Int { queries.count }

    /// Queries a peer; throws if it is unreachable.
    mutating func ask(
        _ holder: NodeID, _ query: UseQuery, for request: RequestID, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard let member = membership.member(holder), member.state.isInReach else {
            throw Self.unanswered(holder, membership)
        }
        guard !queries.isFull else {
            throw Refusal(.overloaded, "too many histories are being read; try again later")
        }
        let id = queries.add(.client(Query(request: request, holder: holder)), &counter)
        return [
            .timer(.queries(.history(id)), due: now + HistoryRelay.answerWait),
            .send(use: .historyQuery(id, query), to: holder, via: .stream),
        ]
    }

    /// Relays an answer to the client, if it comes from the queried peer.
    mutating func answered(_ id: MeasureID, _ series: TimeSeries<Resources>, by peer: NodeID)
        -> [Action]
    {
        let query = queries.removeClientQuery(id) { $0.holder == peer }
        return query.map { [.reply($0.request, .useHistory(series))] } ?? []
    }

    /// Gives up on a query, if it is still in flight.
    mutating func expired(_ id: MeasureID, _ membership: Membership) -> [Action] {
        guard case .client(let query) = queries.remove(id) else { return [] }
        return [.refuse(query.request, Self.unanswered(query.holder, membership))]
    }

    private static func unanswered(_ holder: NodeID, _ membership: Membership) -> Refusal {
        Refusal(
            .unavailable,
            "node \(membership.displayName(of: holder)) does not answer, and only it has this "
                + "history")
    }
}
