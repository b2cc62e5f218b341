import Gossip
import Model

/// What the supervisor and the trees tell the parts that find and take checkpoints.
enum CheckpointCommand {
    /// Ask the members for the task's checkpoints; ends with the supervisor's `resume`.
    case inquire(ContainerID)
    /// The program runs.
    case begin(ContainerID, TaskSpec)
    /// The program has exited; ends with the supervisor's `checkpointTaken`.
    case finish(ContainerID, TaskSpec, ExitStatus)
    /// This many nodes store the attempt's periodic checkpoint.
    case copied(ContainerID, copies: Int)
    /// Take a periodic checkpoint now, unless one is being taken.
    case takeNow(ContainerID)
    /// The store, or a round, has answered a request.
    case stored(ContainerID, CheckpointRequest, CheckpointResult)
    /// Tell the user something about the attempt's checkpoints.
    case remark(ContainerID, CheckpointRemark)
    /// Have all ranks carry out a request; ends with `stored`.
    case startRound(ContainerID, CheckpointRequest)
    /// A round asks rank 0 itself, whose program may have ended.
    case askOwn(PartQuery, CheckpointRequest.Occasion)
    /// A rank has answered.
    case answered(PartAnswer)
}

/// Routes what concerns checkpoints.
extension Node {
    mutating func route(_ command: CheckpointCommand, at now: Instant) -> [Action] {
        switch command {
        case .inquire(let id):
            guard !configuration.mutation.isOn(.skipsCheckpointInquiry) else {
                return [.supervisor(.resume(id, .init()))]
            }
            let others = membership.members.map(\.id).filter { $0 != self.id }
            let peers = features.peers(with: .release3)
            return inquiries.start(
                queryCounter.next(), for: id, peers: peers, among: others, at: now)
        case .begin(let id, let spec): return checkpoints.begin(id, spec, at: now)
        case .finish(let id, let spec, let exit):
            return checkpoints.finish(id, spec, exit, checkpointContext(of: id, at: now))
        case .copied(let id, let copies):
            return checkpoints.copied(id, copies: copies, checkpointContext(of: id, at: now))
        case .takeNow(let id): return checkpoints.takeNow(id, checkpointContext(of: id, at: now))
        case .stored(let id, let request, let result): return stored(id, request, result, at: now)
        case .remark(let id, let remark): return checkpoints.remark(remark, on: id)
        case .startRound(let id, let request): return rounds.start(id, request, roundContext(now))
        case .askOwn(let query, let occasion):
            return parts.asked(query, by: id, supervisor[query.container]?.spec, occasion: occasion)
        case .answered(let answer): return rounds.answered(answer, roundContext(now))
        }
    }

    private mutating func stored(
        _ id: ContainerID, _ request: CheckpointRequest, _ result: CheckpointResult, at now: Instant
    ) -> [Action] {
        switch request.step {
        case .whole, .read(round: nil):
            checkpoints.stored(id, request.occasion, result, checkpointContext(of: id, at: now))
        case .read, .confirm: parts.stored(id, request, result)
        case .merge(let round, _): rounds.merged(id, round: round, result)
        }
    }

    /// A peer asks about one of this node's ranks.
    mutating func asked(_ query: PartQuery, by peer: NodeID) -> [Action] {
        let rank = supervisor[query.container]
        // It starts a moment after rank 0, and its end is about to show in its row.
        guard rank?.phase ?? .running == .running else { return [] }
        return parts.asked(query, by: peer, rank?.endCause == nil ? rank?.spec : nil)
    }

    mutating func keepCheckpointHouse() -> [Action] {
        rounds.keepHouse(isHeld: supervisor.holds) + parts.keepHouse(isHeld: supervisor.holds)
    }

    func roundContext(_ now: Instant) -> CheckpointRounds.Context {
        CheckpointRounds.Context(ranks: rankContext, supervisor: supervisor, now: now)
    }

    func checkpointContext(of attempt: ContainerID, at now: Instant) -> CheckpointTaker.Context {
        let waitsForRanks =
            supervisor.isLive(attempt) && supervisor[attempt]?.endCause == nil
            && supervisor[attempt]?.claim.rank?.exit?.isSuccess == true
        return CheckpointTaker.Context(
            register: table.record(attempt.task)?.knownCheckpoints ?? CheckpointRegister(),
            isRunning: supervisor.runsUnderClaim(attempt) || waitsForRanks,
            isAlone: !trees.hasPeers && lock.holdsLease(at: now), storedTrees: trees.stored,
            wallTime: clock.wall.time(at: now), now: now)
    }
}
