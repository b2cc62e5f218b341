import Cluster
import ControlAPI
import FileTrees
import Gossip
import Model

extension TaskView {
    /// What a list shows of a task.
    init(listed task: TaskStatus) {
        self.init(
            id: "\(task.id)", state: RunState(task.state.rawValue), command: task.spec.command,
            submitted: Quantities.text(task.submitted))
        (name, labels) = (task.spec.name, task.spec.labels)
        node = task.nodeName ?? task.node.map { "\($0)" }
        arch = task.spec.requiredArchitecture
        exitCode = task.exit?.code
        outOfMemory = task.exit?.wasOutOfMemory ?? false
        attempt = task.attempt
        token = task.token.map { "\($0)" }
        started = task.started.map(Quantities.text)
        ended = task.state.isTerminal ? task.ended.map(Quantities.text) : nil
        reason = task.reason
        usage = task.usageOfAllRanks.map(UsageView.init)
        gpus = task.gpus.map(GPUUsageView.init)
        unconfirmed = task.isUnconfirmed
        cancelRequested = task.isCancelRequested
        attempts = task.attempts.map(AttemptView.init)
        waitsFor = task.waitsFor
        causes = TaskCause.all(in: reason, exitCode: exitCode, waitsFor: waitsFor)
        pause = task.pause.map {
            PauseView(
                node: $0.node, since: Quantities.text($0.since),
                until: $0.until.map(Quantities.text), startsOver: $0.startsOver)
        }
        patienceSeconds = task.spec.patienceLimit?.seconds
        restart = Quantities.text(task.spec.restart)
        maxAttempts = task.spec.attemptsMax
        retainSeconds = task.spec.retention?.seconds
        keptUntil = task.keeping.until.map(Quantities.text)
        results = ResultsView(task.keeping)
        results?.kept = KeptFilesView(of: task.attempts.last { $0.folder?.isResult == true })
        results?.completeAttempt = task.completeAttempt
        let earlier = task.attempts.filter {
            $0.folder?.isResult == false && $0.outputs.files == nil
        }
        .compactMap(KeptFilesView.init).filter(\.isThere)
        results?.earlier = earlier.isEmpty ? nil : earlier
        array = ArrayProgressView(task)
        (submitter, priority) = (task.spec.submitter, task.spec.priority)
        (timeoutSeconds, maxParallel) = (task.spec.timeLimit?.seconds, task.spec.array?.parallelMax)
        held = task.spec.isHeld && !task.state.isTerminal ? true : nil
        first = task.spec.firstSince == nil ? nil : true
        changes = task.changes.map(ChangeView.init).nonEmpty
        headTask = task.spec.submittingTask?.description
        replaces = task.spec.replaced.map(\.description).nonEmpty
        schedule = task.spec.owningSchedule?.description
        if !task.ranks.isEmpty { ranks = task.ranks.map(RankView.init) }
        // A lost claim that did not raise the attempt number was abandoned before it ran.
        for (index, claim) in task.attempts.enumerated()
        where claim.phase == .lost && claim.started == nil {
            let before = index == 0 ? 0 : task.attempts[index - 1].number
            if claim.number == before { attempts[index].abandoned = true }
        }
        for (index, claim) in task.attempts.enumerated() where claim.phase == .lost {
            if case .requeued = OutcomeReason.Cause(text: claim.reason) {
                attempts[index].requeued = true
            }
        }
    }

    /// The list view, plus checkpoints and an ended task's outputs.
    init(_ task: TaskStatus) {
        self.init(listed: task)
        addCheckpoints(of: task)
        if task.state.isTerminal { outputs = OutputsView(task.outputs, orFolderOf: task.attempts) }
        for rank in task.ranks {
            let attempts = rank.attempt.map { [$0] } ?? []
            ranks?[rank.number].outputs = OutputsView(rank.outputs, orFolderOf: attempts)
        }
    }

    /// A task's detailed view, including its spec and dependencies.
    init(whole task: TaskStatus, for caller: Caller, _ driver: NodeDriver) async throws {
        self.init(task)
        spec = SpecView(withoutSecrets: task.spec)
        if !task.dependencies.isEmpty {
            dependencies = try await driver.read { $0.dependencies(of: task, for: caller) }
        }
    }
}

extension SpecView {
    /// Shows only the environment's keys, since its values may be secrets.
    init(withoutSecrets spec: TaskSpec) {
        self.init(spec)
        environment = environment?.map { $0.keyAndValue?.key ?? $0 }
    }
}

