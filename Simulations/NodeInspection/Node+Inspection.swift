package import Gossip
package import Model
package import ProtocolInspection
package import Raft

@testable package import Cluster
@testable import Content
@testable package import Lock
@testable import Scheduling
@testable package import Table

/// What the simulator's checks read from a node.
extension Node {
    /// The trees that the task table refers to, sorted by digest.
    package var namedTrees: [BlobDigest] { content.trees.index.uses.keys.sorted() }

    /// The fetched results that nothing needs, and no upload has sent again; none while the node has no lease.
    package var idleFetchedTrees: [BlobDigest] {
        let trees = content.trees
        guard trees.stored.inTouchSince != nil else { return [] }
        return trees.stored.digests.filter {
            guard let use = trees.index[$0] else { return false }
            return use.isFetched && !use.isUnfetched && !use.isPinned && !trees.copies.isCopying($0)
                && !trees.stored.isResent($0)
        }.sorted()
    }

    /// The last entry of the lock's log that this node has applied, 0 when it has none.
    package var lockAppliedIndex: UInt64 { lock.appliedIndex }

    /// The lock's encoded table and its applied log index; nodes at the same index have the same
    /// bytes.
    package var lockState: (appliedIndex: UInt64, bytes: [UInt8]) {
        (lock.appliedIndex, lock.tableBytes)
    }

    /// The committed entries of the lock's log after `index`, in order: equal on all voters.
    package func lockEntries(after index: UInt64) -> [RaftEngine.CommittedEntry] {
        lock.committedEntries(after: index)
    }

    /// The voter sets that each need a majority, as far as this node knows.
    package var lockVoterSets: [[NodeID]] { lock.voterSets }

    /// The encoded task table, for comparing nodes.
    package func tableBytes() -> [UInt8] { table.canonicalBytes() }

    /// The encoded fields of a task's record that this version does not know.
    package func newerFields(of task: TaskID) -> [UInt8] {
        var writer = ByteWriter()
        table.record(task)?.unknown.encode(into: &writer)
        return writer.bytes
    }

    /// The array and chunk number of `task`; `nil` unless the table holds that task as a chunk.
    package func chunkID(of task: TaskID) -> ChunkID? {
        table.record(task)?.spec.chunkID
    }

    /// The task or array for which this node keeps room.
    package var keptRoom: TaskID? {
        dispatcher.scheduler.keptRoom.map { dispatcher.arrays.owner(of: $0.task) }
    }

    /// Whether this node is leaving a task to the nodes that have its data.
    package func waitsForData(of task: TaskID) -> Bool { dispatcher.dataWaits.holdsBack(task) }

    /// Whether this node sees `peer` as alive, and as able to run a task in its table.
    package func expects(_ peer: NodeID, toRun task: TaskID) -> Bool {
        guard let member = membership.member(peer), let record = table.record(task) else {
            return false
        }
        return member.state == .alive && Eligibility.mayRun(record.spec, on: member.metadata)
    }

    /// Whether this node sees `peer` as a member that could run a task, even if it is drained or down.
    package func counts(on peer: NodeID, toRun task: TaskID) -> Bool {
        guard let member = membership.member(peer), let record = table.record(task) else {
            return false
        }
        return ![.left, .evicted].contains(member.state)
            && Eligibility.couldRun(record.spec, on: member.metadata)
            && membership.members.count { $0.name == member.name && $0.state != .evicted } == 1
    }

    /// The claims that the stealer has chosen and the lock has yet to answer; none if a claim may
    /// preempt.
    ///
    /// `since` is when the steal delay began; `nil` if another queue may have cut it short.
    package var askedClaims: [(task: TaskID, since: Instant?, lag: Double, spec: TaskSpec?)] {
        guard !executor.supervisor.hasPreemptible else { return [] }
        let stealer = dispatcher.scheduler.stealer
        return stealer.askedTasks.compactMap { task in
            guard let candidate = stealer.queue[task], !candidate.isPlanned,
                stealer.key(of: task) != .closing
            else { return nil }
            let since = stealer.queue.keys.count == 1 ? candidate.notBefore : nil
            return (task, since, stealer.lag(for: task), table.record(task)?.spec)
        }
    }

    /// The attempts at an open task that this node has given up for a missing volume.
    package func attemptsWithoutVolume(at task: TaskID) -> [FencingToken] {
        guard let record = table.record(task), record.outcome == nil else { return [] }
        return record.attempts.compactMap {
            if $0.node == id, case .volumeMissing = $0.reason.cause { $0.token } else { nil }
        }
    }

    /// Whether a tree is on this node's disk.
    func hasTree(_ tree: BlobDigest) -> Bool { content.trees.stored[tree] != nil }

    /// How many members look alive from here, this node included.
    package var aliveCount: Int { membership.aliveCount }

    /// Whether the node belongs to a cluster.
    package var isMember: Bool { membership.isMember }
}

extension TaskTable {
    /// The encoded records and collected submission dots, for comparing replicas.
    package func canonicalBytes() -> [UInt8] {
        var writer = ByteWriter()
        for record in records { writer.blob(TaskDelta(record).contentBytes) }
        writer.dots(collected)
        return writer.bytes
    }
}

extension LockMember {
    /// Extracts the facts about a member that are needed to choose voters.
    package init(_ member: MemberInfo) {
        self.init(
            member.id, member.state, since: member.stateSince, labels: member.metadata.labels)
    }
}
