package import Model
package import Table

/// What the claim of a rank waits for beside its own container; `RankLeader` or `RankFollower` moves it on.
package struct RankDuty: Sendable {
    /// How far a rank's claim has come.
    package enum Step: Equatable {
        /// It waits for its checkpoint, its image or its inputs.
        case preparing
        /// Its container is created once it has a roster.
        case prepared
        /// Its container may start.
        case cleared
        /// Rank 0's container has ended in this way, which is reported once the others have ended.
        case exited(ContainerEvent)
    }

    /// What the supervisor can be told about a rank.
    package enum Order {
        /// Create the container with this roster.
        case create(Roster)
        /// Start it.
        case start
        /// End rank 0 before it has started, or report its exit.
        case conclude(RankVerdict)
    }

    /// Rank 0's claim.
    package let attempt: FencingToken
    /// Whether the task runs again if this rank is lost.
    let survivesLoss: Bool
    /// How far this one has come.
    package var step = Step.preparing
    /// What rank 0 reports, once that is decided.
    var verdict: RankVerdict?
    /// Whether it fetches its inputs before it takes a roster.
    ///
    /// Rank 0 does so only after a start that failed: it may have to fall back to an older checkpoint,
    /// and should hold no other node for inputs that are lost.
    var fetchesFirst = true

    /// The duty of a claim for one attempt of a task, which a restarted daemon may not know yet.
    init(serving attempt: FencingToken, of task: TaskRecord?, count: AttemptCount? = nil) {
        self.attempt = attempt
        let count = count ?? task?.row(attempt)?.count
        survivesLoss = count.flatMap { task?.spec.runsAgain(after: .loss, $0) } ?? false
    }

    /// How rank 0's container has ended, while it waits for the others.
    package var exit: ContainerEvent? {
        if case .exited(let event) = step { event } else { nil }
    }
}

/// What the other ranks make of an attempt.
package enum RankVerdict: Equatable, Sendable {
    /// All have reported their ends, and rank 0's own end counts.
    case own
    /// Another rank failed first; `isWhole` says that all have reported their ends.
    case failed(ExitStatus, reason: String, isWhole: Bool)
    /// A rank was lost or drained, whatever the exit codes.
    case lost(reason: String)
    /// No program has started, and no attempt is used.
    case abandoned(reason: String, backoff: Duration)

    /// Whether every rank has a row with its end and its outputs.
    var isWhole: Bool {
        if case .failed(_, _, let isWhole) = self { isWhole } else { self == .own }
    }
}

extension Allocation {
    /// Whether the task runs again if this container is lost.
    package var survivesLoss: Bool { claim.rank?.survivesLoss ?? runsAgain(after: .loss) }

    /// Whether only the roster is missing before the container is created.
    package var awaitsRoster: Bool { claim.rank?.step == .prepared && spec.ranks?.roster == nil }

    /// Whether the other ranks are claimed before this one fetches anything.
    var gathersBeforeFetch: Bool { hasRoster == false && claim.rank?.fetchesFirst == false }

    /// Nothing more can be done without the roster.
    mutating func awaitRoster() -> [Action] {
        claim.rank?.step = .prepared
        return [.wakeRanks]
    }

    /// Whether the container exists, and must not start before those of the other ranks do.
    var awaitsRanks: Bool { isCreated && claim.rank.map { $0.step != .cleared } == true }

    /// Whether rank 0 may have started on the word of this rank, which has not started yet.
    package var isReadyRank: Bool { spec.owningTask != nil && isCreated && phase == .creating }

    /// Whether it is a rank that has, or else still lacks, the nodes of all others; `nil` if it is none.
    var hasRoster: Bool? { spec.ranks.map { $0.roster != nil } }

    /// Whether its exit is not the attempt's end: rank 0 waits for the others.
    var outlastsExit: Bool { spec.leadsRanks }

    /// The node that needs its part of a checkpoint anyway, so that the bytes move once.
    var partCollector: NodeID? {
        spec.owningTask != nil && spec.checkpoint != nil
            ? spec.ranks?.roster?.entries.first?.node : nil
    }

    /// The claim of rank 0 that its row names: the one that it serves, or its own once all ranks have ended.
    var servedClaim: FencingToken? {
        claim.rank.flatMap {
            spec.owningTask != nil || $0.verdict?.isWhole == true ? $0.attempt : nil
        }
    }

    /// Carries out an order; the supervisor has lent this allocation and its preparer.
    mutating func obey(
        _ order: RankDuty.Order, _ preparer: inout ContainerPreparer, _ context: ExecutionContext
    ) -> ContainerPreparer.Result {
        invariant(claim.rank != nil, "\(id) gets an order, but is no rank")
        switch order {
        case .create(let roster):
            claim.spec.ranks?.roster = roster
            // A tree may have turned out to be damaged meanwhile.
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
            // The attempt has lasted until now.
            ended = nil
            return .goesOn([.containerEnded(id, exit)])
        }
    }

    /// Holds the end of a started rank 0 back until it has a verdict; returns whether it does.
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
    /// Makes this the claim of a rank, if it is one; `false` if that must be given back.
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

    /// Gives the claim of an earlier daemon its duty again, if it is a rank's.
    mutating func resumeRank(of record: TaskRecord, _ row: AttemptRow, _ table: TaskTable) {
        guard record.spec.ranks != nil else { return }
        let task = table.record(record.listedID)
        rank = RankDuty(serving: row.reason.rankZero ?? id.token, of: task)
        if record.isRank { spec.checkpoint = task?.spec.checkpoint }
    }
}

extension ContainerSupervisor {
    /// The ranks whose programs have not ended, and each rank 0 that waits for others; in order.
    package var liveRanks: [Allocation] {
        claims { $0.claim.rank != nil && $0.phase != .ended }.compactMap { self[$0] }
    }
}
