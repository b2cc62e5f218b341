package import Gossip
import Lock
package import Model
package import Raft

/// What the driver, the API and the simulator can read from a node.
extension Node {
    // MARK: Members

    /// The node's identity.
    package var id: NodeID { membership.id }

    /// The cluster that the node belongs to; `nil` before it has joined one.
    package var clusterID: ClusterID? { membership.clusterID }

    /// Whether the node belongs to a cluster.
    package var isMember: Bool { membership.isMember }

    /// Why the node can't serve clients; `nil` when it can.
    package var hindrance: Refusal? { membership.evictionRefusal ?? (isMember ? nil : .notMember) }

    /// How many members look alive from here, this node included.
    package var aliveCount: Int { membership.aliveCount }

    /// Every member's name, in order of node IDs; several may have the same name.
    package var memberNames: [(id: NodeID, name: String)] {
        membership.members.map { ($0.id, $0.name) }
    }

    /// The membership view, in order of node IDs.
    package func nodes(at now: Instant) -> [NodeStatus] {
        StatusReport.members(
            membership, lock, scheduler.holders, isActive: lifecycle.takesWork,
            ownTroubles: troubles(at: now))
    }

    /// Who is at the other end of a stream, by the ID of the key that it has proven.
    package func standing(ofKey key: NodeID) -> StreamStanding { membership.standing(ofKey: key) }

    /// The join tokens that this node has issued and that have not expired.
    package func tokens(at now: Instant) -> [TokenStatus] { membership.tokenStatuses(at: now) }

    // MARK: Tasks

    /// How many tasks one page of the list scans; the node does nothing else meanwhile.
    package static let listedMax = 128

    /// What is known about a task; `nil` when there is no such task here.
    package func task(_ id: TaskID) -> TaskStatus? {
        guard let record = table.record(id), record.isTask else { return nil }
        return waits(at: nil).status(of: record)
    }

    /// What was asked for; far cheaper than `task`.
    package func spec(of id: TaskID) -> TaskSpec? { table.record(id)?.spec }

    /// The tasks in some states among the next `listedMax` of all, in order of submission.
    ///
    /// - Returns: These, and where to look next; `nil` when there are no more tasks.
    package func tasks(
        from first: TaskID?, in states: Set<TaskState>
    ) -> (found: [TaskStatus], next: TaskID?) {
        let (records, next) = table.records(from: first, atMost: Node.listedMax)
        let found = records.filter { states.contains(arrays.state(of: $0)) }
        return (found.map(waits(at: nil).status), next)
    }

    /// How many tasks are known, by their state.
    package var taskCounts: [TaskState: Int] { arrays.stateCounts(table) }

    /// The tasks whose ID begins or ends with `fragment`, at most a handful, in rising order.
    package func find(_ fragment: String) -> [TaskID] { table.ids(matching: fragment) }

    /// Whether the lock has committed the task's end, as far as this node knows.
    ///
    /// An array has ended once this node also has all its results: `endedChunks` is final then. So has
    /// a task with ranks.
    package func hasEnded(_ id: TaskID) -> Bool {
        arrays.report(id)?.hasEnded
            ?? (table.record(id).map { $0.outcome != nil && table.hasRankResults(of: $0) } == true)
    }

    /// A task's newest attempt, when the node with the output of this earlier one is unreachable.
    package func attempt(afterLost token: FencingToken, of id: TaskID) -> FencingToken? {
        guard let newest = table.record(id)?.latestAttempt?.token, newest > token,
            let lost = table.attempt(ContainerID(task: id, token: token)),
            lost.node != self.id, !membership.isReachable(lost.node)
        else { return nil }
        return newest
    }

    /// For each member, why it has not taken a task; empty when there is no such task.
    package func why(_ id: TaskID, at now: Instant) -> [NodeVerdict] {
        waits(at: now).verdicts(on: id)
    }

    // MARK: Arrays

    /// A chunk, by its row or by what the array keeps of it; `nil` when there is no such chunk.
    package func chunk(_ id: ChunkID) -> TaskStatus? {
        table.chunk(id).map(waits(at: nil).status)
    }

    /// The first of an array's open members whose last checkpoint was not stored, and why.
    package func checkpointWarning(ofArray id: TaskID) -> (
        index: UInt32, failure: CheckpointFailure
    )? {
        for row in table.chunkRows(of: id) where row.outcome == nil {
            if let failure = row.knownCheckpoints.warning, let index = row.spec.chunk?.indices.first
            {
                return (index, failure)
            }
        }
        return nil
    }

    /// The chunk that a row belongs to; `nil` for any other ID.
    package func chunkID(of task: TaskID) -> ChunkID? {
        table.record(task)?.spec.chunk.map { ChunkID(array: $0.array, number: $0.number) }
    }

