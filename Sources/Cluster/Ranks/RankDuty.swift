import Model

/// What the claim of a rank waits for beside its own container; `RankLeader` or `RankFollower` moves it on.
struct RankDuty: Sendable {
    enum Step: Equatable {
        /// It waits for its image, its inputs or its room.
        case preparing
        /// Its container is created once it has a roster.
        case prepared
        /// Its container may start.
        case cleared
        /// Rank 0's container has ended in this way, which is reported once the others have ended.
        case exited(ContainerEvent)
    }

    /// What the supervisor can be told about a rank.
    enum Order {
        /// Create the container with this roster.
        case create(Roster)
        /// Start it.
        case start
        /// End rank 0 before it has started, or report its exit.
        case conclude(RankVerdict)
    }

    /// Rank 0's claim.
    let attempt: FencingToken
    /// Whether the task runs again if this rank is lost.
    let survivesLoss: Bool
    var step = Step.preparing
    /// What rank 0 reports, once that is decided.
    var verdict: RankVerdict?

    /// The duty of a claim for one attempt of a task, which a restarted daemon may not know yet.
    init(serving attempt: FencingToken, of task: TaskRecord?, count: AttemptCount? = nil) {
        self.attempt = attempt
        let count = count ?? task?.row(attempt)?.count
        survivesLoss = count.flatMap { task?.spec.runsAgain(after: .loss, $0) } ?? false
    }

    /// How rank 0's container has ended, while it waits for the others.
    var exit: ContainerEvent? {
        if case .exited(let event) = step { event } else { nil }
    }
}

/// What the other ranks make of an attempt.
enum RankVerdict: Equatable, Sendable {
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
    var survivesLoss: Bool { claim.rank?.survivesLoss ?? runsAgain(after: .loss) }

    /// Whether only the roster is missing before the container is created.
    var awaitsRoster: Bool { claim.rank?.step == .prepared && spec.ranks?.roster == nil }

    /// Whether the container exists, and must not start before those of the other ranks do.
    var awaitsRanks: Bool { isCreated && claim.rank.map { $0.step != .cleared } == true }

    /// Whether rank 0 may have started on the word of this rank, which has not started yet.
    var isReadyRank: Bool { spec.owningTask != nil && isCreated && phase == .creating }

    /// Carries out an order; the supervisor has lent this allocation and its preparer.
    mutating func obey(
        _ order: RankDuty.Order, _ preparer: inout ContainerPreparer, _ context: ExecutionContext
    ) -> ContainerPreparer.Result {
        switch order {
        case .create(let roster): return preparer.place(&self, in: roster, context)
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
        case .created, .started, .noted, .used, .stopped, .killed, .exitedBeforeStop, .declined:
            return false
        }
    }
}
