/// What `POST /v1/nodes/{id}/drain` takes; a node that drains already keeps what is left out.
package struct DrainRequest: KnownFields, Hashable {
    /// After how many seconds the node moves its running tasks; without it, they may finish.
    package var deadlineSeconds: Double?
    /// Whether the deadline also stops the tasks that may not run again, or would lose their checkpoints.
    package var force: Bool?
    /// Why the node is drained, for other operators.
    package var reason: String?

    /// The names of its fields.
    package static var fieldNames: Set<String> { Set(CodingKeys.allCases.map(\.rawValue)) }

    /// Makes a request.
    package init(deadlineSeconds: Double? = nil, force: Bool? = nil, reason: String? = nil) {
        self.deadlineSeconds = deadlineSeconds
        self.force = force
        self.reason = reason
    }

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case deadlineSeconds = "deadline_seconds"
        case force, reason
    }
}

/// A node's drain, as all members know it.
package struct DrainView: Codable, Hashable, Sendable {
    /// `draining` or `drained`.
    package var state: NodeState
    /// The operator's text.
    package var reason: String?
    /// When the drain began.
    package var since: String?
    /// When running tasks are moved.
    package var deadline: String?
    /// Whether the deadline also stops the tasks that may not run again, or would lose their checkpoints.
    package var force: Bool

    /// Makes a view.
    package init(
        state: NodeState, reason: String? = nil, since: String? = nil, deadline: String? = nil,
        force: Bool = false
    ) {
        self.state = state
        self.reason = reason
        self.since = since
        self.deadline = deadline
        self.force = force
    }
}

/// How far a node has come with its drain, as that node reports it.
package struct DrainStatusView: Codable, Hashable, Sendable {
    /// A task that the deadline does not stop, because its checkpoint would be lost.
    package struct Unsaved: Codable, Hashable, Sendable {
        /// The task's ID.
        package var task: String
        /// Why its checkpoint cannot be stored or copied, as a code.
        package var cause: String
        /// The same for people, with a remedy.
        package var message: String

        /// Makes a view.
        package init(task: String, cause: String, message: String) {
            (self.task, self.cause, self.message) = (task, cause, message)
        }
    }

    /// The node's name.
    package var node: String
    /// `active`, `draining` or `drained`.
    package var state: NodeState
    /// The operator's text.
    package var reason: String?
    /// When the drain began.
    package var since: String?
    /// When running tasks are moved.
    package var deadline: String?
    /// The time until then; 0 once it has passed.
    package var secondsLeft: Double?
    /// How many tasks run on the node.
    package var running = 0
    /// The IDs of some of them that the deadline does not stop: they may not run again, or are unsaved.
    package var unmovable: [String] = []
    /// Those of `unmovable` that are unsaved, if there are any.
    package var unsaved: [Unsaved]?
    /// With `unsaved`: whether the node has tried for long enough to save them.
    package var stalled: Bool?
    /// `tasks`, `results`, `quorum`, `files`, `task_table`, `leadership` or `gossip`, while draining.
    package var waitingFor: String?
    /// What switching the node off would cost.
    package var warnings: [String] = []

    /// Makes a view.
    package init(node: String, state: NodeState) {
        self.node = node
        self.state = state
    }

    private enum CodingKeys: String, CodingKey {
        case node, state, reason, since, deadline, running, unmovable, unsaved, stalled, warnings
        case secondsLeft = "seconds_left"
        case waitingFor = "waiting_for"
    }
}
