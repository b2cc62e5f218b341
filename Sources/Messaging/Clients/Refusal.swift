package import Model

/// Why a request was not granted.
package struct Refusal: Error, Hashable, Sendable {
    /// What kind of obstacle it is, for programs.
    package enum Code: String, Sendable {
        /// The request makes no sense as it stands.
        case invalid
        /// There is no such task, node or log.
        case notFound
        /// The state of the thing forbids it.
        case conflict
        /// A conflict: the task takes no input, or takes none any more.
        case noInput
        /// A queue or table is at its bound; try again later.
        case overloaded
        /// The disk refused the write.
        case storage
        /// The token is malformed, expired or of another cluster.
        case badToken
        /// No seed answered.
        case unreachable
        /// The node that could answer can't be reached now.
        case unavailable
        /// The node is about to end, and takes in nothing more: another one may.
        case leaving
    }

    /// What kind of obstacle it is.
    package var code: Code
    /// Subject, operation, cause and remedy, in words for a person.
    package var message: String

    /// Makes a refusal.
    package init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// The node belongs to no cluster yet.
    package static let notMember = Refusal(.unavailable, "this node has not joined a cluster yet")

    /// The node takes in nothing more.
    package static let leavingNode = Refusal(.unavailable, "this node is leaving; use another node")

    /// A task's inputs were not uploaded to this node.
    package static let noSuchTree = Refusal(
        .conflict, "this node does not have the task's input files; upload them again")

    /// The request needs a running task.
    package static func endedTask(_ task: TaskID) -> Refusal {
        Refusal(.conflict, "task \(task) is not running any more")
    }

    /// The table has no such task.
    package static func noSuchTask(_ task: TaskID) -> Refusal {
        Refusal(.notFound, "there is no task \(task) on this node")
    }

    /// The disk refused the request's rows.
    package static func writeFailed(_ cause: String) -> Refusal {
        Refusal(.storage, "the disk refused the write (\(cause)); check the data directory")
    }

    /// No member has this ID.
    package static func noSuchMember(_ node: NodeID) -> Refusal {
        Refusal(.notFound, "there is no member \(node); see `client nodes`")
    }
}
