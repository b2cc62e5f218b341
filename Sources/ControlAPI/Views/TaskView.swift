/// A task as the API shows it.
package struct TaskView: Codable, Hashable, Sendable {
    /// The task's ID.
    package var id: String
    /// `queued`, `claimed`, `running`, `complete`, `failed`, `canceled` or `lost`.
    package var state: RunState
    /// The program and its arguments.
    package var command: [String]
    /// The task's name.
    package var name: String?
    /// `KEY=VALUE` labels.
    package var labels: [String]?
    /// The name of the newest attempt's node.
    package var node: String?
    /// The architecture that the task's nodes must have; absent if any serves.
    package var arch: String?
    /// The process's exit code, once there is one.
    package var exitCode: Int32?
    /// Whether the kernel OOM-killed one of the task's processes.
    package var outOfMemory: Bool
    /// The attempt count.
    package var attempt: Int
    /// The newest attempt's fencing token.
    package var token: String?
    /// The submission time.
    package var submitted: String
    /// When the program started.
    package var started: String?
    /// When the task ended.
    package var ended: String?
    /// Details on the task's state, if any.
    package var reason: String
    /// `reason` and `waitsFor` in machine-readable form, if any.
    package var causes: [TaskCause]?
    /// Resource usage, once the task ends.
    package var usage: UsageView?
    /// The GPUs of the task's newest attempt.
    package var gpus: GPUUsageView?
    /// Whether the task has ended, but the lock has not confirmed it yet.
    package var unconfirmed: Bool
    /// Whether a user asked to cancel.
    package var cancelRequested: Bool

    /// The task's attempts, oldest first.
    package var attempts: [AttemptView]
    /// What an unfinished task waits for, such as a quorum; absent for normal queueing.
    package var waitsFor: String?
    /// Why the task waits, with remedy and time left; in lists only with `reasons=true`.
    package var waiting: WaitView?
    /// Present while the task is paused; `state` stays `running`.
    package var pause: PauseView?
    /// The longest time that the cluster waits for a paused attempt; present only with
    /// `--on-partition pause`.
    package var patienceSeconds: Double?
    /// The restart policy: `never`, `on-node-loss`, `on-failure[:N]` or `always`.
    package var restart: String
    /// The limit on attempts, if any.
    package var maxAttempts: UInt32?
    /// Seconds to keep the finished task; absent for the node's default.
    package var retainSeconds: Double?
    /// The spec, including defaults; only in single-task replies.
    package var spec: SpecView?
    /// The stored outputs, once the task ends.
    package var outputs: OutputsView?
    /// When the ended task's retention expires; absent while unconfirmed.
    package var keptUntil: String?
    /// Whether the results were fetched; absent without results.
    package var results: ResultsView?
    /// The progress, if the task is an array.
    package var array: ArrayProgressView?
    /// The newest attempt's ranks, in order, for a multi-node task.
    package var ranks: [RankView]?
    /// The dependencies' status; only in single-task replies.
    package var dependencies: [DependencyStatusView]?
    /// The task's place in its array, if it is an array member.
    package var member: MemberView?
    /// The submitter; `nil` for tasks from an earlier version.
    package var submitter: String?
    /// The ID of the task that submitted this one, if any.
    package var headTask: String?
    /// For a retry, the tasks whose unfinished work it takes over whole, oldest first.
    package var replaces: [String]?
    /// The priority.
    package var priority: Int32?
    /// The time limit in force, of the task or of each array member.
    package var timeoutSeconds: Double?
    /// An array's `--max-parallel` in force.
    package var maxParallel: Int?
    /// Present while the task is held, or goes ahead of its submitter's others.
    package var held, first: Bool?
    /// Who has changed or canceled the task, oldest first: the latest change of each setting.
    package var changes: [ChangeView]?
    /// The schedule's ID, if the task is a scheduled run.
    package var schedule: String?
    /// The task's newest checkpoint; absent from task lists.
    package var checkpoint: CheckpointView?
    /// Why the task's latest checkpoint was not stored; absent from task lists.
    package var checkpointWarning: CheckpointWarningView?
    /// The checkpoint before the newest; absent from lists.
    package var previousCheckpoint: CheckpointView?
    /// Checkpoints that restarts do not use automatically, newest first; absent from lists.
    ///
    /// Every task with checkpoints has this list.
    package var setAside: [CheckpointView]?
    /// A problem with the stored checkpoints; absent from lists.
    package var checkpointRemark: CheckpointWarningView?

    /// Whether the task has ended.
    package var isTerminal: Bool { RunState.finished.contains(state) }

    enum CodingKeys: String, CodingKey {
        case id, state, command, node, attempt, token, submitted, started, ended, reason
        case unconfirmed, usage, name, labels, spec, outputs, array, dependencies, member
        case submitter, priority, schedule, waiting
        case checkpoint, ranks, pause, results, causes, gpus
        case held, first, changes, replaces, arch
        case timeoutSeconds = "timeout_seconds"
        case maxParallel = "max_parallel"
        case keptUntil = "kept_until"
        case patienceSeconds = "patience_seconds"
        case headTask = "head_task"
        case checkpointWarning = "checkpoint_warning"
        case previousCheckpoint = "previous_checkpoint"
        case setAside = "set_aside"
        case checkpointRemark = "checkpoint_remark"
        case exitCode = "exit_code"
        case outOfMemory = "out_of_memory"
        case cancelRequested = "cancel_requested"
        case attempts, restart
        case waitsFor = "waits_for"
        case maxAttempts = "max_attempts"
        case retainSeconds = "retain_seconds"
    }

    /// Makes a view of a task that was just submitted.
    package init(id: String, state: RunState, command: [String], submitted: String) {
        self.id = id
        self.state = state
        self.command = command
        self.submitted = submitted
        outOfMemory = false
        attempt = 0
        reason = ""
        unconfirmed = false
        cancelRequested = false
        attempts = []
        labels = []
        restart = "on-node-loss"
    }

    /// Writes every field, absent ones as null, so that the set of keys is stable.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(id, forKey: .id)
        try fields.encode(state, forKey: .state)
        try fields.encode(command, forKey: .command)
        try fields.encode(name, forKey: .name)
        try fields.encode(labels, forKey: .labels)
        try fields.encode(node, forKey: .node)
        try fields.encode(exitCode, forKey: .exitCode)
        try fields.encode(outOfMemory, forKey: .outOfMemory)
        try fields.encode(attempt, forKey: .attempt)
        try fields.encode(token, forKey: .token)
        try fields.encode(submitted, forKey: .submitted)
        try fields.encode(started, forKey: .started)
        try fields.encode(ended, forKey: .ended)
        try fields.encode(reason, forKey: .reason)
        try fields.encode(usage, forKey: .usage)
        try fields.encode(unconfirmed, forKey: .unconfirmed)
        try fields.encode(cancelRequested, forKey: .cancelRequested)
        try fields.encode(attempts, forKey: .attempts)
        try fields.encode(waitsFor, forKey: .waitsFor)
        try fields.encode(restart, forKey: .restart)
        try fields.encode(maxAttempts, forKey: .maxAttempts)
        try fields.encode(retainSeconds, forKey: .retainSeconds)
        try fields.encode(spec, forKey: .spec)
        try fields.encode(submitter, forKey: .submitter)
        try fields.encode(priority, forKey: .priority)
        try fields.encodeIfPresent(causes, forKey: .causes)
        try fields.encodeIfPresent(headTask, forKey: .headTask)
        try fields.encodeIfPresent(replaces, forKey: .replaces)
        try fields.encodeIfPresent(arch, forKey: .arch)
        try fields.encodeIfPresent(schedule, forKey: .schedule)
        try fields.encodeIfPresent(checkpoint, forKey: .checkpoint)
        try fields.encodeIfPresent(checkpointWarning, forKey: .checkpointWarning)
        try fields.encodeIfPresent(previousCheckpoint, forKey: .previousCheckpoint)
        try fields.encodeIfPresent(setAside, forKey: .setAside)
        try fields.encodeIfPresent(checkpointRemark, forKey: .checkpointRemark)
        try fields.encodeIfPresent(outputs, forKey: .outputs)
        try fields.encodeIfPresent(keptUntil, forKey: .keptUntil)
        try fields.encodeIfPresent(results, forKey: .results)
        try fields.encodeIfPresent(array, forKey: .array)
        try fields.encodeIfPresent(ranks, forKey: .ranks)
        try fields.encodeIfPresent(dependencies, forKey: .dependencies)
        try fields.encodeIfPresent(member, forKey: .member)
        try fields.encodeIfPresent(waiting, forKey: .waiting)
        try fields.encodeIfPresent(pause, forKey: .pause)
        try fields.encodeIfPresent(gpus, forKey: .gpus)
        try fields.encodeIfPresent(patienceSeconds, forKey: .patienceSeconds)
        try fields.encodeIfPresent(timeoutSeconds, forKey: .timeoutSeconds)
        try fields.encodeIfPresent(maxParallel, forKey: .maxParallel)
        try fields.encodeIfPresent(held, forKey: .held)
        try fields.encodeIfPresent(first, forKey: .first)
        try fields.encodeIfPresent(changes, forKey: .changes)
    }
}

