package import Model

@testable package import Cluster
@testable import Table

/// What the simulator reads to check that a new node waits for its peers' tasks.
extension RunningNode {
    /// How long a node waits for its peers' tasks at least.
    package static let tableWaitMin = FirstRepair.answerWait

    /// Whether a task's record is on the node's disk, with all its changes.
    package func hasStored(_ task: TaskID) -> Bool {
        ask { node in
            node.table.record(task).map { $0.revision <= node.table.writes.durableRevision } == true
        }
    }

    /// Whether the node's table has a peer to compare itself with.
    package var hasTablePeers: Bool { ask { $0.replica.hasPeers } }
}
