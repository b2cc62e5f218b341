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
        }
    }

    func checkpointContext(of attempt: ContainerID, at now: Instant) -> CheckpointTaker.Context {
        CheckpointTaker.Context(
            register: table.record(attempt.task)?.knownCheckpoints ?? CheckpointRegister(),
            isRunning: supervisor.runsUnderClaim(attempt),
            isAlone: !trees.hasPeers && lock.holdsLease(at: now), storedTrees: trees.stored,
            wallTime: clock.wall.time(at: now), now: now)
    }
}