/// One attempt at a task, as the API shows it.
package struct AttemptView: Codable, Hashable, Sendable {
    /// The attempt number, from 1; an attempt that never ran repeats the previous number.
    package var attempt: Int
    /// The attempt's fencing token.
    package var token: String
    /// The name of the claiming node.
    package var node: String
    /// `claimed`, `starting`, `running`, `lost`, `canceled`, `failed` or `complete`.
    package var state: RunState
    /// The process's exit code, once there is one.
    package var exitCode: Int32?
    /// The claim time.
    package var claimed: String?
    /// When the program started.
    package var started: String?
    /// When the attempt ended.
    package var ended: String?
    /// Details on why the attempt ended, if any.
    package var reason: String
    /// The checkpoint that the attempt started from, once the program has started.
    package var began: AttemptStartView?
    /// The task or array that preempted this attempt; `state` is then `lost`.
    package var preemptedFor: String?
    /// Whether the claim was released before the program started; `state` is then `lost`.
    package var abandoned: Bool?
    /// Whether a Slurm job ended the attempt by `scontrol requeue`; `state` is then `lost`.
    package var requeued: Bool?
    /// The attempt's output files, one entry per rank; only in single-task replies.
    ///
    /// Absent until the attempt has run and ended, and always absent for a task without files.
    package var outputs: [OutputsView]?

    /// The displayed state, which shows `requeued` and `preempted` instead of `lost`.
    package var shownState: String {
        abandoned == true || requeued == true
            ? "requeued" : preemptedFor == nil ? state.name : "preempted"
    }

    enum CodingKeys: String, CodingKey {
        case attempt, token, node, state, claimed, started, ended, reason, began, abandoned, outputs
        case requeued
        case preemptedFor = "preempted_for"
        case exitCode = "exit_code"
    }

    package init(
        attempt: Int, token: String, node: String, state: RunState, exitCode: Int32?,
        claimed: String?, started: String?, ended: String?, reason: String
    ) {
        self.attempt = attempt
        self.token = token
        self.node = node
        self.state = state
        self.exitCode = exitCode
        self.claimed = claimed
        self.started = started
        self.ended = ended
        self.reason = reason
    }

    /// Encodes the attempt; absent common fields become `null`, and other absent ones are omitted.
    package func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(attempt, forKey: .attempt)
        try fields.encode(token, forKey: .token)
        try fields.encode(node, forKey: .node)
        try fields.encode(state, forKey: .state)
        try fields.encode(exitCode, forKey: .exitCode)
        try fields.encode(claimed, forKey: .claimed)
        try fields.encode(started, forKey: .started)
        try fields.encode(ended, forKey: .ended)
        try fields.encode(reason, forKey: .reason)
        try fields.encodeIfPresent(abandoned, forKey: .abandoned)
        try fields.encodeIfPresent(requeued, forKey: .requeued)
        try fields.encodeIfPresent(began, forKey: .began)
        try fields.encodeIfPresent(preemptedFor, forKey: .preemptedFor)
        try fields.encodeIfPresent(outputs, forKey: .outputs)
    }
}

