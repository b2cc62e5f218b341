package import Content
import Gossip
import Messaging
package import Model
import Table

/// A command to `CheckpointService`.
package enum CheckpointCommand {
    /// Ask peers for the task's checkpoints, then send `resume` to `ContainerSupervisor`.
    case inquire(ContainerID)
    /// The program has started.
    case begin(ContainerID, TaskSpec)
    /// The program has exited; take the final checkpoint, then send `checkpointTaken`.
    case finish(ContainerID, TaskSpec, ExitStatus)
    /// This many nodes store the attempt's periodic checkpoint.
    case copied(ContainerID, copies: Int)
    /// Take a periodic checkpoint now, unless one is being taken.
    case takeNow(ContainerID)
    /// A checkpoint request has a result, from the blob store or from a round of all ranks.
    case stored(ContainerID, CheckpointRequest, CheckpointResult)
    /// Run a checkpoint request on all ranks, then send `stored`.
    case startRound(ContainerID, CheckpointRequest)
    /// Ask the local rank 0 for its checkpoint part, even if its program has ended.
    case askOwn(PartQuery, CheckpointRequest.Occasion)
    /// A rank has reported its part of a checkpoint.
    case answered(PartAnswer)
    /// A peer's checkpoint query or reply has arrived.
    case received(BlobMessage, from: NodeID)
}

/// Routes commands to the components that find and take checkpoints.
package struct CheckpointService: Sendable {
    /// The checkpoint components' timers.
    package enum Timer: Sendable {
        case taker(CheckpointTaker.Timer)
        /// Resend or time out a query to peers for a task's checkpoints.
        case inquiry(UInt64)
        /// Retry a multi-rank round's queries.
        indirect case round(ContainerID, UInt64)
    }

    /// A snapshot of the state that the checkpoint components read.
    struct Context {
        let ranks: RankContext
        let supervisor: ContainerSupervisor
        let content: ContentService
        let execution: ExecutionContext

        fileprivate var round: CheckpointRounds.Context {
            CheckpointRounds.Context(ranks: ranks, supervisor: supervisor, now: execution.now)
        }

        fileprivate func register(of task: TaskID) -> CheckpointRegister {
            ranks.table.record(task)?.knownCheckpoints ?? CheckpointRegister()
        }

        fileprivate func of(_ attempt: ContainerID) -> CheckpointTaker.Context {
            let waitsForRanks =
                supervisor.isLive(attempt) && supervisor[attempt]?.endCause == nil
                && supervisor[attempt]?.claim.rank?.exit?.isSuccess == true
            return CheckpointTaker.Context(
                register: register(of: attempt.task),
                isRunning: supervisor.runsUnderClaim(attempt) || waitsForRanks,
                isAlone: !content.trees.hasPeers && execution.isLeaseHeld,
                storedTrees: content.trees.stored, wallTime: execution.wallTime, now: execution.now)
        }
    }

    private let mutation: NodeMutation?
    private var taker: CheckpointTaker
    private var inquiries: CheckpointInquiries
    private var parts: PartReader
    var rounds: CheckpointRounds

    init(node: NodeID, _ configuration: some ExecutionSettings, counter: QueryCounter) {
        let timing = BlobTiming(profile: configuration.profile)
        mutation = configuration.mutation
        taker = CheckpointTaker(timing: timing, mutation: mutation)
        inquiries = CheckpointInquiries(timing: timing)
        rounds = CheckpointRounds(counter: counter, mutation: mutation)
        parts = PartReader(node: node)
    }

    mutating func handle(
        _ command: CheckpointCommand, _ context: Context, _ counter: inout QueryCounter
    ) -> [Action] {
        let (node, now) = (context.execution.node, context.execution.now)
        switch command {
        case .inquire(let id):
            guard !mutation.isOn(.skipsCheckpointInquiry) else {
                return [.supervisor(.resume(id, .init()))]
            }
            let others = context.ranks.membership.members.map(\.id).filter { $0 != node }
            let peers = context.content.peers
            return inquiries.start(counter.next(), for: id, peers: peers, among: others, at: now)
        case .begin(let id, let spec): return taker.begin(id, spec, at: now)
        case .finish(let id, let spec, let exit):
            return taker.finish(id, spec, exit, context.of(id))
        case .copied(let id, let copies): return taker.copied(id, copies: copies, context.of(id))
        case .takeNow(let id): return taker.takeNow(id, context.of(id))
        case .stored(let id, let request, let result): return stored(id, request, result, context)
        case .startRound(let id, let request): return rounds.start(id, request, context.round)
        case .askOwn(let query, let occasion):
            let spec = context.supervisor[query.container]?.spec
            return parts.asked(query, by: node, spec, occasion: occasion)
        case .answered(let answer): return rounds.answered(answer, context.round)
        case .received(let message, let peer): return received(message, from: peer, context)
        }
    }

    mutating func expired(_ timer: Timer, _ context: Context) -> [Action] {
        switch timer {
        case .taker(let timer): taker.expired(timer, context.of(timer.attempt))
        case .inquiry(let number): inquiries.poll(number, at: context.execution.now)
        case .round(let id, let round): rounds.poll(id, round: round, context.round)
        }
    }

    mutating func keepHouse(isHeld: (ContainerID) -> Bool) -> [Action] {
        rounds.keepHouse(isHeld: isHeld) + parts.keepHouse(isHeld: isHeld)
    }

    private mutating func stored(
        _ id: ContainerID, _ request: CheckpointRequest, _ result: CheckpointResult,
        _ context: Context
    ) -> [Action] {
        switch request.step {
        case .whole, .read(round: nil): taker.stored(id, request.occasion, result, context.of(id))
        case .read, .confirm: parts.stored(id, request, result)
        case .merge(let round, _): rounds.merged(id, round: round, result)
        }
    }

    private mutating func received(_ message: BlobMessage, from peer: NodeID, _ context: Context)
        -> [Action]
    {
        switch message {
        case .checkpointQuery(let number, let task):
            return [.send(blobs: .checkpointAnswer(number, context.register(of: task)), to: peer)]
        case .checkpointAnswer(let number, let register):
            return inquiries.answered(number, by: peer, register)
        case .partQuery(let query):
            let rank = context.supervisor[query.container]
            // Answer only for a running rank; rank 0 learns of an ended one from the task table.
            guard rank?.phase ?? .running == .running else { return [] }
            return parts.asked(query, by: peer, rank?.endCause == nil ? rank?.spec : nil)
        case .partAnswer(let answer): return rounds.answered(answer, context.round)
        default: return []
        }
    }
}
