package import Model
package import Table

/// A rank's coordination state, which `RankLeader` or `RankFollower` advances.
package struct RankDuty: Sendable {
    /// How far a rank's claim has come.
    package enum Step: Equatable {
        /// The rank waits for its checkpoint, image or inputs.
        case preparing
        /// The rank is prepared, and needs only the roster before its container is created.
        case prepared
        /// The rank's container may start.
        case cleared
        /// Rank 0's container has ended; the event is reported once all ranks have ended.
        case exited(ContainerEvent)
    }

    /// A command to the `ContainerSupervisor` about a rank.
    package enum Order {
        /// Create the container with this roster.
        case create(Roster)
        /// Start the container.
        case start
        /// End rank 0's attempt with this verdict; its program has either not started or already
        /// exited.
        case conclude(RankVerdict)
    }

    /// The token of rank 0's claim.
    package let attempt: FencingToken
    /// Whether the task runs again if this rank is lost.
    let survivesLoss: Bool
    /// This rank's current step.
    package var step = Step.preparing
    /// The result that rank 0 reports, once decided.
    var verdict: RankVerdict?
    /// Whether the rank fetches its inputs before it waits for a roster.
    ///
    /// Rank 0 does so only if the previous attempt failed to start. Fetching first lets it fall
    /// back to an older checkpoint, and ties up no other nodes if the inputs are lost.
    var fetchesFirst = true

    /// Creates the state for one attempt; `task` is `nil` if a restarted daemon lacks the record.
    init(serving attempt: FencingToken, of task: TaskRecord?, count: AttemptCount? = nil) {
        self.attempt = attempt
        let count = count ?? task?.row(attempt)?.count
        survivesLoss = count.flatMap { task?.spec.runsAgain(after: .loss, $0) } ?? false
    }

    /// How rank 0's container ended, while other ranks still run.
    package var exit: ContainerEvent? {
        if case .exited(let event) = step { event } else { nil }
    }
}

/// The result of a multi-node attempt, which rank 0 derives from the other ranks' states.
package enum RankVerdict: Equatable, Sendable {
    /// All ranks have reported their outcomes, and the attempt takes rank 0's own outcome.
    case own
    /// A rank other than 0 failed first; `isWhole` if all ranks have reported their outcomes.
    case failed(ExitStatus, reason: String, isWhole: Bool)
    /// The attempt is lost, regardless of exit codes, because a rank was lost or its node drained.
    case lost(reason: String)
    /// No rank's program has started, so this does not count as an attempt.
    case abandoned(reason: String, backoff: Duration)

    /// Whether every rank has recorded its outcome and outputs in the task table.
    var isWhole: Bool {
        if case .failed(_, _, let isWhole) = self { isWhole } else { self == .own }
    }
}

extension Allocation {
    /// Whether the task runs again if this container is lost.
    package var survivesLoss: Bool { claim.rank?.survivesLoss ?? runsAgain(after: .loss) }

    /// Whether only the roster is missing before the container is created.
    package var awaitsRoster: Bool { claim.rank?.step == .prepared && spec.ranks?.roster == nil }

    /// Whether this rank waits for the other ranks' claims before it fetches its inputs.
    var gathersBeforeFetch: Bool { hasRoster == false && claim.rank?.fetchesFirst == false }

    /// Marks the rank as prepared and waiting for the roster.
    mutating func awaitRoster() -> [Action] {
        claim.rank?.step = .prepared
        return [.wakeRanks]
    }

    /// Whether this rank's container exists, but must wait to start until all ranks have
    /// containers.
    var awaitsRanks: Bool { isCreated && claim.rank.map { $0.step != .cleared } == true }

    /// Whether this is a rank above 0 whose container is created but not yet started.
    package var isReadyRank: Bool { spec.owningTask != nil && isCreated && phase == .creating }

    /// Whether the rank has its roster; `nil` if the allocation is not a rank.
    var hasRoster: Bool? { spec.ranks.map { $0.roster != nil } }

    /// Whether this is rank 0, whose attempt lasts until the other ranks have ended.
    var outlastsExit: Bool { spec.leadsRanks }

