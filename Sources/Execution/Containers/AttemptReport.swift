import Content
import Lock
package import Model
import Table

/// Reports an attempt's progress: first to the task table, then to the lock.
///
/// An attempt that has ended either closes its task, or releases the claim so that the task can run
/// again.
struct AttemptReport {
    /// How the end of an attempt is reported.
    struct Ending {
        /// The actions that write the attempt's final row to the task table.
        let row: [Action]
        /// Closes the task or releases the claim.
        let settlement: Action

        /// Writes the terminal row, and closes or releases the claim without waiting.
        var actions: [Action] { row + [settlement] }
    }

    let allocation: Allocation
    private let context: ExecutionContext
    /// The attempt's outputs; both row and outcome carry them.
    private let outputs: AttemptOutputs

    init(
        _ allocation: Allocation, _ context: ExecutionContext,
        outputs: AttemptOutputs = AttemptOutputs()
    ) {
        self.outputs = outputs
        self.allocation = allocation
        self.context = context
    }

    /// The ending for a program that exited or could not be started.
    func exited(_ exit: ExitStatus, reason: String) -> Ending {
        if let ending = endingByRanks(exit) { return ending }
        return switch allocation.endCause {
        case .forfeited:
            forfeited(reason: leaseReason)
        case .handedBack where allocation.phase == .creating:
            neverRan(reason: AttemptReason.nodeLeft, backoff: .zero)
        case .handedBack:
            ended(.loss, as: .lost, exit: exit, reason: AttemptReason.nodeLeft)
        case .withdrawn:
            neverRan(
                reason: allocation.spec.isHeld ? AttemptReason.held : drainReason, backoff: .zero)
        case .preempted(let task): preempted(for: task)
        case .drained:
            ended(.loss, as: .lost, exit: exit, reason: drainReason)
        case .canceled:
            close(.canceled, exit: exit, reason: reason)
        case .timedOut:
            failed(exit, reason: OutcomeReason.Cause(timeoutOf: allocation.spec).text)
        case .requeued where outputs.failure != nil:
            close(.failed, exit: exit, reason: AttemptReason.requeueWithoutFiles)
        case .requeued(let restarts):
            ended(
                .loss, as: .lost, exit: nil,
                reason: OutcomeReason.Cause.requeued(restarts: restarts).text)
        // Exit code 0 means that the program finished before any kill.
        case _ where exit.code == 0 && reason.isEmpty:
            wrongResult ?? ended(.success, as: .complete, exit: exit, reason: "")
        // The task was killed to free memory, so restart it as after a node loss. The row records
        // how much it used.
        case .displaced:
            ended(.loss, as: .failed, exit: exit, reason: AttemptReason.displaced)
        case .filledDisk:
            failed(exit, reason: AttemptReason.filledDisk)
        case .tooManyProcesses:
            failed(exit, reason: AttemptReason.tooManyProcesses)
        case .outOfMemory, .ranksEnded, .orphaned, .abandoned, nil:
            failed(exit, reason: reason)
        }
    }

    /// The `Ending` of an attempt whose container vanished; `reason` is `nil` if the lease ended.
    func vanished(reason: String?) -> Ending {
        if allocation.phase == .creating, let ending = endingByRanks(nil) { return ending }
        // The runner can't tell why the guard exited, so check whether its deadline has passed.
        let isGuardDue = context.guardDeadline.map { $0 <= context.now } ?? false
        let isFenced = allocation.isLeaseBound && allocation.started != nil && isGuardDue
        let reason = isFenced ? leaseReason : reason ?? leaseReason
        return switch allocation.endCause {
        case .forfeited:
            forfeited(reason: reason)
        case .handedBack where allocation.phase == .creating:
            neverRan(reason: AttemptReason.nodeLeft, backoff: .zero)
        case .withdrawn:
            neverRan(
                reason: allocation.spec.isHeld ? AttemptReason.held : drainReason, backoff: .zero)
        case .preempted(let task): preempted(for: task)
        case .canceled:
            close(.canceled, exit: nil, reason: reason)
        case .timedOut, .handedBack, .drained, .outOfMemory, .displaced, .filledDisk,
            .tooManyProcesses, .ranksEnded, .orphaned, .abandoned, .requeued, nil:
            ended(.loss, as: .lost, exit: nil, reason: reason)
        }
    }