/// A node as the API shows it.
///
/// `client cluster up` reads this from nodes of every release, so a new field must be optional.
package struct NodeView: Codable, Hashable, Sendable {
    /// The node's ID.
    package var id: String
    /// The node's name.
    package var name: String
    /// The gossip address.
    package var address: String
    /// `alive`, `suspect`, `dead`, `left` or `evicted`.
    package var state: NodeState
    /// Whether the node accepts tasks.
    package var eligible: Bool
    /// Whether the node is a voter.
    package var voter: Bool
    /// Whether the node leads the lock.
    package var leader: Bool
    /// The node's running and claimed tasks.
    package var running: Int
    /// Cores offered to tasks.
    package var cpus: Double
    /// Bytes of memory offered to tasks.
    package var memory: UInt64
    /// GPUs and other countable resources, by name.
    package var resources: [String: ResourceView]?
    /// The fraction of the node's capacity that tasks reserve, for its most reserved resource.
    package var load: Double
    /// What the node's tasks reserve.
    package var reserved: AmountView?
    /// The measured usage of the node's tasks; only in an overview, and if known.
    package var used: AmountView?
    /// The SWIM incarnation number.
    package var incarnation: UInt64
    /// The software version.
    package var version: String
    /// The CPU architecture, as `uname -m` prints it.
    package var arch: String?
    /// The node's labels.
    package var labels: [String]
    /// When the node was evicted, by the evicting member's clock.
    package var evicted: String?
    /// The evicting member's name, or else its ID.
    package var evictedBy: String?
    /// The node's drain, if an operator started one.
    package var drain: DrainView?
    /// The codes of the node's self-diagnosed failures; absent if unknown.
    package var problems: [String]?
    /// Blob store usage; only with `stores=true`, and if the node answered.
    package var store: StoreView?
    /// Whether the node supports outbound networks; absent if unknown or it runs no tasks.
    package var outbound: Bool?
    /// Whether the node enforces CPU and memory limits; absent if unknown or it runs no tasks.
    package var limits: Bool?
    /// The node's GPUs, if it reported any; only in an overview or with `gpus=true`.
    package var gpus: [GPUView]?

    package init(
        id: String, name: String, address: String, state: NodeState, eligible: Bool, voter: Bool,
        leader: Bool, running: Int, cpus: Double, memory: UInt64, load: Double,
        incarnation: UInt64, version: String, labels: [String]
    ) {
        self.id = id
        self.name = name
        self.address = address
        self.state = state
        self.eligible = eligible
        self.voter = voter
        self.leader = leader
        self.running = running
        self.cpus = cpus
        self.memory = memory
        self.load = load
        self.incarnation = incarnation
        self.version = version
        self.labels = labels
    }
}

