package import Messaging
package import Model

/// Polls the members for their blob store usage, on behalf of waiting clients.
package struct StoreSurvey: Sendable {
    private struct Round: Sendable {
        let id: UInt64
        var requests: [RequestID]
        var uses: [NodeID: StoreUse]
        var unanswered: Set<NodeID>
    }

    /// How long peers have to answer; a silent one is left out.
    private static let answerWait: Duration = .milliseconds(500)
    /// The maximum number of clients that wait for one poll of the peers; further clients get the
    /// answers collected so far.
    private static let requestsMax = 1_024

    private var round: Round?

    /// Starts a poll of the peers, or joins the one under way; the client gets a `stores` reply.
    package mutating func ask(
        _ peers: [NodeID], own: [NodeID: StoreUse], for request: RequestID,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        if let round {
            guard round.requests.count < StoreSurvey.requestsMax else {
                return [.reply(request, .stores(round.uses))]
            }
            self.round?.requests.append(request)
            return []
        }
        guard !peers.isEmpty else { return [.reply(request, .stores(own))] }
        let id = counter.next()
        round = Round(id: id, requests: [request], uses: own, unanswered: Set(peers))
        return [.timer(.survey(id), due: now + StoreSurvey.answerWait)]
            + peers.map {
                .send(.blobs(BlobMessage.storeQuery(id).encoded[...]), to: $0, via: .datagram)
            }
    }

    /// Answers a peer's store usage query.
    package static func answer(_ id: UInt64, to peer: NodeID, _ own: StoreUse) -> Action {
        .send(.blobs(BlobMessage.storeAnswer(id, own).encoded[...]), to: peer, via: .datagram)
    }

    /// Records a peer's answer, unless its poll has ended.
    package mutating func answered(_ id: UInt64, by peer: NodeID, _ use: StoreUse) -> [Action] {
        guard id == round?.id else { return [] }
        if round?.unanswered.remove(peer) != nil { round?.uses[peer] = use }
        return round?.unanswered.isEmpty == true ? finish(id) : []
    }

    /// Ends a survey of peers' store usage, if still open, and answers the waiting clients.
    mutating func finish(_ id: UInt64) -> [Action] {
        guard let ended = round, ended.id == id else { return [] }
        round = nil
        return ended.requests.map { .reply($0, .stores(ended.uses)) }
    }
}

extension TreeService {
    /// The store's usage, as reported to peers and clients.
    package func use(at now: Instant) -> StoreUse {
        let room = stored.room
        var use = StoreUse(
            usedBytes: room.usedBytes, unfetchedBytes: room.unfetchedBytes,
            budgetBytes: room.budgetBytes ?? 0, freeBytes: room.disk?.freeBytes ?? 0)
        use.dataRoomBytes = room.dataRoomBytes(
            protectedBytes: stored.protectedBytes(index, at: now))
        return use
    }
}
