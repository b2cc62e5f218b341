import Cluster
import ControlAPI
import Model

/// A new task or array that reruns the incomplete parts of an ended one.
struct TaskRetry: Sendable {
    private(set) var spec: TaskSpec
    /// Notes for the user on how the retry differs from the original.
    private(set) var notices: [String] = []
    /// Whether the inputs and installed folders are a new upload.
    private var hasOwnFiles = false

    /// Plans the retry of a task, an array, or the single array member given by `only`.
    ///
    /// `incomplete` lists the array members that failed, were lost or were canceled. Given a
    /// checkpoint `start`, even a complete or unfinished task can be retried. `parents` maps the
    /// task's parents to the tasks that the retry waits for in their place.
    init(
        of task: TaskStatus, incomplete: MemberIndices, only member: UInt32?,
        from start: Checkpoint?, parents: [TaskID: TaskID]
    ) throws(Refusal) {
        spec = task.spec.withDueTime(task.submitted)
        // The retry of a schedule's run is an ordinary task.
        spec.scheduleRole = nil
        (spec.isHeld, spec.parallelCeiling) = (false, nil)
        spec.isOfferedInput = false
        if spec.notify == .attached { spec.notify = nil }
        if let schedule = task.spec.owningSchedule {
            notices.append(
                "the retry is an ordinary task, and no run of schedule \(schedule)"
                    + (spec.isSequence ? "; it shares no files with the runs" : ""))
            spec.isSequence = false
        }
        if let member {
            guard incomplete.position(of: member) != nil else {
                throw Refusal(
                    .conflict,
                    "member \(task.id)_\(member) is complete, or its chunk has not ended, so "
                        + "there is nothing to retry; see: client status \(task.id)_\(member)")
            }
            spec.array?.indices = MemberIndices(member...member)
        } else if start == nil {
            try Self.checkEnd(of: task, incomplete: incomplete)
            spec.array?.indices = incomplete
        }
        try continueOutputs(of: task)
        replace(task, wholly: member == nil || task.isFinal && incomplete.count == 1)
        if let time = spec.notBefore {
            notices.append(
                task.hasRun
                    ? "dropped the start time \(time), which has passed"
                    : "kept the start time \(time)")
        }
        if task.hasRun { spec.notBefore = nil }
        spec.dependencies = try Self.remainingDependencies(of: task, replacing: parents)
        let dropped = task.spec.dependencies.count - spec.dependencies.count
        if dropped > 0 {
            notices.append(
                dropped == 1
                    ? "dropped a dependency that was already met"
                    : "dropped \(dropped) dependencies that were already met")
        }
        if let start { resume(task, member: member, from: start) }
    }

    /// Starts the retry from a checkpoint that the user chose.
    ///
    /// If the original task still runs, the retry waits for it. The user need not cancel it first,
    /// since canceling saves a final checkpoint, which could evict the chosen checkpoint.
    private mutating func resume(_ task: TaskStatus, member: UInt32?, from start: Checkpoint) {
        notices.append("the retry resumes from checkpoint \(start.name) of \(start.time)")
        if let member {
            spec.checkpoint?.memberStarts = [.init(index: member, checkpoint: start)]
            return
        }
        spec.checkpoint?.start = start
        guard !task.isFinal else { return }
        spec.dependencies.append(Dependency(on: task.id, .any))
        notices.append("it starts when task \(task.id) has ended or was canceled")
    }

    /// Resumes the retry from the original task's newest checkpoints, unless `isFresh`.
    ///
    /// If the task is an array, `results` holds its chunks' results.
    mutating func resume(_ task: TaskStatus, _ results: ChunkResults, isFresh: Bool) {
        guard let original = task.spec.checkpoint else { return }
        spec.checkpoint?.start = nil
        spec.checkpoint?.memberStarts = []
        guard !isFresh else { return }
        guard let array = task.spec.array, let members = spec.array?.indices else {
            spec.checkpoint?.start = task.checkpoint
            return notices.append(
                task.checkpoint.map { "the retry resumes from the checkpoint of \($0.time)" }
                    ?? "the task has no checkpoint, so the retry starts over")
        }
        var newest: [UInt32: Checkpoint] = [:]
        for start in original.memberStarts { newest[start.index] = start.checkpoint }
        results.forEach(below: array.indices.count) { chunk in
            if let own = chunk.outputs.checkpoint { newest[array.indices[chunk.number]] = own }
        }
        let starts = newest.filter { members.position(of: $0.key) != nil }.sorted {
            $0.key < $1.key
        }
        spec.checkpoint?.memberStarts = starts.map { .init(index: $0.key, checkpoint: $0.value) }
        notices.append("\(starts.count) of \(members.count) members resume from their checkpoints")
    }

