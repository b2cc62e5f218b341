import Model

/// Refusals that several components share.
extension Refusal {
    static let notMember = Refusal(.unavailable, "this node has not joined a cluster yet")

    static let leavingNode = Refusal(.unavailable, "this node is leaving; use another node")

    static let noSuchTree = Refusal(
        .conflict, "this node does not have the task's input files; upload them again")

    static func endedTask(_ task: TaskID) -> Refusal {
        Refusal(.conflict, "task \(task) is not running any more")
    }

    static func noSuchTask(_ task: TaskID) -> Refusal {
        Refusal(.notFound, "there is no task \(task) on this node")
    }

    static func writeFailed(_ cause: String) -> Refusal {
        Refusal(.storage, "the disk refused the write (\(cause)); check the data directory")
    }

    static func noSuchMember(_ node: NodeID) -> Refusal {
        Refusal(.notFound, "there is no member \(node); see `client nodes`")
    }
}