    /// The `Ending` for a program that never started: the claim is released, and does not count as
    /// an attempt.
    func neverRan(reason: String, backoff: Duration) -> Ending {
        Ending(
            row: row(.lost, hasRun: false, reason: reason),
            settlement: release(after: nil, backoff: backoff))
    }

    /// The `Ending` for a program that can never start: the task fails, whatever its restart
    /// policy.
    func cannotRun(reason: String) -> Ending {
        close(.failed, exit: ExitStatus(code: 125), reason: reason)
    }

    /// The `Ending` for a program that can't start because outputs of its parents are missing.
    func lacks(_ failure: ParentOutputs.Failure) -> Ending {
        switch failure {
        case .unknown(let cause):
            neverRan(reason: MissingInputs.text(cause), backoff: RestartBackoff.delayMin)
        case .unstored(let reason): cannotRun(reason: reason)
        }
    }

    // MARK: Endings

    /// The `Ending` of a preempted attempt; whatever its exit code, it does not count as an
    /// attempt.
    private func preempted(for task: TaskID) -> Ending {
        guard allocation.started != nil else {
            return neverRan(reason: AttemptReason.gaveWay(to: task), backoff: .zero)
        }
        let cause = OutcomeReason.Cause.preempted(
            for: task, count: allocation.claim.preemptionCount &+ 1)
        return neverRan(reason: cause.text, backoff: .zero)
    }

    /// The `Ending` of a program that has exited with 0, if its results are not those of a local run.
    private var wrongResult: Ending? {
        guard allocation.spec.isStrict, !context.mutation.isOn(.completesWrongResults),
            let remark = outputs.remarks.first(where: \.cause.failsTask)
        else { return nil }
        // The remark itself has the paths, and a reason has no room for them twice.
        let cause = OutcomeReason.Cause.wrongResult(OutputRemark(remark.cause).message)
        return failed(ExitStatus(code: 125), reason: cause.text)
    }

    func failed(_ exit: ExitStatus, reason: String) -> Ending {
        // Another attempt would end in the same way.
        if case .wrongResult? = OutcomeReason.Cause(text: reason) {
            return close(.failed, exit: exit, reason: reason)
        }
        let isOutOfMemory = exit.wasOutOfMemory && reason.isEmpty
        let reason =
            isOutOfMemory
            ? AttemptReason.outOfMemory(allocation.spec, usage: allocation.usage) : reason
        guard !allocation.wasDisturbed(by: context.wallTime) else {
            let text = AttemptReason.disturbed(AttemptReason.failure(reason, exit))
            return ended(.loss, as: .lost, exit: exit, reason: text)
        }
        return ended(.failure, as: .failed, exit: exit, reason: reason)
    }

    /// The attempt's `Ending`: it releases the claim if the task restarts after `end`, and
    /// otherwise closes the task with the outcome `kind`.
    func ended(
        _ end: AttemptEnd, as kind: TaskOutcome.Kind, exit: ExitStatus?, reason: String
    ) -> Ending {
        guard allocation.runsAgain(after: end) else {
            return close(kind, exit: exit, reason: reason)
        }
        let phase = end == .loss ? .lost : kind.phase
        return Ending(
            row: row(phase, exit: kind == .lost ? nil : exit, reason: reason),
            settlement: release(
                after: end, backoff: end == .loss || !standsForItself ? .zero : backoff))
    }

    /// The ending for a claim that this node has lost; the lock is not notified.
    private func forfeited(reason: String) -> Ending {
        Ending(row: row(.lost, reason: reason), settlement: .unleasedContainerEnded)
    }