    /// Applies the user's option changes, and adds a notice per dropped constraint or resource.
    mutating func apply(_ changes: RetryChanges) throws(InvalidInput) {
        let (before, resources) = (SpecView(spec), spec.resources)
        try changes.apply(to: &spec)
        // A Slurm job has timers of its own.
        if changes.view.timeoutSeconds != nil { spec.timeLimit = spec.timeout }
        let after = SpecView(spec)
        if spec.isSupervisedJob, spec.resources != resources {
            notices.append(
                "the job's SLURM_* variables, its steps and squeue keep the resources of its #SBATCH "
                    + "lines; to change those too, edit them and use sbatch")
        }
        if let count = before.gpus, after.gpuMemory != nil {
            notices.append("--gpu-memory replaces --gpus \(count)")
        } else if let part = before.gpuMemory, after.gpuMemory == nil {
            notices.append("--gpus replaces --gpu-memory \(Quantities.text(bytes: part))")
        }
        if changes.view.notBefore != nil { notices.removeAll { $0.contains("the start time") } }
        for (noun, list) in [("constraint", \SpecView.constraints), ("resource", \.resources)] {
            for old in before[keyPath: list] ?? [] where after[keyPath: list]?.contains(old) != true
            {
                notices.append("dropped the \(noun) \(old); to keep it, give it again")
            }
        }
    }

    /// Gives the retry the files that its submitter has uploaded for it.
    mutating func apply(_ files: RetryFiles) throws(InvalidInput) {
        try files.apply(to: &spec)
        hasOwnFiles = files.view.files != nil
        guard hasOwnFiles, spec.checkpoint?.startTrees.isEmpty == false else { return }
        notices.append("a checkpoint's files replace those sent; to start over, add --fresh")
    }

    /// Prepares the retry for a submitter other than the task's.
    ///
    /// It records whose account the task uses. It drops `--with-client`, so that the program cannot
    /// use the API as the user who requests the retry.
    mutating func changeHands() {
        spec.accountName = spec.namedUser?.name
        guard spec.options.hasClient else { return }
        spec.options.hasClient = false
        notices.append(
            "dropped --with-client, since the task is another submitter's: the retry cannot use "
                + "the cluster")
    }

    /// The original's trees that a node needs to accept the retry, with their names for error
    /// messages.
    ///
    /// A new upload is left out: as in a submission, nothing touches it before the access check.
    var trees: [(tree: BlobDigest, name: String)] {
        let entries = spec.array?.entries.map { [($0.digest, "entries")] } ?? []
        guard !hasOwnFiles else { return entries }
        return (spec.files?.inputs.map { [($0.digest, "input files")] } ?? []) + entries
            + (spec.software?.folders ?? []).map { ($0.tree.digest, "folder \($0.path)") }
    }

    /// Records that the retry takes the task's place, unless it leaves some members out.
    private mutating func replace(_ task: TaskStatus, wholly isWhole: Bool) {
        spec.replaced = isWhole ? spec.replaced + [task.id] : []
        // The first task stands for all its retries, so a full list loses the second.
        if spec.replaced.count > RetriedArray.countMax { spec.replaced.remove(at: 1) }
    }

