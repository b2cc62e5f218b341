import Content
package import Gossip
package import Messaging
package import Model
package import Table

/// Reads task logs from any node for clients, and replicates the tails of this node's logs.
///
/// A log is read on the node that ran the attempt. If that node does not answer or no longer has
/// it, the stored log is fetched and read here. Failing that, peers are asked for a copy of its
/// tail. `LogCopier` paces the replication.
package struct LogService: Sendable {
    /// The deadlines of reads and copies.
    package enum Timer {
        /// The nodes that were asked have not answered in time.
        case readUnanswered(LogReadID)
        /// The copier's next step for this log is due.
        case copyDue(ContainerID)
    }

    /// The state of a client's read.
    private enum Query: Sendable {
        /// The node that ran the attempt was asked for the original log.
        case original(LogRead)
        /// The stored log is being fetched, or read.
        case stored(LogRead)
        /// Peers were asked for their copies of the log; `best` is the longest so far.
        case copies(LogRead, waitingFor: Set<NodeID>, best: LogChunk?)
    }

    /// How many reads may be in flight.
    static let readsMax = 4_096
    /// How long a peer's answer may take, in addition to the time that the read waits for output.
    private static let answerWait: Duration = .seconds(3)
    /// How long a client waits for a stored log to arrive; the fetch goes on after that.
    private static let fetchWait: Duration = .seconds(20)
    /// How many nodes are asked for a log's copy; this exceeds the number of copies, since the
    /// membership may have changed.
    private static let copiesAskedMax = 4
    /// How long one read for the copier waits for output.
    private static let copyWait: Duration = .seconds(30)
    /// The delay between resuming one log's replication and the next, since resuming scans all
    /// nodes.
    private static let resumeInterval: Duration = .milliseconds(10)

    private let node: NodeID
    /// How many other nodes keep the tail of each log.
    private let copyCount: Int
    private var queries = QueryTable<LogChunk, Query>(countMax: readsMax)
    /// The reads that wait for each stored log to arrive.
    private var awaitingTree: [BlobDigest: [LogReadID]] = [:]
    private var copier: LogCopier
    /// The reads of local logs that feed the copier.
    private var copierReads: [LogReadID: ContainerID] = [:]
    private var unstored = UnstoredLogs()

    init(node: NodeID, copyCount: Int, _ table: TaskTable, at now: Instant) {
        self.node = node
        self.copyCount = copyCount
        copier = LogCopier(at: now)
        for record in table.records { unstored.update(record) }
    }

    /// How many reads for clients and peers are in flight.
    var readCount: Int { queries.count }

    // MARK: Events

    /// Reads one attempt's log for a client; by default the newest attempt's.
    package mutating func read(
        _ subject: LogSubject, attempt: FencingToken?, from start: LogStart, waitAtMost: Duration,
        for request: RequestID, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        let (record, hasEnded) = try subject.record(in: table)
        guard var read = LogRead(of: record, attempt: attempt, from: start, for: request) else {
            let empty = LogChunk(entries: [], next: start.fallback, isEnd: hasEnded)
            return [.reply(request, .log(empty, attempt: nil))]
        }
        let (container, holder) = (read.container, read.holder)
        if record.isLogEmpty(of: container.token) {
            return [.reply(request, read.reply(original: nil, table))]
        }
        guard !queries.isFull else {
            throw Refusal(.overloaded, "too many logs are being read; try again later")
        }
        // Once a chunk's row is collected, only its stored log remains.
        if table.record(record.id) == nil, read.storedLog(table) != nil {
            read.isOriginalGone = true
        }
        guard !read.isOriginalGone, holder == node || membership.isReachable(holder) else {
            return readStored(read, table, membership, &counter, at: now)
        }
        let wait = min(max(waitAtMost, .zero), PeerMessage.waitMax)
        let id = queries.add(.client(.original(read)), &counter)
        if holder == node { return [.readLog(id, container, start, waitAtMost: wait)] }
        let query = PeerMessage.LogQuery(
            read: id, container: container, start: start, waitAtMost: wait)
        return [
            .timer(.logs(.readUnanswered(id)), due: now + wait + LogService.answerWait),
            .send(.logQuery(query), to: holder),
        ]
    }

    /// Handles a peer's message about logs; other messages are ignored.
    package mutating func received(
        _ message: PeerMessage, from peer: NodeID, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        switch message {
        case .logQuery(let query):
            guard !queries.isFull else { return [.drop("too many log readings")] }
            let id = queries.add(.peer(peer, query.read), &counter)
            return [.readLog(id, query.container, query.start, waitAtMost: query.waitAtMost)]
        case .copyQuery(let theirs, let container, let start):
            guard !queries.isFull else { return [.drop("too many log readings")] }
            let id = queries.add(.peer(peer, theirs), &counter)
            return [.logCopy(container, .read(id, start))]
        case .logAnswer(let id, let chunk):
            return answered(id, chunk, by: peer, table, membership, &counter, at: now)
        case .logCopy(let container, let chunk):
            // Accept a log copy only from the node that ran the attempt. If the attempt's row has
            // not arrived yet, the sender will retry.
            guard table.attempt(container)?.node == peer else {
                return [.drop("copy of an unknown log")]
            }
            return [
                .logCopy(container, .keep(chunk)),
                .send(.logKept(container, chunk.next), to: peer),
            ]
        case .logKept(let container, let cursor):
            let step = copier.kept(container, by: peer, upTo: cursor, at: now)
            return actions(for: step, of: container, &counter)
        default:
            return []
        }
    }

    /// Handles a finished read of a local log or log copy; `chunk` is `nil` if it does not exist.
    package mutating func readLocally(
        _ id: LogReadID, _ chunk: LogChunk?, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        if let container = copierReads.removeValue(forKey: id) {
            let targets = copyTargets(of: container.task, membership)
            let step = copier.read(container, chunk, targets: targets, at: now)
            return actions(for: step, of: container, sending: chunk, &counter)
        }
        if case .copies = queries.clientQuery(id) {
            return answered(id, chunk, by: node, table, membership, &counter, at: now)
        }
        switch queries.remove(id) {
        case .client(.original(let read)):
            return originalRead(read, chunk, table, membership, &counter, at: now)
        case .client(.stored(let read)):
            guard let chunk else { return readCopies(read, table, membership, &counter, at: now) }
            return [.reply(read.request, .log(chunk, attempt: read.container.token))]
        case .peer(let peer, let theirs): return [.send(.logAnswer(theirs, chunk), to: peer)]
        case .client(.copies), nil: return []
        }
    }

    /// Handles an expired timer; ignores one that is obsolete.
    mutating func expired(
        _ timer: Timer, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        switch timer {
        case .copyDue(let container):
            let targets = copyTargets(of: container.task, membership)
            let step = copier.due(container, targets: targets, at: now)
            return actions(for: step, of: container, &counter)
        case .readUnanswered(let id):
            switch queries.removeClientQuery(id, where: { _ in true }) {
            case .original(let read): return readStored(read, table, membership, &counter, at: now)
            case .stored(let read): return abandonWait(id, read, table)
            case .copies(let read, _, let best):
                return [.reply(read.request, read.reply(copy: best, table, membership))]
            case nil: return []
            }
        }
    }

    /// Serves the reads that waited for a stored log.
    mutating func treeArrived(_ tree: BlobDigest) -> [Action] {
        (awaitingTree.removeValue(forKey: tree) ?? []).compactMap { id in
            guard case .stored(let read) = queries.clientQuery(id) else { return nil }
            return .store(.readLog(id, read.container, tree: tree, read.start))
        }
    }

    /// Falls back on the copies of a log's tail, since the stored log can't be fetched.
    mutating func treeUnavailable(
        _ tree: BlobDigest, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        (awaitingTree.removeValue(forKey: tree) ?? []).flatMap {
            readLocally($0, nil, table, membership, &counter, at: now)
        }
    }

    /// Starts to replicate the log of a local program that runs or has ended.
    package mutating func replicate(_ container: ContainerID, at now: Instant) -> [Action] {
        guard copyCount > 0, copier.add(container, at: now) else { return [] }
        return [.timer(.logs(.copyDue(container)), due: now)]
    }

    /// Resumes abandoned log replications, and starts those that `logsMax` had prevented.
    package mutating func peersChanged(running: [ContainerID], at now: Instant) -> [Action] {
        let resumed: [Action] = copier.resume(at: now).enumerated().map { place, container in
            .timer(.logs(.copyDue(container)), due: now + LogService.resumeInterval * place)
        }
        return resumed + running.flatMap { replicate($0, at: now) }
    }

    /// Handles a change to a task's record.
    package mutating func taskChanged(_ record: TaskRecord) { unstored.update(record) }

    /// Deletes the logs of a collected task, and any copies that this node keeps of them.
    package mutating func collected(
        _ task: TaskID, attempts: [FencingToken], _ table: TaskTable
    ) -> [Action] {
        unstored.collected(task, attempts: attempts, table).flatMap { container -> [Action] in
            copier.remove(container)
            return [.container(container, .removeLog), .logCopy(container, .remove)]
        }
    }

    // MARK: Reading

    private mutating func originalRead(
        _ read: LogRead, _ chunk: LogChunk?, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        guard chunk == nil, read.storedLog(table) != nil else {
            return [.reply(read.request, read.reply(original: chunk, table))]
        }
        var read = read
        read.isOriginalGone = true
        return readStored(read, table, membership, &counter, at: now)
    }

    private mutating func readStored(
        _ read: LogRead, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        guard let tree = read.storedLog(table) else {
            return readCopies(read, table, membership, &counter, at: now)
        }
        let id = queries.add(.client(.stored(read)), &counter)
        awaitingTree[tree, default: []].append(id)
        return [
            .timer(.logs(.readUnanswered(id)), due: now + LogService.fetchWait),
            .trees(.need(tree)),
        ]
    }

    private mutating func abandonWait(
        _ id: LogReadID, _ read: LogRead, _ table: TaskTable
    ) -> [Action] {
        if let tree = read.storedLog(table) { awaitingTree[tree]?.removeAll { $0 == id } }
        let text =
            "the log of \(read.subject) is still being fetched from another node; try again"
        return [.refuse(read.request, Refusal(.unavailable, text))]
    }

    private mutating func readCopies(
        _ read: LogRead, _ table: TaskTable, _ membership: Membership,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        let asked = ranked(for: read.container.task, except: read.holder, membership)
            .prefix(LogService.copiesAskedMax)
        let id = queries.add(.client(.copies(read, waitingFor: Set(asked), best: nil)), &counter)
        let timer = Action.timer(.logs(.readUnanswered(id)), due: now + LogService.answerWait)
        guard !asked.isEmpty else {
            return [timer] + expired(.readUnanswered(id), table, membership, &counter, at: now)
        }
        let asks: [Action] = asked.map { member in
            member == node
                ? .logCopy(read.container, .read(id, read.start))
                : .send(.copyQuery(id, read.container, read.start), to: member)
        }
        return [timer] + asks
    }

    private mutating func answered(
        _ id: LogReadID, _ chunk: LogChunk?, by member: NodeID, _ table: TaskTable,
        _ membership: Membership, _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        switch queries.clientQuery(id) {
        case .original(let read) where read.holder == member:
            queries.remove(id)
            return originalRead(read, chunk, table, membership, &counter, at: now)
        case .copies(let read, var waitingFor, var best):
            guard waitingFor.remove(member) != nil else { return [] }
            if let chunk, best.map({ $0.next < chunk.next || chunk.isEnd }) ?? true { best = chunk }
            guard waitingFor.isEmpty || best?.isEnd == true else {
                queries.update(id, to: .copies(read, waitingFor: waitingFor, best: best))
                return []
            }
            queries.remove(id)
            return [.reply(read.request, read.reply(copy: best, table, membership))]
        case .original, .stored, nil:
            return []
        }
    }

    // MARK: Replicating

    private mutating func actions(
        for step: LogCopier.Step, of container: ContainerID, sending chunk: LogChunk? = nil,
        _ counter: inout QueryCounter
    ) -> [Action] {
        switch step {
        case .idle: return []
        case .wait(let until): return [.timer(.logs(.copyDue(container)), due: until)]
        case .read(let start):
            let id = LogReadID(counter.next())
            copierReads[id] = container
            return [.readLog(id, container, start, waitAtMost: LogService.copyWait)]
        case .send(let targets):
            guard let chunk else { return [] }
            var actions: [Action] = []
            if let due = copier.answersDue(container) {
                actions.append(.timer(.logs(.copyDue(container)), due: due))
            }
            let payload = PeerMessage.logCopy(container, chunk).encoded
            return actions + targets.map { .gossip(.send(payload: payload, to: $0, via: .stream)) }
        }
    }

    private func copyTargets(of task: TaskID, _ membership: Membership) -> [NodeID] {
        Array(ranked(for: task, except: node, membership).prefix(copyCount))
    }

    /// The reachable nodes except `holder`, in the order in which they get copies of the task's
    /// log.
    ///
    /// The order comes from a hash, so all nodes agree on it.
    private func ranked(for task: TaskID, except holder: NodeID, _ membership: Membership)
        -> [NodeID]
    {
        membership.members
            .filter { $0.id != holder && $0.state.isInReach }
            .map { (CandidateRing.place(of: $0.id, for: task), $0.id) }
            .sorted { $0 < $1 }
            .map(\.1)
    }
}
