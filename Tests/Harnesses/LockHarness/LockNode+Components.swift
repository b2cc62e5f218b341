import Model
import Raft

@testable import Lock

/// Short names for the components' queries that tests use most.
extension LockNode {
    var engine: RaftEngine { log.engine }
    var table: LockTable { log.table }
    var isOutdone: Bool { rollback.isOutdone(log.engine.logEnd) }
}
