package import Administration
package import Messaging
package import Model
package import Scheduling
package import Table

/// One line of the membership view.
package struct NodeStatus: Hashable, Sendable {
    /// The member.
    package var id: NodeID
    /// The name that its operator gave it.
    package var name: String
    /// Where it listens for gossip.
    package var address: PeerAddress
    /// How it looks from here.
    package var state: MemberState
    /// Whether it takes work.
    package var isEligible: Bool
    /// Whether it votes in the lock.
    package var isVoter: Bool
    /// Whether it leads the lock, as far as this node knows.
    package var isLeader: Bool
    /// How many tasks it runs or has claimed.
    package var runningCount: Int
    /// What its operator gives to tasks.
    package var capacity: Resources
    /// What its tasks reserve.
    package var reserved: Resources
    /// The SWIM incarnation number.
    package var incarnation: UInt64
    /// The release of its software.
    package var version: String
    /// Its labels, `K=V`, sorted.
    package var labels: [String]
    /// Whether its tasks can have an outbound network, and enforced limits; `nil` if that is unknown.
    package var allowsOutbound, enforcesLimits: Bool?
    /// How it was shut out, if it was.
    package var eviction: EvictionStatus?
    /// Its drain, while an operator has taken it out of service.
    package var drain: NodeDrain?
    /// What it finds wrong with itself; `nil` when it is unreachable, or its version does not say.
    package var problems: [ClusterHealth.Finding.Code]?

    /// What its machine lacks, as far as it says.
    package var faults: [MachineFault] = []
    /// What its software can do.
    package var features = FeatureLevel.initial
    /// Whether its tasks may have its network, as ranks must.
    package var allowsHostNetwork = false

    /// Whether its vote would count, if it has one: its disk takes the lock's writes.
    package var canVote: Bool {
        !NodeTrouble.allCases.contains { $0.voidsVote && problems?.contains($0.code) == true }
    }

    /// The largest reserved share of any of its resources, 0 for an idle node.
    package var load: Double { reserved.dominantShare(of: capacity) }
}

/// One attempt at a task, as one node knows it.
package struct AttemptStatus: Hashable, Sendable {
    /// Counts the task's attempts from 1.
    package var number: Int
    /// Its fencing token.
    package var token: FencingToken
    /// The node that claimed it.
    package var node: NodeID
    /// That node's name, when it is known.
    package var nodeName: String?
    /// How far it has come; `lost` also for one whose node has not reported its end and that a later
    /// attempt or the task's end has overtaken.
    package var phase: AttemptRow.Phase
    /// The process's exit, once there is one.
    package var exit: ExitStatus?
    /// When it was claimed, by that node's clock, as all times here.
    package var claimed: WallTime?
    /// When its program started.
    package var started: WallTime?
    /// When it ended.
    package var ended: WallTime?
    /// Why it ended so, when there is more to say.
    package var reason: String
    /// The checkpoint that it began with; `nil` until its container exists, or without checkpoints.
    package var start: CheckpointStart?
    /// The task or array for which its program was stopped, if it was preempted.
    package var preemptedFor: TaskID?
    /// What it has left in the blob store, if the task has files.
    package var outputs = AttemptOutputs()
    /// Its GPUs.
    package var gpus: GPUUsage?
    /// What its node keeps of its files without storing them.
    package var folder: KeptFolderStatus?
}

/// A folder that the node of an attempt keeps.
package struct KeptFolderStatus: Hashable, Sendable {
    /// Its size, and whether it is still there.
    package let entry: KeptFolders.Entry
    /// What a client reports when it has fetched it.
    package let name: BlobDigest
    /// Whether it stands in for the task's outputs.
    package let isResult: Bool
}

/// All that one node knows about a task.
package struct TaskStatus: Hashable, Sendable {
    /// The task.
    package var id: TaskID
    /// Its state, derived from outcome, wish and attempts.
    package var state: TaskState
    /// What was asked for.
    package var spec: TaskSpec
    /// The node of its newest attempt.
    package var node: NodeID?
    /// That node's name, when it is known.
    package var nodeName: String?
    /// The process's exit, once there is one.
    package var exit: ExitStatus?
    /// Counts its attempts, 0 while it was never claimed.
    package var attempt: Int
    /// The newest attempt's fencing token.
    package var token: FencingToken?
    /// Whether a user wishes it to end.
    package var isCancelRequested: Bool
    /// Whether it has ended, but the end is not yet committed in the lock.
    package var isUnconfirmed: Bool
    /// When it was submitted.
    package var submitted: WallTime
    /// When its program started.
    package var started: WallTime?
    /// When it ended.
    package var ended: WallTime?
    /// Why it is in this state, when there is more to say.
    package var reason: String
    /// The same, where code acts on it.
    package var cause: OutcomeReason.Cause?
    /// What its newest attempt has used up, once that has ended.
    package var usage: ResourceUsage?
    /// The GPUs of that attempt.
    package var gpus: GPUUsage?
    /// Its attempts, oldest first; the newest `TaskRecord.attemptsMax`.
    package var attempts: [AttemptStatus] = []
    /// The reason of the task's standing wait, if it has one; `WaitReport.wait` has every wait in full.
    package var waitsFor: String?
    /// Since when it is paused, and when it is given up; for an array, one of its members.
    package var pause: PauseStatus?
    /// What the attempt that ended it has left in the blob store.
    package var outputs = AttemptOutputs()
    /// The number of an earlier attempt that completed, although the task did not.
    package var completeAttempt: Int?
    /// How long it is kept, and what has become of its results.
    package var keeping = Keeping()
    /// Its newest checkpoint, also after its end; a retry has that of its original at first.
    package var checkpoint: Checkpoint?
    /// Why the last try to take a checkpoint failed, unless a later one has succeeded.
    package var checkpointWarning: CheckpointFailure?
    /// The checkpoint before the newest, which is kept too.
    package var previousCheckpoint: Checkpoint?
    /// The folders that no attempt starts from by itself, newest first.
    package var setAside: [SetAsideCheckpoint] = []
    /// What a user should know about checkpoints that were stored.
    package var checkpointRemark: CheckpointRemark?
    /// How far its members have come, if it is an array.
    package var array: ArrayStatus?
    /// Its ranks, from 0, if it has `--nodes`.
    package var ranks: [RankStatus] = []
    /// What its dependencies have come to.
    package var dependencies: [DependencyStatus] = []
}