    /// Rank 0's node, which is the preferred destination for the copy of this rank's checkpoint.
    var partCollector: NodeID? {
        spec.owningTask != nil && spec.checkpoint != nil
            ? spec.ranks?.roster?.entries.first?.node : nil
    }

    /// Rank 0's fencing token, to record in this rank's attempt row.
    ///
    /// On rank 0 itself, it is `nil` until all ranks have reported their outcomes.
    var servedClaim: FencingToken? {
        claim.rank.flatMap {
            spec.owningTask != nil || $0.verdict?.isWhole == true ? $0.attempt : nil
        }
    }

    /// Carries out an order for this rank.
    mutating func obey(
        _ order: RankDuty.Order, _ preparer: inout ContainerPreparer, _ context: ExecutionContext
    ) -> ContainerPreparer.Result {
        invariant(claim.rank != nil, "\(id) gets an order, but is no rank")
        switch order {
        case .create(let roster):
            claim.spec.ranks?.roster = roster
            // Fetch again, in case a tree was found damaged meanwhile.
            return .goesOn(preparer.fetch(for: &self, context))
        case .start:
            claim.rank?.step = .cleared
            let due = context.now + ContainerSupervisor.creationTimeMax
            return .goesOn([
                .timer(.supervisor(.creationOverdue(id)), due: due),
                .supervisor(.startIfReady(id.task)),
            ])
        case .conclude(let verdict):
            claim.rank?.verdict = verdict
            guard let exit = claim.rank?.exit else {
                return .goesOn([.supervisor(.end(id, because: .abandoned))])
            }
            // Clear rank 0's exit time, since the attempt ends only when all ranks have ended.
            ended = nil
            return .goesOn([.containerEnded(id, exit)])
        }
    }

    /// Defers reporting rank 0's exit until the ranks' joint result is known; `true` if deferred.
    mutating func holdsBack(_ event: ContainerEvent) -> Bool {
        guard spec.leadsRanks, phase != .creating, let rank = claim.rank, rank.verdict == nil
        else { return false }
        switch event {
        case .exited, .failed, .vanished:
            claim.rank?.step = .exited(rank.exit ?? event)
            return true
        case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .pause,
            .declined:
            return false
        }
    }
}

extension ContainerEvent {
    /// Whether this is an exit with code zero.
    package var isSuccess: Bool {
        if case .exited(let status) = self { status.code == 0 } else { false }
    }
}

extension Claim {
    /// Sets up the `RankDuty` if the claim is for a rank; `false` if the claim must be released.
    package mutating func serve(_ table: TaskTable, beside live: @autoclosure () -> [Allocation])
        -> Bool
    {
        guard spec.ranks != nil else { return true }
        guard let task = table.record(spec.owningTask ?? id.task),
            !live().contains(where: { $0.spec.owningTask ?? $0.id.task == task.id })
        else { return false }
        guard spec.owningTask != nil else {
            rank = RankDuty(serving: id.token, of: task, count: count)
            rank?.fetchesFirst = task.latestAttempt.map { $0.started == nil } ?? false
            return true
        }
        guard let roster = task.roster, roster.stage == .gathering else { return false }
        rank = RankDuty(serving: roster.token, of: task)
        spec.environment = roster.environment + task.spec.environment
        (spec.dependencies, spec.checkpoint) = (task.spec.dependencies, task.spec.checkpoint)
        spec.checkpoint?.start = roster.checkpoint
        return true
    }

    /// Restores the `RankDuty` of a rank's claim adopted from an earlier daemon.
    mutating func resumeRank(of record: TaskRecord, _ row: AttemptRow, _ table: TaskTable) {
        guard record.spec.ranks != nil else { return }
        let task = table.record(record.listedID)
        rank = RankDuty(serving: row.reason.rankZero ?? id.token, of: task)
        if record.isRank { spec.checkpoint = task?.spec.checkpoint }
    }
}

extension ContainerSupervisor {
    /// The sorted allocations of ranks that have not ended, including any rank 0 that has exited
    /// but still waits for the other ranks.
    package var liveRanks: [Allocation] {
        claims { $0.claim.rank != nil && $0.phase != .ended }.compactMap { self[$0] }
    }
}