    // MARK: Table and lock

    func close(_ kind: TaskOutcome.Kind, exit: ExitStatus?, reason: String) -> Ending {
        let outcome = TaskOutcome(
            kind: kind, exit: exit,
            reason: OutcomeReason(
                reason, outputs: outputs, rankZero: allocation.servedClaim, gpus: gpus))
        return Ending(
            row: row(kind.phase, exit: exit, reason: reason),
            settlement: standsForItself
                ? .lock(.close(allocation.id.task, allocation.id.token, outcome))
                : release(after: nil, backoff: .zero))
    }

    private func release(after end: AttemptEnd?, backoff: Duration) -> Action {
        .lock(.release(allocation.id.task, allocation.id.token, after: end, notBefore: backoff))
    }

    /// Writes the attempt's row.
    func row(
        _ phase: AttemptRow.Phase, exit: ExitStatus? = nil, hasRun: Bool = true, reason: String = ""
    ) -> [Action] {
        let id = allocation.id
        var row = AttemptRow(
            token: id.token, session: allocation.claim.session, node: context.node, phase: phase)
        row.count = allocation.claim.count
        if !hasRun, row.count.used > 0 { row.count.used -= 1 }
        row.exit = exit
        row.reason = OutcomeReason(
            AttemptReason.joining(reason, note: allocation.note, exit: exit), outputs: outputs,
            start: hasRun || allocation.started != nil ? allocation.start : nil,
            rankZero: allocation.servedClaim, gpus: gpus)
        row.claimed = allocation.claimed
        row.started = allocation.started
        if phase.isTerminal {
            row.usage = allocation.usage
            row.ended = endTime
        }
        // A chunk needs its own kind of write, since it has no record before its first claim.
        let chunk = allocation.spec.chunkID
        let write = Action.table(
            chunk.map { .writeChunkAttempt($0, row) } ?? .writeAttempt(id.task, row))
        let count = Action.countUsage(id, allocation.spec, row)
        return phase == .running || phase.isTerminal
            ? [count, write, .replicateLog(id)] : [count, write]
    }

    /// Whether the attempt may close its own task; ranks above 0 only release their claims.
    private var standsForItself: Bool { allocation.spec.kind.standsForItself }

    private var gpus: GPUUsage? { allocation.gpus.usage }

    private var leaseReason: String {
        guard !allocation.pauses else { return AttemptReason.givenUp }
        return (context.isQuorumLost ? AttemptReason.quorumLost : AttemptReason.leaseExpired)
            + (allocation.lacksFreezer ? AttemptReason.noFreezer : "")
    }

    private var drainReason: String {
        context.isPoweringOff ? AttemptReason.nodeShutDown : AttemptReason.nodeDrained
    }

    private var backoff: Duration {
        RestartBackoff.delay(started: allocation.started, ended: endTime, allocation.claim.count)
    }

    /// When the program ended, for display; this may be long before the node noticed.
    ///
    /// A frozen node may wake to find containers that its guard killed long ago.
    var endTime: WallTime {
        let latest = context.wallTime
        var end = min(allocation.ended ?? latest, latest)
        if allocation.isLeaseBound, let deadline = context.guardDeadline {
            end = min(end, context.clock.time(at: deadline))
        }
        // Never report an end before the start, even if the clock was set back.
        return max(end, min(allocation.started ?? allocation.claimed, latest))
    }
}

extension TaskRecord {
    /// The outcome that the newest attempt has reported, if no other attempt is to follow.
    package var reportedOutcome: TaskOutcome? {
        guard let attempt = latestAttempt, !runsAgain,
            let kind = TaskOutcome.Kind.allCases.first(where: { $0.phase == attempt.phase })
        else { return nil }
        return TaskOutcome(
            kind: kind, exit: kind == .lost ? nil : attempt.exit, reason: attempt.reason)
    }
}
