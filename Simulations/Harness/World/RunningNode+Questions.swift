import Cluster
import Model
import NodeInspection
import ProtocolInspection
import Raft

/// The simulator's queries of a node.
extension RunningNode {
    var nextDeadline: Instant? { ask { $0.nextDeadline } }
    var isMember: Bool { ask { $0.isMember } }
    var hasLease: Bool { ask { $0.hasLease } }
    var aliveCount: Int { ask { $0.aliveCount } }
    var lockAppliedIndex: UInt64 { ask { $0.lockAppliedIndex } }
    var lockCommitted: FencingToken { ask { $0.lockCommitted } }
    var lockVoterSets: [[NodeID]] { ask { $0.lockVoterSets } }
    var lockState: (appliedIndex: UInt64, bytes: [UInt8]) { ask { $0.lockState } }
    var queues: [NodeQueue] { ask { $0.queues } }

    func lockEntries(after index: UInt64) -> [RaftEngine.CommittedEntry] {
        ask { $0.lockEntries(after: index) }
    }

    func newerFields(of task: TaskID) -> [UInt8] { ask { $0.newerFields(of: task) } }
    func hasEnded(_ task: TaskID) -> Bool { ask { $0.hasEnded(task) } }
    func task(_ task: TaskID) -> TaskStatus? { ask { $0.task(task) } }
    func nodes(at now: Instant) -> [NodeStatus] { ask { $0.nodes(at: now) } }
    func image(named name: ImageName) -> ImageEntry? { ask { $0.image(named: name) } }
    func tableBytes() -> [UInt8] { ask { $0.tableBytes() } }
}
