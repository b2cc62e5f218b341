package import Gossip
package import Messaging
package import Model
package import Table

/// Snapshots a task's current files on its node, for a client of any node.
///
/// A snapshot may take minutes. So the client's node repeats its query, and gives up only when the
/// task's node stops answering.
package struct Snapshots: Sendable {
    /// A client's pending request for a snapshot of a task's files.
    private struct Query: Sendable {
        let request: RequestID
        let container: ContainerID
        let holder: NodeID
        let path: String?
        /// Whether the query reads a kept folder in place, without storing it.
        let isLending: Bool
        let end: Instant
        var lastHeard: Instant
    }

    /// A peer's request for a snapshot of a task's files.
    private struct Remote: Hashable, Sendable {
        let peer: NodeID
        let id: SnapshotID
    }

    /// How many snapshots may be pending.
    static let countMax = 256
    private static let repeatInterval: Duration = .seconds(1)
    /// How long a snapshot request waits without an answer from the task's node before it fails.
    private static let silenceMax: Duration = .seconds(10)

    private let node: NodeID
    /// How long one snapshot may take.
    private let timeMax: Duration
    private var queries = QueryTable<FileTree, Query>(countMax: countMax)
    /// The peers' queries that the store is working on.
    private var serving: Set<Remote> = []
    /// The snapshots that the store is taking, for this node's clients or for peers.
    private var taking: [SnapshotID: SnapshotSource] = [:]

    init(node: NodeID, timing: BlobTiming) {
        self.node = node
        timeMax = timing.storeWait
    }

    var count: Int { queries.count }

    /// Starts a snapshot for a client.
    package mutating func take(
        of task: TaskID, path: String?, for request: RequestID, _ table: TaskTable,
        _ membership: Membership, _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        guard let record = table.record(task) else { throw .noSuchTask(task) }
        let (files, attempt) = try Snapshots.source(of: record)
        let container = ContainerID(task: task, token: attempt.token)
        let query = Query(
            request: request, container: container, holder: attempt.node, path: path,
            isLending: false, end: now + timeMax, lastHeard: now)
        return try start(query, files, membership, &counter, at: now)
    }

    /// Asks the node with a kept folder to serve its files in place to a client.
    package mutating func lend(
        _ container: ContainerID, at holder: NodeID, path: String?, for request: RequestID,
        _ table: TaskTable, _ membership: Membership, _ counter: inout QueryCounter, at now: Instant
    ) throws(Refusal) -> [Action] {
        let query = Query(
            request: request, container: container, holder: holder, path: path, isLending: true,
            end: now + timeMax, lastHeard: now)
        return try start(query, Self.files(toLend: container, table), membership, &counter, at: now)
    }

    /// Handles a peer's snapshot query or answer; other messages are ignored.
    package mutating func received(
        _ message: BlobMessage, from peer: NodeID, _ table: TaskTable,
        _ counter: inout QueryCounter, at now: Instant
    ) -> [Action] {
        switch message {
        case .snapshotQuery(let theirs, let container, let path),
            .lendQuery(let theirs, let container, let path):
            func answer(_ refusal: Refusal?) -> [Action] {
                [.send(blobs: .snapshotAnswer(theirs, refusal.map { .failure($0) }), to: peer)]
            }
            guard !serving.contains(Remote(peer: peer, id: theirs)) else { return answer(nil) }
            let files =
                message.isLending
                ? Self.files(toLend: container, table) : table.record(container.task)?.spec.files
            guard let files else { return answer(.noSuchTask(container.task)) }
            guard !queries.isFull else { return answer(Snapshots.overloaded) }
            serving.insert(Remote(peer: peer, id: theirs))
            let id = queries.add(.peer(peer, theirs), &counter)
            return begin(id, container, files, path: path, isLending: message.isLending, at: now)
        case .snapshotAnswer(let id, let result):
            guard var query = queries.clientQuery(id), query.holder == peer else { return [] }
            if let result { return finish(id, result) }
            query.lastHeard = now
            queries.update(id, to: query)
            return []
        default: return []
        }
    }

    /// Passes a snapshot's result on to the client or peer that asked.
    package mutating func finish(_ id: SnapshotID, _ result: Result<FileTree, Refusal>) -> [Action]
    {
        guard let source = taking.removeValue(forKey: id) else { return answer(id, result) }
        return [.trees(.snapshotTaken(try? result.get().digest, of: source))] + answer(id, result)
    }

    private mutating func answer(_ id: SnapshotID, _ result: Result<FileTree, Refusal>) -> [Action]
    {
        switch (queries.remove(id), result) {
        case (.client(let query)?, .success(let tree)):
            return [
                .trees(.hint(tree.digest, holder: query.holder)),
                .reply(query.request, .snapshot(tree)),
            ]
        case (.client(let query)?, .failure(let refusal)): return [.refuse(query.request, refusal)]
        case (.peer(let peer, let theirs)?, _):
            serving.remove(Remote(peer: peer, id: theirs))
            return [.send(blobs: .snapshotAnswer(theirs, result), to: peer)]
        case (nil, _): return []
        }
    }

    /// Resends a query when its timer fires, or fails it.
    mutating func expired(_ id: SnapshotID, _ membership: Membership, at now: Instant) -> [Action] {
        guard let query = queries.clientQuery(id), now < query.end else {
            let text =
                "the task's files were not stored within \(Int(timeMax.seconds)) s; ask for a "
                + "smaller path, or check the disk of the task's node"
            return finish(id, .failure(Refusal(.unavailable, text)))
        }
        guard let holder = membership.member(query.holder), holder.state.isInReach,
            now - query.lastHeard < Snapshots.silenceMax
        else {
            let isGone = [.left, .evicted].contains(membership.member(query.holder)?.state)
            let text =
                "the files of task \(query.container.task) are on node "
                + "\(membership.displayName(of: query.holder)), which "
                + (isGone && query.isLending
                    ? "is no longer a member; look in the folder 'unstored' of its data directory"
                    : "does not answer; try again later")
            return finish(id, .failure(Refusal(.unavailable, text)))
        }
        let message: BlobMessage =
            query.isLending
            ? .lendQuery(id, query.container, path: query.path)
            : .snapshotQuery(id, query.container, path: query.path)
        return [
            .timer(.snapshot(id), due: now + Snapshots.repeatInterval),
            .send(blobs: message, to: query.holder),
        ]
    }

    private mutating func start(
        _ query: Query, _ files: TaskFiles, _ membership: Membership, _ counter: inout QueryCounter,
        at now: Instant
    ) throws(Refusal) -> [Action] {
        guard query.path?.utf8.count ?? 0 <= TaskFiles.pathSizeBytesMax else {
            throw Refusal(.invalid, "the path is longer than \(TaskFiles.pathSizeBytesMax) bytes")
        }
        guard !queries.isFull else { throw Snapshots.overloaded }
        let id = queries.add(.client(query), &counter)
        guard query.holder == node else { return expired(id, membership, at: now) }
        return begin(
            id, query.container, files, path: query.path, isLending: query.isLending, at: now)
    }

    private mutating func begin(
        _ id: SnapshotID, _ container: ContainerID, _ files: TaskFiles, path: String?,
        isLending: Bool, at now: Instant
    ) -> [Action] {
        if !isLending { taking[id] = SnapshotSource(container: container, path: path) }
        let command: BlobCommand =
            isLending
            ? .lend(id, container, files, path: path) : .snapshot(id, container, files, path: path)
        return [.timer(.snapshot(id), due: now + timeMax), .store(command)]
    }

    /// The task's file patterns; empty if its record is gone, as for a folded chunk.
    private static func files(toLend container: ContainerID, _ table: TaskTable) -> TaskFiles {
        table.record(container.task)?.spec.files ?? TaskFiles(inputs: nil)
    }

    /// The attempt whose `/work` exists: a running one, or one whose outputs could not be stored.
    private static func source(of record: TaskRecord) throws(Refusal) -> (TaskFiles, AttemptRow) {
        let (task, state) = (record.id, record.state)
        guard let files = record.spec.files else {
            throw Refusal(
                .conflict,
                "task \(task) has no files; submit it with --here, --upload or --download")
        }
        guard state == .running || state.isTerminal else {
            throw Refusal(
                .conflict,
                "task \(task) has not started (\(state.rawValue)); try again when it runs")
        }
        guard let attempt = record.latestAttempt,
            state == .running || attempt.outputs.failure != nil
        else { throw .endedTask(task) }
        return (files, attempt)
    }

    private static let overloaded = Refusal(
        .overloaded, "too many requests for the files of running tasks are pending; try again later"
    )
}
