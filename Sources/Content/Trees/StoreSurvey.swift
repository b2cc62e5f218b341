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

    /// Answers a peer's store usage query, or records a peer's answer; ignores other messages.
    package mutating func received(_ message: BlobMessage, from peer: NodeID, own: StoreUse)
        -> [Action]
    {
        switch message {
        case .storeQuery(let id):
            let answer = BlobMessage.storeAnswer(id, own)
            return [.send(.blobs(answer.encoded[...]), to: peer, via: .datagram)]
        case .storeAnswer(let id, let use) where id == round?.id:
            if round?.unanswered.remove(peer) != nil { round?.uses[peer] = use }
            return round?.unanswered.isEmpty == true ? finish(id) : []
        default: return []
        }
    }

    /// Ends a survey of peers' store usage, if still open, and answers the waiting clients.
    mutating func finish(_ id: UInt64) -> [Action] {
        guard let ended = round, ended.id == id else { return [] }
        round = nil
        return ended.requests.map { .reply($0, .stores(ended.uses)) }
    }
}

extension StoreRoom {
    /// The usage reported to peers and clients.
    package var use: StoreUse {
        var use = StoreUse(
            usedBytes: usedBytes, unfetchedBytes: unfetchedBytes, budgetBytes: budgetBytes ?? 0,
            freeBytes: disk?.freeBytes ?? 0)
        use.dataRoomBytes = dataRoomBytes
        return use
    }
}