/// Why a node has not taken a task.
package struct WhyView: Codable, Hashable, Sendable {
    /// The node's name.
    package var node: String
    /// Why this node has not claimed the task.
    package var reason: String
    /// What is ahead of the task in the cluster's queue; absent when nothing is.
    package var ahead: String?
    /// Why the task waits, as its status shows it; the same for every node.
    package var waiting: WaitView?

    package init(node: String, reason: String, ahead: String? = nil, waiting: WaitView? = nil) {
        self.waiting = waiting
        self.ahead = ahead
        self.node = node
        self.reason = reason
    }
}

/// An error as the API shows it.
package struct ErrorBody: Codable, Hashable, Sendable {
    /// An error's code and message.
    package struct Content: Codable, Hashable, Sendable {
        /// A stable machine-readable code.
        package var code: String
        /// A more specific error code, or a copy of `code` if there is none.
        package var subcode: String?
        /// What is wrong and what to do, for people.
        package var message: String
    }

    /// The subcode for a route that the node does not have.
    package static let unknownPath = "unknown_path"
    /// The subcode for a task that takes no input, or takes none any more.
    package static let noInput = "no_input"
    /// The subcode for a port on which no program of the task listens.
    package static let notListening = "not_listening"

    /// The error's code and message.
    package var error: Content

    package init(code: String, subcode: String? = nil, message: String) {
        error = Content(code: code, subcode: subcode, message: message)
    }
}

/// A request to send a signal.
package struct SignalRequest: Codable, Hashable, Sendable {
    /// The signal's number.
    package var signal: Int32

    package init(signal: Int32) {
        self.signal = signal
    }
}
