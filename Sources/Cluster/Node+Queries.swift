package import Gossip
import Execution
import Lock
package import Model

/// What the driver, the API and the simulator can read from a node.
extension Node {
    // MARK: Members

    /// The node's identity.
    package var id: NodeID { membership.id }

    /// The cluster that the node belongs to; `nil` before it has joined one.
    package var clusterID: ClusterID? { membership.clusterID }

    /// Every member's name, in order of node IDs; several may have the same name.
    package var memberNames: [(id: NodeID, name: String)] {
        membership.members.map { ($0.id, $0.name) }
    }

    /// The member list, in order of node IDs.
    package func nodes(at now: Instant) -> [NodeStatus] {
        StatusReport.members(
            membership, lock, dispatcher.scheduler.holders, isActive: lifecycle.takesWork,
            ownTroubles: troubles(at: now))
    }

    /// What the driver's `NetworkWatch` needs to know.
    package func networkReading(at now: Instant) -> NetworkReading {
        NetworkReading(node: id, members: nodes(at: now), datagrams: membership.datagramTrouble)
    }

    /// Where a member's last ping by datagram came from.
    package func pingSource(of member: NodeID) -> PeerAddress? { membership.pingSource(of: member) }

    /// The membership status of a stream's peer, by the ID of its authenticated key.
    package func standing(ofKey key: NodeID) -> StreamStanding { membership.standing(ofKey: key) }

    /// The join tokens that this node has issued and that have not expired.
    package func tokens(at now: Instant) -> [TokenStatus] { membership.tokenStatuses(at: now) }

    /// Whether this node and all members that run host-network tasks are rootless.
    package var isHostNetworkRootless: Bool {
        !configuration.hasUsersToGive
            && !membership.members.contains {
                ![.left, .evicted].contains($0.state)
                    && NodeAbilities.mayMapNetworkUsers($0.metadata)
            }
    }

    /// The name of a node that could run the task but cannot freeze containers, so it would kill
    /// the task instead of pausing it.
    package func nodeWithoutFreezer(for spec: TaskSpec) -> String? {
        membership.members.first {
            $0.state.isInReach && !NodeAbilities.mayPause($0.metadata)
                && Eligibility.mayRun(spec, on: $0.metadata)
        }?.name
    }

    /// The architectures of the nodes that run tasks.
    package var architectures: [Architecture] { Architecture.offered(by: membership.members) }

    /// Whether all of this node's programs have ended, and their results are stored and copied.
    package var hasSavedAll: Bool { executor.supervisor.isAllSaved }

    /// Whether the lock has confirmed that this node holds no task.
    package var holdsNothing: Bool { executor.supervisor.isEmpty && !lock.hasClaims }

    /// By how much steal delays are multiplied, because the lock is slow; usually 1.
    package var stealFactor: Int { lock.stealFactor }

    // MARK: Tasks

    /// How many statuses are made in one turn of the node, which does nothing else meanwhile.
    package static let listedMax = TaskListing.workMax / TaskListing.statusWork

    /// Whether the node has yet to get its peers' tasks, since it has only just joined or started.
    package func isTableIncomplete(at now: Instant) -> Bool {
        clusterID == nil || replica.isIncomplete(at: now)
    }

    /// A task's status; `nil` if this node does not know it.
    package func task(_ id: TaskID) -> TaskStatus? {
        guard let record = table.record(id), record.kind.hasState else { return nil }
        // A chunk's result page may arrive before the close of its row.
        let chunk = record.outcome == nil ? record.spec.chunkID.flatMap(table.chunk) : nil
        return waits(at: nil).status(of: chunk ?? record)
    }

    /// A task's spec; far cheaper than `task`.
    package func spec(of id: TaskID) -> TaskSpec? { table.record(id)?.spec }

    /// The spec of a container's task, unless its attempt has ended or was replaced.
    package func spec(ofLive container: ContainerID) -> TaskSpec? {
        guard let record = table.record(container.task), let attempt = record.latestAttempt,
            attempt.token == container.token, !attempt.phase.isTerminal
        else { return nil }
        return record.spec
    }

    /// The next part of a task list, and where the list continues.
    package func part(of listing: TaskListing, at cursor: TaskListing.Cursor, now: Instant) -> (
        rows: [TaskListing.Row], next: TaskListing.Cursor?
    ) {
        listing.part(at: cursor, waits(at: listing.explains ? now : nil))
    }

    /// How many tasks are known, by their state.
    package var taskCounts: [TaskState: Int] { dispatcher.arrays.stateCounts(table) }

    /// The first few task IDs that begin or end with `fragment`, ascending.
    package func find(_ fragment: String) -> [TaskID] { table.ids(matching: fragment) }

    /// Whether the lock has committed the task's end, as far as this node knows.
    ///
    /// For an array or a task with ranks, this node must also have all results. `endedChunks` is
    /// then final.
    package func hasEnded(_ id: TaskID) -> Bool {
        dispatcher.arrays.report(id)?.hasEnded
            ?? (table.record(id).map { $0.outcome != nil && table.hasRankResults(of: $0) } == true)
    }

    /// The token of a task's newest attempt; `nil` unless `token` is an earlier attempt whose node
    /// is unreachable.
    package func attempt(afterLost token: FencingToken, of id: TaskID) -> FencingToken? {
        guard let newest = table.record(id)?.latestAttempt?.token, newest > token,
            let lost = table.attempt(ContainerID(task: id, token: token)), lost.node != self.id,
            !membership.isReachable(lost.node)
        else { return nil }
        return newest
    }

