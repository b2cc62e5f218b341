package import Administration
package import Messaging
package import Model
package import Scheduling
package import Table

/// One row of the member list.
package struct NodeStatus: Hashable, Sendable {
    /// The member's ID.
    package var id: NodeID
    /// The node's name, set by its operator.
    package var name: String
    /// The node's gossip address.
    package var address: PeerAddress
    /// The node's state, as seen from here.
    package var state: MemberState
    /// Whether the node accepts tasks.
    package var isEligible: Bool
    /// Whether the node is a voter in the lock.
    package var isVoter: Bool
    /// Whether the node is the lock's leader, as far as the reporting node knows.
    package var isLeader: Bool
    /// How many tasks the node runs or has claimed.
    package var runningCount: Int
    /// The resources that the node offers to tasks.
    package var capacity: Resources
    /// The resources that the node's tasks reserve.
    package var reserved: Resources
    /// The SWIM incarnation number.
    package var incarnation: UInt64
    /// The node's software release.
    package var version: String
    /// The node's `K=V` labels, sorted.
    package var labels: [String]
    /// Whether the node offers outbound networks, and enforces limits; `nil` if unknown.
    package var allowsOutbound, enforcesLimits: Bool?
    /// The node's eviction, if any.
    package var eviction: EvictionStatus?
    /// The node's drain, while an operator has taken it out of service.
    package var drain: NodeDrain?
    /// The node's self-reported problems; `nil` if it is unreachable or does not report them.
    package var problems: [ClusterHealth.Finding.Code]?

    /// The machine faults that the node reports.
    package var faults: [MachineFault] = []
    /// Whether tasks may use the node's host network, which ranks need.
    package var allowsHostNetwork = false
    /// The node's architecture, if it reports one.
    package var architecture: String?

    /// Whether the node's vote would count: its disk accepts the lock's writes.
    package var canVote: Bool {
        !NodeTrouble.allCases.contains { $0.voidsVote && problems?.contains($0.code) == true }
    }

    /// The largest reserved fraction of any of the node's resources; 0 if it is idle.
    package var load: Double { reserved.dominantShare(of: capacity) }
}

/// One attempt at a task, as one node knows it.
package struct AttemptStatus: Hashable, Sendable {
    /// The attempt's number, from 1.
    package var number: Int
    /// The attempt's fencing token.
    package var token: FencingToken
    /// The node that claimed the attempt.
    package var node: NodeID
    /// The claiming node's name, if known.
    package var nodeName: String?
    /// The attempt's phase.
    ///
    /// An attempt that has reported no outcome shows as `lost` once a later attempt begins or the
    /// task ends.
    package var phase: AttemptRow.Phase
    /// The process's exit, once there is one.
    package var exit: ExitStatus?
    /// When the attempt was claimed; all its times are by the claiming node's clock.
    package var claimed: WallTime?
    /// When the attempt's program started.
    package var started: WallTime?
    /// When the attempt ended.
    package var ended: WallTime?
    /// Details on why the attempt ended, if any.
    package var reason: String
    /// The checkpoint that the attempt resumed from, if any; set once its container exists.
    package var start: CheckpointStart?
    /// The task or array that preempted the attempt, if any.
    package var preemptedFor: TaskID?
    /// The attempt's outputs in the blob store, if the task has files.
    package var outputs = AttemptOutputs()
    /// The attempt's GPU usage.
    package var gpus: GPUUsage?
    /// The attempt's files that its node keeps outside the blob store.
    package var folder: KeptFolderStatus?
}

/// The status of an attempt's kept folder.
package struct KeptFolderStatus: Hashable, Sendable {
    /// The folder's size, and whether it still exists.
    package let entry: KeptFolders.Entry
    /// The kept folder's ID, by which a client reports that it has fetched the folder.
    package let name: BlobDigest
    /// Whether the kept folder is the task's result, in place of stored outputs.
    package let isResult: Bool
}

/// All that one node knows about a task.
package struct TaskStatus: Hashable, Sendable {
    /// The task.
    package var id: TaskID
    /// The task's state, derived from its outcome, cancel request and attempts.
    package var state: TaskState
    /// The spec in force.
    package var spec: TaskSpec
    /// The node of the task's newest attempt.
    package var node: NodeID?
    /// The name of `node`, if known.
    package var nodeName: String?
    /// The process's exit, once there is one.
    package var exit: ExitStatus?
    /// The number of attempts; 0 if never claimed.
    package var attempt: Int
    /// The newest attempt's fencing token.
    package var token: FencingToken?
    /// Whether a user asked to cancel the task.
    package var isCancelRequested: Bool
    /// Whether the task has ended, but its outcome is not yet committed in the lock.
    package var isUnconfirmed: Bool
    /// When the task was submitted.
    package var submitted: WallTime
    /// When the task's program started.
    package var started: WallTime?
    /// When the task ended.
    package var ended: WallTime?
    /// Details on why the task is in its state, if any.
    package var reason: String
    /// The typed form of `reason`, for code to act on.
    package var cause: OutcomeReason.Cause?
    /// The resources that the newest attempt used, once it has ended.
    package var usage: ResourceUsage?
    /// The GPUs of the newest attempt.
    package var gpus: GPUUsage?
    /// The last `TaskRecord.attemptsMax` attempts, oldest first.
    package var attempts: [AttemptStatus] = []
    /// Why the task waits, if that is cheap to determine; `WaitReport.wait` covers all reasons.
    package var waitsFor: String?
    /// If the task or one of its array members is paused: since when, and until when.
    package var pause: PauseStatus?
    /// The final attempt's outputs in the blob store.
    package var outputs = AttemptOutputs()
    /// The number of an earlier attempt that completed, although the task did not.
    package var completeAttempt: Int?
    /// How long the task is kept, and the state of its results.
    package var keeping = Keeping()
    /// The newest checkpoint, kept after the task ends; a retry inherits it.
    package var checkpoint: Checkpoint?
    /// Why the last try to take a checkpoint failed, unless a later one has succeeded.
    package var checkpointWarning: CheckpointFailure?
    /// The checkpoint before the newest, which is kept too.
    package var previousCheckpoint: Checkpoint?
    /// Checkpoints that no attempt resumes from automatically, newest first.
    package var setAside: [SetAsideCheckpoint] = []
    /// A remark for the user about the stored checkpoints.
    package var checkpointRemark: CheckpointRemark?
    /// The progress of the array members, if the task is an array.
    package var array: ArrayStatus?
    /// The status of each rank, from rank 0, if the task has `--nodes`.
    package var ranks: [RankStatus] = []
    /// The state of each of the task's dependencies.
    package var dependencies: [DependencyStatus] = []
    /// Who has changed or canceled the task, oldest first.
    package var changes: [TaskChange] = []
}
