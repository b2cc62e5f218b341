package import Gossip
package import Messaging
package import Model
package import Table

/// Relays stats, signal and exec requests to the node that runs the task, and the answers back.
///
/// The state of an exec or attach session is kept where its program runs. Nodes only forward
/// commands and answers, either of which may be resent.
package struct TaskQueries: Sendable {
    /// A query that has not been answered in time.
    package enum Timer {
        case probe(MeasureID)
        case exec(ExecQueryID)
        case history(MeasureID)
    }

    /// A client's stats or signal request; both kinds share one ID space.
    private struct Probe: Sendable {
        enum Kind { case stats, signal }

        let kind: Kind
        let request: RequestID
        let task: TaskID
        let holder: NodeID
    }

    /// A client's command in an exec or attach session.
    private struct Exec: Sendable {
        let request: RequestID
        let session: ExecSessionHandle
    }

    /// How many stats and signal requests may be in flight.
    static let probesMax = 4_096
    /// How many exec commands may be in flight.
    static let execsMax = 1_024
    /// How long an answer may take, beyond any wait that the query itself asks for.
    private static let answerWait: Duration = .seconds(3)

    private let node: NodeID
    private var probes = QueryTable<UsageSample, Probe>(countMax: probesMax)
    private var execs = QueryTable<ExecSessionReply, Exec>(countMax: execsMax)
    /// Polls peers for their tasks' total resource use.
    package var use: UsePoller
    /// The resource use of this node's tasks over time.
    package var history = UseHistory()
    private var historyRelay = HistoryRelay()

    init(node: NodeID) {
        self.node = node
        use = UsePoller(node: node)
    }

    /// How many queries are in flight.
    var count: Int { probes.count + execs.count + historyRelay.count }

    // MARK: Clients

    /// Measures a running task's resource use.
    package mutating func stats(
        of task: TaskID, for request: RequestID, _ table: TaskTable,
        _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        let (container, holder) = try locate(task, in: [.running], table)
        guard !probes.isFull else {
            throw Refusal(.overloaded, "too many stats requests are pending; try again later")
        }
        let probe = Probe(kind: .stats, request: request, task: task, holder: holder)
        let id = probes.add(.client(probe), &counter)
        let ask: Action =
            holder == node
            ? .measure(id, container) : .send(.usageQuery(id, container), to: holder)
        return [timeout(id, at: now), ask]
    }

    /// Reads the resource use of a node's tasks over time.
    package mutating func useHistory(
        of holder: NodeID, _ query: UseQuery, for request: RequestID, _ membership: Membership,
        _ counter: inout QueryCounter, _ wall: WallClock, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard holder == node else {
            return try historyRelay.ask(holder, query, for: request, membership, &counter, at: now)
        }
        return [.reply(request, .useHistory(history.answer(query, at: wall.time(at: now))))]
    }

    /// Sends a signal to a task.
    package mutating func signal(
        _ signal: Int32, to task: TaskID, for request: RequestID, _ table: TaskTable,
        _ membership: Membership, _ supervisor: ContainerSupervisor, _ counter: inout QueryCounter,
        at now: Instant
    ) throws(Refusal) -> [Action] {
        guard (1...64).contains(signal) else {
            throw Refusal(.invalid, "there is no signal \(signal); use a number from 1 to 64")
        }
        // Accept `.claimed` too: a user may see output before the table shows it running.
        let (container, holder) = try locate(task, in: [.claimed, .running], table)
        if holder == node {
            let reply = signalReply(task, isDelivered: supervisor.isLive(container))
            return [.supervisor(.signal(container, signal)), .reply(request, reply)]
        }
        // Unlike a cancel, a signal is not stored, so the task's node must be reachable.
        guard membership.isReachable(holder) else {
            throw Refusal(.conflict, unanswered(task, on: holder, membership))
        }
        guard !probes.isFull else {
            throw Refusal(.overloaded, "too many signals are pending; try again later")
        }
        let probe = Probe(kind: .signal, request: request, task: task, holder: holder)
        let id = probes.add(.client(probe), &counter)
        return [timeout(id, at: now), .send(.signal(id, container, signal), to: holder)]
    }

    /// Opens an exec or attach session with a running task.
    package mutating func openExec(
        _ target: ExecSessionTarget, in task: TaskID, for request: RequestID, _ table: TaskTable,
        _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        let (container, holder) = try locate(task, in: [.running], table)
        if case .program(let program) = target, !program.isReadable || program.command.isEmpty {
            throw Refusal(
                .invalid,
                "the command is empty, or exceeds \(ExecProgram.listCountMax) words or "
                    + "\(ExecProgram.sizeBytesMax >> 10) KiB together with its settings")
        }
        let session = ExecSessionHandle(
            number: counter.next(), container: container, holder: holder)
        return try exec(.open(target), in: session, for: request, &counter, at: now)
    }

    /// Passes on one command of an exec or attach session.
    package mutating func exec(
        _ command: ExecSessionCommand, in session: ExecSessionHandle, for request: RequestID,
        _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard !execs.isFull else {
            throw Refusal(.overloaded, "too many exec and attach requests; try again later")
        }
        let id = execs.add(.client(Exec(request: request, session: session)), &counter)
        let (container, number) = (session.container, session.number)
        let ask: Action =
            session.holder == node
            ? .execSession(id, container, ExecSessionKey(caller: node, number: number), command)
            : .send(.execQuery(id, container, number: number, command), to: session.holder)
        return [timeout(id, command, at: now), ask]
    }

    // MARK: Peers

    /// Handles a peer's query or answer; other messages are ignored.
    package mutating func received(
        _ message: PeerMessage, from peer: NodeID, _ supervisor: ContainerSupervisor,
        _ counter: inout QueryCounter, _ wall: WallClock, at now: Instant
    ) -> [Action] {
        switch message {
        case .usageQuery(let theirs, let container):
            guard !probes.isFull else { return [.drop("too many measurements")] }
            let id = probes.add(.peer(peer, theirs), &counter)
            return [timeout(id, at: now), .measure(id, container)]
        case .signal(let theirs, let container, let signal):
            let answer = PeerMessage.signalAnswer(theirs, supervisor.isLive(container))
            return [.supervisor(.signal(container, signal)), .send(answer, to: peer)]
        case .execQuery(let theirs, let container, let number, let command):
            guard !execs.isFull else { return [.drop("too many calls")] }
            let id = execs.add(.peer(peer, theirs), &counter)
            let key = ExecSessionKey(caller: peer, number: number)
            return [timeout(id, command, at: now), .execSession(id, container, key, command)]
        case .nodeUse(let bytes):
            return received(use: Array(bytes), from: peer, supervisor, wall, at: now)
        case .usageAnswer(let id, let sample):
            let probe = probes.removeClientQuery(id) { $0.kind == .stats && $0.holder == peer }
            return probe.map { [.reply($0.request, statsReply($0.task, sample))] } ?? []
        case .signalAnswer(let id, let isDelivered):
            let probe = probes.removeClientQuery(id) { $0.kind == .signal && $0.holder == peer }
            guard let probe else { return [] }
            return [.reply(probe.request, signalReply(probe.task, isDelivered: isDelivered))]
        case .execAnswer(let id, let answer):
            let exec = execs.removeClientQuery(id) { $0.session.holder == peer }
            return exec.map { [.reply($0.request, .execSession($0.session, answer))] } ?? []
        default:
            return []
        }
    }

    private mutating func received(
        use bytes: [UInt8], from peer: NodeID, _ supervisor: ContainerSupervisor, _ wall: WallClock,
        at now: Instant
    ) -> [Action] {
        switch try? UseMessage(decoding: bytes) {
        case nil: return [.drop("malformed payload")]
        case .query(let sent)?:
            let gpus = supervisor.devices.gpus
            return [.send(use: .answer(use.ownUse(supervisor, at: now), sent: sent), to: peer)]
                + (gpus.isEmpty
                    ? [] : [.send(use: .gpus(gpus, sent: sent), to: peer, via: .stream)])
        case .gpus(let readings, let sent)?:
            use.answered(gpus: readings, sent: sent, by: peer)
            return []
        case .answer(let reading, let sent)?:
            use.answered(reading, sent: sent, by: peer)
            return []
        case .historyQuery(let id, let query)?:
            let series = history.answer(query, at: wall.time(at: now))
            return [.send(use: .history(id, series), to: peer, via: .stream)]
        case .history(let id, let series)?: return historyRelay.answered(id, series, by: peer)
        }
    }

    // MARK: The local runner, and timeouts

    /// Handles a local container's usage sample, which is `nil` if the container no longer runs.
    package mutating func measured(_ id: MeasureID, _ sample: UsageSample?) -> [Action] {
        switch probes.remove(id) {
        case .client(let probe) where probe.kind == .stats:
            [.reply(probe.request, statsReply(probe.task, sample))]
        case .peer(let peer, let theirs): [.send(.usageAnswer(theirs, sample), to: peer)]
        case .client, nil: []
        }
    }

    /// Handles the result of an exec command that ran in a local container.
    package mutating func executed(_ id: ExecQueryID, _ answer: ExecSessionReply) -> [Action] {
        switch execs.remove(id) {
        case .client(let exec): [.reply(exec.request, .execSession(exec.session, answer))]
        case .peer(let peer, let theirs): [.send(.execAnswer(theirs, answer), to: peer)]
        case nil: []
        }
    }

    /// Gives up on a query, if it is still in flight.
    mutating func expired(_ timer: Timer, _ membership: Membership) -> [Action] {
        switch timer {
        case .probe(let id):
            guard case .client(let probe) = probes.remove(id) else { return [] }
            let text = unanswered(probe.task, on: probe.holder, membership)
            // Report an unanswered signal as `.conflict`, as for an unreachable node, so that the
            // client falls back to canceling.
            let refusal =
                probe.kind == .stats
                ? Refusal(.unavailable, "\(text); try again later")
                : Refusal(.conflict, "\(text); the signal may not have been delivered")
            return [.refuse(probe.request, refusal)]
        case .exec(let id):
            guard case .client(let exec) = execs.remove(id) else { return [] }
            let text = unanswered(exec.session.container.task, on: exec.session.holder, membership)
            return [.refuse(exec.request, Refusal(.unavailable, text))]
        case .history(let id): return historyRelay.expired(id, membership)
        }
    }

    // MARK: Helpers

    /// The current attempt of a task, which must be in one of these states.
    private func locate(
        _ task: TaskID, in states: [TaskState], _ table: TaskTable
    ) throws(Refusal) -> (ContainerID, holder: NodeID) {
        guard let record = table.record(task) else { throw .noSuchTask(task) }
        guard states.contains(record.state), let attempt = record.latestAttempt else {
            throw Refusal(.conflict, "task \(task) is not running (\(record.state.rawValue))")
        }
        return (ContainerID(task: task, token: attempt.token), attempt.node)
    }

    private func timeout(_ id: MeasureID, at now: Instant) -> Action {
        .timer(.queries(.probe(id)), due: now + TaskQueries.answerWait)
    }

    private func timeout(_ id: ExecQueryID, _ command: ExecSessionCommand, at now: Instant)
        -> Action
    {
        let wait: Duration =
            switch command {
            case .read(_, let waitAtMost): min(waitAtMost, ExecSessionCommand.readWaitMax)
            case .write: ExecSessionCommand.writeWaitMax
            case .open, .resize, .close: .zero
            }
        return .timer(.queries(.exec(id)), due: now + wait + TaskQueries.answerWait)
    }

    private func statsReply(_ task: TaskID, _ sample: UsageSample?) -> NodeReply {
        sample.map { .usage($0) } ?? .refused(.endedTask(task))
    }

    private func signalReply(_ task: TaskID, isDelivered: Bool) -> NodeReply {
        isDelivered ? .accepted : .refused(.endedTask(task))
    }

    private func unanswered(_ task: TaskID, on holder: NodeID, _ membership: Membership) -> String {
        "task \(task) is on node \(membership.displayName(of: holder)), which does not answer"
    }
}