    /// Each node's reason for not having claimed a task; empty when there is no such task.
    package func why(_ id: TaskID, at now: Instant) -> [NodeVerdict] {
        waits(at: now).verdicts(on: id)
    }

    /// Why the last attempt of a queued task, or of an array's chunk, could not start.
    ///
    /// It may quote the task's paths, so it stays out of `WaitReason`, which every user can see.
    package func startFailure(of id: TaskID) -> String? {
        let record =
            dispatcher.arrays.report(id)?.requeuedChunk.flatMap(table.chunkRow) ?? table.record(id)
        guard let record, record.state == .queued, let attempt = record.latestAttempt,
            attempt.started == nil, !attempt.reason.isEmpty
        else { return nil }
        return attempt.reason.message
    }

    /// Finds the attempt to forward a connection to; an `unavailable` refusal may be retried.
    package func forwardTarget(of task: TaskID) -> Result<ForwardTarget, Refusal> {
        ForwardTarget.of(task, table, membership)
    }

    /// The ranks of the attempt whose rank 0 has this token; empty without `--nodes`.
    package func ranks(of task: TaskID, attempt: FencingToken) -> [RankStatus] {
        guard let record = table.record(task) else { return [] }
        return RankReport(dispatcher, table, membership).statuses(of: record, attempt: attempt)
    }

    // MARK: Schedules

    /// All schedules except removed ones, sorted by ID.
    package func scheduleList(at now: Instant) -> [ScheduleStatus] {
        table.scheduleRecords.compactMap { schedule($0.id, at: now) }.filter { !$0.isRemoved }
    }

    /// The status of a schedule, even a removed one; `nil` if this node does not know the schedule.
    package func schedule(_ id: TaskID, at now: Instant) -> ScheduleStatus? {
        table.record(id).flatMap {
            dispatcher.schedules.status(of: $0, table, scheduleContext(at: now))
        }
    }

    /// A schedule's runs that are still kept, manual ones too, in order of their IDs.
    package func runs(of schedule: TaskID) -> [(id: TaskID, skip: RunSkip?)] {
        table.runs(of: schedule).filter(\.isListed).map { ($0.id, $0.skip) }
    }

    // MARK: Arrays

    /// A chunk's status, from its row or else the array's results; `nil` if there is no such chunk.
    package func chunk(_ id: ChunkID) -> TaskStatus? { table.chunk(id).map(waits(at: nil).status) }

    /// The first unfinished array member whose last checkpoint was not stored, and why.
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

    /// The numbers of the ended chunks whose final result and outputs this node knows.
    package func endedChunks(of array: TaskID) -> [ClosedRange<Int>] {
        dispatcher.arrays.report(array)?.endedChunks ?? []
    }

    /// The member counts of all unfinished arrays, by state.
    package var arrayMemberCounts: [TaskState: Int] { dispatcher.arrays.openMemberCounts }

    /// The members of an array that are in one of `states`.
    package func members(of array: TaskID, in states: Set<TaskState>) -> MemberIndices {
        dispatcher.arrays.report(array)?.members(in: states) ?? MemberIndices()
    }

    /// The results of an array's closed chunks, as far as this node has them.
    package func chunkResults(of array: TaskID) -> ChunkResults { ChunkResults(of: array, table) }

    // MARK: Images

    /// The cluster's images by name, as far as this node knows.
    package var imageNames: [(name: ImageName, entry: ImageEntry)] {
        content.images.catalog.listed.map { ($0.name, $0.entry) }
    }

    /// The image that a name, in any spelling, maps to in this node's catalog.
    package func image(named name: ImageName) -> ImageEntry? {
        content.images.catalog.resolve(name)?.entry
    }

    /// Why an author may not change an image name; `nil` when it may.
    package func refusal(ofChanging name: ImageName, by author: CatalogAuthor) -> Refusal? {
        content.images.catalog.refusal(ofChanging: name, by: author)
    }

    /// A scan for the stored images that must not be evicted; run it off the node's thread.
    package func needed(of stored: [ImageDigest]) -> @Sendable () -> Set<ImageDigest> {
        ImageRetention.needed(of: stored, content.images, executor.supervisor, table)
    }

    // MARK: Data sets

    /// The cluster's data sets, as far as this node knows.
    package var dataSets: DataCatalog { content.data.catalog }

    /// Whether a tree is a retained version of a data set, and so readable by all users.
    package func isDataSet(_ tree: BlobDigest) -> Bool {
        content.trees.index[tree]?.isDataSet == true
    }

    // MARK: File trees

    /// Whether a task of this submitter references the tree as its inputs, entries, outputs or log.
    package func isTree(_ tree: BlobDigest, namedBy submitter: String) -> Bool {
        content.trees.index.isNamed(tree, by: submitter)
    }

    /// A tree's sketch, if a task in the table has one.
    package func sketch(of tree: BlobDigest) -> TreeSketch? { content.trees.index[tree]?.sketch }

    /// Counts and sizes of this node's file trees, for metrics.
    package var blobCounts: BlobCounts { content.trees.counts }

    // MARK: The lock

    /// Whether the node holds a lease, as far as it knows.
    package var hasLease: Bool { lock.session != nil }

    /// The lock's generation and commit index, as known to this node.
    package var lockCommitted: FencingToken {
        FencingToken(generation: lock.generation, index: lock.commitIndex)
    }
}