    /// The chunks that have run, and for which `chunk` gives the committed result with its outputs.
    package func endedChunks(of array: TaskID) -> [ClosedRange<Int>] {
        arrays.report(array)?.endedChunks ?? []
    }

    /// How many members the arrays that have not ended have in each state.
    package var arrayMemberCounts: [TaskState: Int] { arrays.openMemberCounts }

    /// The members of an array that are in some states.
    package func members(of array: TaskID, in states: Set<TaskState>) -> MemberIndices {
        arrays.report(array)?.members(in: states) ?? MemberIndices()
    }

    /// The results of an array's closed chunks, as far as this node has them.
    package func chunkResults(of array: TaskID) -> ChunkResults { ChunkResults(of: array, table) }

    // MARK: Images

    /// The cluster's images by name, as far as this node knows.
    package var imageNames: [(name: ImageName, entry: ImageEntry)] {
        images.catalog.listed.map { ($0.name, $0.entry) }
    }

    /// What a name stands for in any of its spellings, as far as this node knows.
    package func image(named name: ImageName) -> ImageEntry? { images.catalog.resolve(name)?.entry }

    /// Why an author may not change an image name; `nil` when it may.
    package func refusal(ofChanging name: ImageName, by author: ImageAuthor) -> Refusal? {
        images.catalog.refusal(ofChanging: name, by: author)
    }

    /// Those of the store's images that it must not evict to make room.
    package func needed(of stored: [ImageDigest]) -> Set<ImageDigest> {
        ImageRetention.needed(of: stored, images, supervisor, table)
    }

    // MARK: File trees

    /// Why the cluster takes no tasks with files; `nil` when it does.
    package var filesRefusal: Refusal? { features.refusal(of: .files) }

    /// Why the cluster takes no tasks with installed folders; `nil` when it does.
    package var softwareRefusal: Refusal? { features.refusal(of: .release3) }

    /// Whether a task of this submitter names a tree as its inputs, entries, outputs or log.
    package func isTree(_ tree: BlobDigest, namedBy submitter: String) -> Bool {
        trees.index.isNamed(tree, by: submitter)
    }

    /// Whether a tree is on this node's disk.
    package func hasTree(_ tree: BlobDigest) -> Bool { trees.stored[tree] != nil }

    /// A tree's sketch, if a task in the table has one.
    package func sketch(of tree: BlobDigest) -> TreeSketch? { trees.index[tree]?.sketch }

    /// How much of a tree other nodes have received, while a `copyTree` is pending.
    package func copiedBytes(of tree: BlobDigest) -> UInt64 { trees.copies.copiedBytes(of: tree) }

    /// The trees that the task table names, in rising order.
    package var namedTrees: [BlobDigest] { trees.index.uses.keys.sorted() }

    /// Figures for metrics.
    package var blobCounts: BlobCounts {
        BlobCounts(
            storedTrees: trees.stored.count, namedTrees: trees.index.uses.count,
            fetches: trees.fetches.count, copyWaits: trees.copies.count,
            uncheckedTrees: trees.repair.backlogCount, usedBytes: trees.stored.usedBytes,
            budgetBytes: trees.stored.budgetBytes ?? 0)
    }

    // MARK: The lock

    /// Whether the node holds a lease, as far as it knows.
    package var hasLease: Bool { lock.session != nil }

    /// The last entry of the lock's log that this node has applied, 0 when it has none.
    package var lockAppliedIndex: UInt64 { lock.appliedIndex }

    /// The lock's replicated table and how far it is applied: equal bytes for equal indices.
    package var lockState: (appliedIndex: UInt64, bytes: [UInt8]) {
        (lock.appliedIndex, lock.tableBytes)
    }

    /// How far the lock's log is committed as far as this node knows, and in which generation.
    package var lockCommitted: FencingToken {
        FencingToken(generation: lock.generation, index: lock.commitIndex)
    }

    /// The committed entries of the lock's log after `index`, in order: equal on all voters.
    package func lockEntries(after index: UInt64) -> [RaftEngine.CommittedEntry] {
        lock.committedEntries(after: index)
    }

    /// Every set of voters of which this node knows that a majority is needed.
    package var lockVoterSets: [[NodeID]] { lock.voterSets }

    // MARK: For the simulator's checks

    /// The table as bytes: equal on nodes that know the same.
    package func tableBytes() -> [UInt8] { table.canonicalBytes() }

    /// The encoded fields of a task's record that this version does not know.
    package func newerFields(of task: TaskID) -> [UInt8] {
        var writer = ByteWriter()
        table.record(task)?.unknown.encode(into: &writer)
        return writer.bytes
    }
}
