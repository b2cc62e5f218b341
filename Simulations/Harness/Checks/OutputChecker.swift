package import Cluster
package import Model

/// Checks that an ended task shows only the outputs of the attempt that decided its outcome.
package struct OutputChecker: Sendable {
    /// One attempt's requests to store its outputs, and the blob store's replies.
    private struct Attempt {
        var hasRun = false
        /// Whether the container disappeared, so that there was nothing to store.
        var hasVanished = false
        /// The time of the pending request to store the outputs, if any.
        var asked: Int64?
        /// Whether the blob store replied so late that the node may have timed out.
        var wasLate = false
        /// Whether the daemon died while storing the outputs, and retried after its restart.
        var wasInterrupted = false
        /// The blob store's replies to the request to store the attempt's outputs; there can be
        /// several, since a restarted daemon asks again.
        var answers: Set<AttemptOutputs> = []
    }

    /// The minimum time that a node waits for an attempt's outputs to be stored, in nanoseconds.
    private let storeWait: Int64
    private var attempts: [ContainerID: Attempt] = [:]
    /// For each task, its newest claim, and the attempt whose result that claim would commit.
    private var claims: [TaskID: (token: FencingToken, closes: FencingToken?)] = [:]
    private var confirmed: [TaskID: AttemptOutputs] = [:]

    /// Makes a checker for nodes that wait this long for their blob store.
    package init(storeWait: Duration) {
        self.storeWait = storeWait.nanoseconds
    }

    // MARK: Events

    /// Records a granted claim; `latest` is the token of the task's newest attempt in the holder's
    /// table.
    ///
    /// Only the newest claim can close a task. If its holder starts no new attempt, the holder
    /// closes the task with an earlier attempt's result.
    package mutating func granted(_ claim: ContainerID, latest: FencingToken?) {
        claims[claim.task] = (claim.token, latest)
    }

    /// An attempt's program has started.
    package mutating func ran(_ id: ContainerID) { attempts[id, default: Attempt()].hasRun = true }

    /// An attempt's container has disappeared without an exit status.
    package mutating func vanished(_ id: ContainerID) { attempts[id]?.hasVanished = true }

    /// A node has asked for an attempt's outputs to be stored.
    package mutating func asked(_ id: ContainerID, at time: Int64) {
        if attempts[id]?.asked != nil { attempts[id]?.wasInterrupted = true }
        attempts[id, default: Attempt()].asked = time
    }

    /// Records that a daemon died while storing the final checkpoint, before storing the outputs.
    package mutating func interrupted(_ id: ContainerID) { attempts[id]?.wasInterrupted = true }

    /// Records the blob store's reply.
    package mutating func stored(
        _ outputs: AttemptOutputs, of id: ContainerID, at time: Int64
    ) {
        var attempt = attempts[id] ?? Attempt()
        attempt.wasLate = isLate(attempt, at: time)
        attempt.asked = nil
        attempt.answers.insert(outputs)
        attempts[id] = attempt
    }

    /// Checks the outputs that a node shows for an ended task; returns the problem, if any.
    package mutating func saw(_ status: TaskStatus, at time: Int64) -> String? {
        if status.isUnconfirmed { return foreignTrees(in: status, of: status.token) }
        let (known, committed) = (confirmed[status.id], status.outputs.committed)
        guard known ?? committed == committed else { return "another node showed other outputs" }
        confirmed[status.id] = committed
        if status.outputs.isFromRow { return problem(withOutputsFromRowIn: status) }
        if let problem = droppedOutputs(of: status) { return problem }
        guard known == nil else { return nil }
        let token = standingAttempt(of: status.id)
        if let problem = foreignTrees(in: status, of: token) { return problem }
        guard let token, isOwnOutcome(status, of: token),
            let attempt = attempts[ContainerID(task: status.id, token: token)], attempt.hasRun,
            !attempt.answers.contains(status.outputs), !isLate(attempt, at: time)
        else { return nil }
        return "the outputs of its attempt \(token) are missing"
    }

    // MARK: Queries

    /// The outputs of a task's confirmed outcome.
    package func outputs(of task: TaskID) -> AttemptOutputs? { confirmed[task] }

    /// The attempt that decided a closed task's outcome.
    package func standingAttempt(of task: TaskID) -> FencingToken? { claims[task]?.closes }

    /// Whether a later claim closed the task with the result of an earlier claim's attempt.
    package func isClosedBySuccessor(_ task: TaskID) -> Bool {
        claims[task].map { $0.token != $0.closes } ?? false
    }

    /// Whether the blob store has ever answered for this attempt.
    package func wasStored(_ id: ContainerID) -> Bool { attempts[id]?.answers.isEmpty == false }

    /// Whether a node may show these outputs for the attempt.
    ///
    /// They must be what the attempt stored, or empty if storing did not finish in time.
    package func mayShow(_ outputs: AttemptOutputs, of id: ContainerID) -> Bool {
        let attempt = attempts[id] ?? Attempt()
        return attempt.answers.contains(outputs)
            || outputs.trees.isEmpty && (attempt.answers.isEmpty || attempt.wasLate)
    }

    /// Checks outputs that a node took from an attempt's row instead of from the outcome in the
    /// lock.
    ///
    /// The task must be canceled, lost or failed for a collected parent, and one of its attempts must
    /// have stored those outputs.
    private func problem(withOutputsFromRowIn status: TaskStatus) -> String? {
        guard
            status.state == .canceled || status.state == .lost || status.isCanceledMember
                || status.reason.contains("was removed from the history")
        else { return "its outputs are not those of its close" }
        let shown = status.outputs
        let isStored = attempts.contains { id, attempt in
            id.task == status.id
                && attempt.answers.contains {
                    $0.files == shown.files && (shown.log == nil || $0.log == shown.log)
                }
        }
        return isStored || shown.trees.isEmpty ? nil : "none of its attempts stored its outputs"
    }

    /// Checks that a canceled task shows the files of its last started attempt.
    ///
    /// This holds whichever node closed the task. Chunks are exempt, because the attempt in a
    /// chunk's status may be synthesised.
    private func droppedOutputs(of status: TaskStatus) -> String? {
        guard status.state == .canceled, status.outputs.isEmpty, status.spec.chunk == nil,
            let last = status.attempts.last(where: { $0.started != nil }), last.phase > .lost,
            let attempt = attempts[ContainerID(task: status.id, token: last.token)],
            !attempt.answers.isEmpty, attempt.answers.allSatisfy({ $0.files != nil })
        else { return nil }
        return "the outputs of its attempt \(last.token) are missing"
    }

    private func foreignTrees(in status: TaskStatus, of token: FencingToken?) -> String? {
        guard !status.outputs.trees.isEmpty else { return nil }
        guard let token else { return "it has outputs without an attempt" }
        let answers = attempts[ContainerID(task: status.id, token: token)]?.answers ?? []
        return answers.contains(status.outputs)
            ? nil : "its outputs are not those of its attempt \(token)"
    }

    /// Whether the task's outcome was reported by this attempt itself.
    ///
    /// Any node can cancel a task or declare it lost, so those outcomes need not come from the
    /// attempt. In particular, if a daemon dies while storing outputs, another node may close the
    /// canceled task before the daemon reports. A container can also vanish while it is being
    /// canceled.
    private func isOwnOutcome(_ status: TaskStatus, of token: FencingToken) -> Bool {
        let attempt = attempts[ContainerID(task: status.id, token: token)]
        return switch status.state {
        case .complete, .failed: !status.isCanceledMember
        case .canceled:
            status.attempts.contains { $0.token == token && $0.phase == .canceled }
                && attempt?.wasInterrupted != true && attempt?.hasVanished != true
        case .lost, .queued, .claimed, .running: false
        }
    }

    private func isLate(_ attempt: Attempt, at time: Int64) -> Bool {
        attempt.wasLate || attempt.asked.map { time - $0 >= storeWait } ?? false
    }
}

extension AttemptOutputs {
    /// The outputs as the lock committed them: `self`, or empty if `self` was copied from the
    /// attempt's row in the task table.
    var committed: AttemptOutputs { isFromRow ? AttemptOutputs() : self }
}

extension TaskStatus {
    /// Whether this is an individually canceled array member, which any node can close.
    fileprivate var isCanceledMember: Bool {
        if case .memberCanceled = OutcomeReason(reason).cause { true } else { false }
    }
}