    /// Makes the files of an array's complete members a part of the retry's outputs.
    private mutating func continueOutputs(of task: TaskStatus) throws(Refusal) {
        guard let array = task.spec.array, spec.files != nil else { return }
        guard task.isFinal else {
            return notices.append(
                "array \(task.id) has not ended, so the retry's files will not include those of "
                    + "its other members, and 'client compare' shows both only if you name both IDs"
            )
        }
        if let count = task.array?.counts[.complete], count > 0 {
            spec.retried.append(
                RetriedArray(id: task.id, memberCount: array.indices.count, completeCount: count))
        }
        guard spec.retried.count <= RetriedArray.countMax else {
            throw Refusal(
                .conflict,
                "the files of task \(task.id) are spread over \(RetriedArray.countMax) retries "
                    + "already; fetch them with `client cp`, and submit the rest with --array")
        }
        guard spec.omittedMemberCount > 0 else { return }
        notices.append(
            "the retry leaves out \(spec.omittedMemberCount) of the members that are not complete, "
                + "and will lack their files; to run all of them, retry the whole array")
    }

    private static func checkEnd(of task: TaskStatus, incomplete: MemberIndices) throws(Refusal) {
        guard task.state.isTerminal, !task.isUnconfirmed else {
            throw Refusal(
                .conflict,
                "task \(task.id) has not ended; wait for it with: client wait \(task.id), or cancel "
                    + "it first")
        }
        guard task.state != .complete, task.spec.array == nil || !incomplete.isEmpty else {
            throw Refusal(
                .conflict,
                "nothing in task \(task.id) failed, so there is nothing to retry; to run it again, "
                    + "use the command line from: client status \(task.id)")
        }
        guard incomplete.isWithinBounds else {
            throw Refusal(
                .conflict,
                "the members to retry form more than \(MemberIndices.runsMax) separate ranges; "
                    + "submit them as several arrays")
        }
    }

    /// The dependencies a retry keeps: those that are unmet, supply files or select array members.
    private static func remainingDependencies(
        of task: TaskStatus, replacing parents: [TaskID: TaskID]
    ) throws(Refusal) -> [Dependency] {
        if let other = Set(parents.keys).subtracting(task.spec.dependencies.map(\.parent)).min() {
            throw Refusal(.invalid, "parents: task \(task.id) does not depend on task \(other)")
        }
        // If the task ran, all its dependencies count as met, even if the parents were collected.
        var remaining: [Dependency] = []
        for status in task.dependencies {
            let (dependency, isMet) = (status.dependency, status.isMet || task.hasRun)
            if let parent = parents[dependency.parent] {
                remaining.append(
                    Dependency(on: parent, dependency.condition, upload: dependency.upload))
                continue
            }
            if isMet, dependency.upload == nil, dependency.condition != .member { continue }
            guard let state = status.parentState else {
                throw Refusal(
                    .conflict,
                    "task \(task.id) needs task \(dependency.parent), which is no longer kept; run "
                        + "both again")
            }
            guard isMet || !state.isTerminal else {
                throw Refusal(
                    .conflict,
                    "task \(task.id) depends on task \(dependency.parent), which ended as "
                        + "\(state.rawValue), so a retry would be canceled at once; to run both "
                        + "again, use: client retry --with-dependents \(dependency.parent)")
            }
            remaining.append(dependency)
        }
        return remaining
    }

    /// Whether an earlier request already submitted this retry as `stored`; fields that vary
    /// between requests are ignored.
    func isRepeated(by stored: TaskSpec) -> Bool {
        var stored = stored
        (stored.dependencies, stored.retried) = (spec.dependencies, spec.retried)
        // Ignore the choice of checkpoint: a newer one may have arrived since the first request.
        if stored.checkpoint?.startTrees.isEmpty == spec.checkpoint?.startTrees.isEmpty {
            stored.checkpoint = spec.checkpoint
        }
        (stored.submitter, stored.account) = (spec.submitter, spec.account)
        (stored.submittingTask, stored.dataHolders) = (spec.submittingTask, spec.dataHolders)
        if !spec.data.isEmpty || hasOwnFiles { stored.sketches = spec.sketches }
        (stored.firstSince, stored.parallelCeiling) = (spec.firstSince, spec.parallelCeiling)
        stored.hasTrustedSubmitter = spec.hasTrustedSubmitter
        (stored.accountName, stored.replaced) = (spec.accountName, spec.replaced)
        return stored == spec
    }
}

extension TaskStatus {
    fileprivate var hasRun: Bool { started != nil || attempts.contains { $0.started != nil } }
}
