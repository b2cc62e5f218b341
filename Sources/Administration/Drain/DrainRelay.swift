package import Gossip
package import Messaging
package import Model

/// Relays clients' drain commands to the target member, and returns its replies.
package struct DrainRelay: Sendable {
    private struct Query: Sendable {
        let request: RequestID
        let target: NodeID
        let command: DrainCommand
        let end: Instant
    }

    /// How many commands may wait for other nodes.
    private static let queriesMax = 1_024
    /// How long a command waits for its answer.
    private static let answerWait: Duration = .seconds(10)
    private static let resendInterval: Duration = .milliseconds(500)

    private var queries: [UInt64: Query] = [:]

    /// Checks a client's command, and passes it to this node's `Drain` or to another member.
    package mutating func start(
        _ command: DrainCommand, at target: NodeID, for request: RequestID,
        _ membership: Membership, _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        try command.validate()
        guard let member = membership.member(target) else { throw .noSuchMember(target) }
        if member.state == .dead, let drain = member.metadata.drain, drain.isComplete,
            command.changesNothing(in: drain)
        {
            return [.reply(request, .drain(DrainReport(drain: drain)))]
        }
        if let refusal = DrainRelay.refusal(of: command, at: member) { throw refusal }
        guard target != membership.id else { return [.drain(command, for: .client(request))] }
        guard queries.count < DrainRelay.queriesMax else {
            throw Refusal(.overloaded, "too many drain requests are pending; try again later")
        }
        let number = counter.next()
        queries[number] = Query(
            request: request, target: target, command: command, end: now + DrainRelay.answerWait)
        return send(number, membership, at: now)
    }

    /// Handles a peer's `DrainMessage`.
    package mutating func received(_ bytes: ArraySlice<UInt8>, from peer: NodeID) -> [Action] {
        switch try? DrainMessage(decoding: bytes) {
        case nil: [.drop("malformed payload")]
        case .command(let number, let command): [.drain(command, for: .peer(peer, number))]
        case .report(let number, let report): finish(number, from: peer, .drain(report))
        case .refusal(let number, let refusal): finish(number, from: peer, .refused(refusal))
        }
    }

    /// Sends a drain command that is still unanswered, or gives up on it.
    mutating func send(_ number: UInt64, _ membership: Membership, at now: Instant) -> [Action] {
        guard let query = queries[number] else { return [] }
        guard now < query.end else {
            let text =
                "node \(membership.displayName(of: query.target)) does not answer, and may or may "
                + "not have received the request; check 'client nodes', and repeat the command"
            return finish(number, from: query.target, .refused(Refusal(.unavailable, text)))
        }
        return [
            .timer(.admin(.drainUnanswered(number)), due: now + DrainRelay.resendInterval),
            .send(drain: .command(number, query.command), to: query.target),
        ]
    }

    private mutating func finish(_ number: UInt64, from peer: NodeID, _ reply: NodeReply)
        -> [Action]
    {
        guard let query = queries[number], query.target == peer else { return [] }
        queries[number] = nil
        return [.reply(query.request, reply)]
    }

    private static func refusal(of command: DrainCommand, at member: MemberInfo) -> Refusal? {
        let node = "node \(member.name)"
        switch member.state {
        case .left, .evicted:
            let state = MemberState(member.state).predicate
            return Refusal(.conflict, "\(node) \(state), and runs no tasks; see 'client nodes'")
        case .dead where command == .resume || member.metadata.drain?.isComplete == true:
            return Refusal(
                .conflict,
                "\(node) is down, and keeps its drain state on its own disk; start its daemon, and "
                    + "repeat the command")
        case .dead where member.metadata.drain != nil:
            return Refusal(
                .conflict,
                "\(node) went down before it was drained; start its daemon, and the drain goes on")
        case .dead:
            return Refusal(
                .conflict,
                "\(node) is down, and keeps its drain state on its own disk; start its daemon (with "
                    + "--no-tasks if it must take no task), and repeat the command")
        case .alive, .suspect: return nil
        }
    }
}

extension DrainCommand {
    /// Whether this command would leave the completed `drain` unchanged.
    fileprivate func changesNothing(in drain: NodeDrain) -> Bool {
        guard case .start(_, _, let reason) = self else { return self == .status }
        return reason == nil || reason == drain.reason
    }

    fileprivate func validate() throws(Refusal) {
        guard case .start(let deadline, let isForced, let reason) = self else { return }
        if let deadline, deadline < .zero || deadline > DrainCommand.deadlineMax {
            throw Refusal(.invalid, "the deadline must be between 0 and 365 days")
        }
        if isForced, deadline == nil {
            throw Refusal(.invalid, "a forced drain needs a deadline; 0 stops the tasks at once")
        }
        if let size = reason?.utf8.count, size > NodeDrain.reasonSizeBytesMax {
            let limit = NodeDrain.reasonSizeBytesMax
            throw Refusal(.invalid, "the reason has \(size) bytes; shorten it to \(limit)")
        }
    }
}