extension OutputsView {
    /// What the API shows of an attempt's outputs; `nil` when there is nothing.
    init?(_ outputs: AttemptOutputs) {
        let notices = outputs.notices
        self.init(
            files: outputs.files.map(TreeView.init), log: outputs.log.map(TreeView.init),
            error: outputs.failure, notices: notices.isEmpty ? nil : notices)
        marks = outputs.marks.map(TreeView.init)
        let stored = outputs.remarks.map {
            RemarkView(cause: $0.cause.rawValue, message: $0.message)
        }
        remarks = (stored + outputs.derivedRemarks).nonEmpty
        guard self != OutputsView() else { return nil }
    }
}

extension AttemptOutputs {
    /// The remarks that follow from the trees, and so need no stored form.
    var derivedRemarks: [RemarkView] {
        guard let marks, marks.sizeBytes > 0 else { return [] }
        let message = "new files in the home are not part of the run, and wait in the cluster"
        return [RemarkView(cause: OutputMarks.unnamedCause, message: message)]
    }
}

extension AttemptView {
    init(_ attempt: AttemptStatus) {
        self.init(
            attempt: attempt.number, token: "\(attempt.token)",
            node: attempt.nodeName ?? "\(attempt.node)", state: RunState("\(attempt.phase)"),
            exitCode: attempt.exit?.code, claimed: attempt.claimed.map(Quantities.text),
            started: attempt.started.map(Quantities.text),
            ended: attempt.ended.map(Quantities.text), reason: attempt.reason)
        preemptedFor = attempt.preemptedFor?.description
        began = AttemptStartView(of: attempt)
    }
}

extension RankView {
    /// What a list shows of a rank.
    init(_ rank: RankStatus) {
        self.init(rank: rank.number, state: RunState(rank.state.rawValue))
        usage = rank.usage.map(UsageView.init)
        guard let claim = rank.attempt.map(AttemptView.init) else { return }
        (node, exitCode, reason) = (claim.node, claim.exitCode, claim.reason)
        (started, ended) = (claim.started, claim.ended)
    }
}

extension NodeView {
    init(_ node: NodeStatus) {
        self.init(
            id: "\(node.id)", name: node.name, address: "\(node.address)",
            state: NodeState(node.state.rawValue), eligible: node.isEligible, voter: node.isVoter,
            leader: node.isLeader, running: node.runningCount,
            cpus: Double(node.capacity.cpuMillis) / 1_000, memory: node.capacity.memoryBytes,
            load: (node.load * 1_000).rounded() / 1_000, incarnation: node.incarnation,
            version: node.version, labels: node.labels)
        reserved = AmountView(node.reserved)
        let (used, total) = (node.reserved.counts, node.capacity.counts)
        resources = (used + total).entries.reduce(into: [:]) {
            $0[$1.name] = ResourceView(used: used[$1.name], total: total[$1.name])
        }
        if node.capacity.gpuMebibytes > 0 {
            resources?[ResourceCounts.gpu]?.memory = UInt64(node.capacity.gpuMebibytes) << 20
        }
        evicted = node.eviction.map { Quantities.text($0.time) }
        evictedBy = node.eviction.map { $0.authorName ?? "\($0.author)" }
        drain = node.drain.map(DrainView.init)
        (outbound, limits) = (node.allowsOutbound, node.enforcesLimits)
        (problems, arch) = (node.problems?.map(\.rawValue), node.architecture)
    }
}

extension TokenStatusView {
    /// A join token's status, without its secret.
    init(_ status: TokenStatus) {
        self.init(
            name: status.record.name, expires: Quantities.text(status.record.expiry),
            uses: status.uses, usesMax: status.record.usesMax.map(Int.init),
            revoked: status.record.isRevoked)
    }
}

/// A place in the output of one attempt, as text: `GENERATION.INDEX-SEGMENT-OFFSET`.
struct AttemptCursor: Equatable {
    var attempt: FencingToken?
    var place: LogCursor

    /// The largest offset that a file can have.
    private static let offsetMax = UInt64(Int64.max)

    init(attempt: FencingToken?, place: LogCursor) {
        self.attempt = attempt
        self.place = place
    }

    init?(_ text: some StringProtocol) {
        let parts = String(text).split(separator: "-" as Character).map(String.init)
        guard parts.count == 3, let segment = UInt32(parts[1]), let offset = UInt64(parts[2]),
            offset <= AttemptCursor.offsetMax
        else { return nil }
        let numbers = parts[0].split(separator: "." as Character)
        guard numbers.count == 2, let generation = UInt32(numbers[0]),
            let index = UInt64(numbers[1])
        else { return nil }
        attempt = FencingToken(generation: generation, index: index)
        place = LogCursor(segment: segment, offset: offset)
    }

    /// Whether this cursor is at or after `other`; `false` if either has no attempt.
    func isAtLeast(_ other: AttemptCursor) -> Bool {
        guard let attempt, let theirs = other.attempt else { return false }
        return (attempt, place) >= (theirs, other.place)
    }

    var text: String? {
        attempt.map { "\($0)-\(place.segment)-\(place.offset)" }
    }
}
