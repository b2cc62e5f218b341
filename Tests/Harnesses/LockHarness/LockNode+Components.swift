import Model
import Raft

@testable import Lock

/// Shortcuts for the queries of the lock's components that tests use most.
extension LockNode {
    var engine: RaftEngine { log.engine }
    var table: LockTable { log.table }
    var isOutdone: Bool { rollback.isOutdone(log.engine.logEnd) }
}
