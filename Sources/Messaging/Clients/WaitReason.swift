package import Model

/// Why a task waits, what a person can do about it, and how long it lasts.
///
/// `client run`, `status` and `why` all show this one value.
package struct WaitReason: Hashable, Sendable {
    /// The kinds of wait; the raw values are part of the API.
    package enum Kind: String, Sendable, CaseIterable {
        /// Most of the lock's voters are unreachable, or do not answer.
        case noQuorum = "no_quorum"
        /// A forced quorum waits for the old leases to expire.
        case recovery
        /// The lease under which the task last ran has not expired.
        case lease
        /// The task waits indefinitely for its unreachable node.
        case absentNode = "absent_node"
        /// The task is frozen until its node regains a lease, or the cluster stops waiting.
        case paused
        /// No reachable node can run the task, however much room it has.
        case noEligibleNode = "no_eligible_node"
        /// The only candidate nodes do not advertise whether they can run the task.
        case unknownEligibility = "unknown_eligibility"
        /// Only drained nodes could run the task.
        case drained
        /// Every node that can run the task is full.
        case noRoom = "no_room"
        /// Nodes keep room for the task, or for another that comes before it.
        case keptRoom = "kept_room"
        /// The task's node is stopping preemptible tasks for it.
        case preemption
        /// The task's ranks lack room, nodes or containers.
        case ranks
        /// No obstacle is known; the task awaits its turn.
        case turn
        /// A task that this one depends on has not ended.
        case parents
        /// Somebody holds the task back.
        case held
        /// The start time has not come.
        case startTime = "start_time"
        /// The task's schedule holds it back.
        case schedule
        /// The pause before the next attempt is not over.
        case backoff
        /// The array already runs as many array members at once as it may.
        case arrayLimit = "array_limit"
        /// With its submitter's running tasks, the task would exceed a limit.
        case userLimit = "user_limit"
        /// The task by itself exceeds a limit of its submitter.
        case userLimitTooLow = "user_limit_too_low"
        /// The image or the input files are being fetched, or are missing.
        case fetch
    }

    /// What the task waits for; of several causes, the one to fix first.
    package var kind: Kind
    /// The cause, in lower case and without a full stop.
    package var reason: String
    /// What a person can do; `nil` if the wait ends by itself.
    package var remedy: String?
    /// How long the wait still lasts, where that is known.
    package var timeLeft: Duration?
    /// The time by which running tasks' timeouts will have freed enough room for the task.
    package var latestStart: WallTime?

    package init(_ kind: Kind, _ reason: String, remedy: String? = nil, timeLeft: Duration? = nil) {
        self.kind = kind
        self.reason = reason
        self.remedy = remedy
        self.timeLeft = timeLeft
    }

    /// Joins the non-`nil` wait reasons into a single reason, which takes its `kind` from the last
    /// of them; `nil` if there are none.
    package init?(allOf waits: [WaitReason?]) {
        let waits = waits.compactMap { $0 }
        guard let last = waits.last else { return nil }
        let (remedies, times) = (waits.compactMap(\.remedy), waits.compactMap(\.timeLeft))
        self.init(
            last.kind, waits.map(\.reason).joined(separator: "; "),
            remedy: remedies.isEmpty ? nil : remedies.joined(separator: "; also, "),
            timeLeft: times.count == waits.count ? times.max() : nil)
    }

    /// A copy with `clause` prepended to the text of `reason`.
    package func prefixed(_ clause: String) -> WaitReason {
        WaitReason(kind, clause + reason, remedy: remedy, timeLeft: timeLeft)
    }
}

extension Duration {
    /// The whole seconds, rounded up, so that a countdown shows 0 only when it is over.
    package var secondsRoundedUp: Int { Int(max(seconds, 0).rounded(.up)) }
}
