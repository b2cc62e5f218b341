import Content
import Messaging
package import Model
import Table

/// Takes the checkpoints of this node's attempts, and records them in the table.
///
/// A periodic checkpoint is recorded only once a second node has it, so that it survives the loss
/// of this node. A final checkpoint is recorded at once, and `AttemptEndings` waits for its copy.
/// With `--nodes`, rank 0 uses `CheckpointRounds`; for other ranks, this type stores only their
/// part of the final checkpoint.
package struct CheckpointTaker: Sendable {
    /// The node state that `CheckpointTaker` reads for one attempt.
    struct Context {
        /// What the table knows of the task's checkpoints.
        let register: CheckpointRegister
        /// Whether the claim is live, and either the program runs or this is rank 0 awaiting other
        /// ranks.
        let isRunning: Bool
        /// Whether this node holds a lease but has no peer that could take a copy.
        let isAlone: Bool
        let storedTrees: TreeRetention
        let wallTime: WallTime
        let now: Instant
    }

    /// The deadlines of an attempt.
    package enum Timer: Sendable {
        /// A task's checkpoint interval has elapsed.
        case interval(ContainerID)
        /// The final checkpoint has timed out.
        case finalOverdue(ContainerID)

        var attempt: ContainerID {
            switch self {
            case .interval(let id), .finalOverdue(let id): id
            }
        }
    }

    private enum Step: Equatable, Sendable {
        case idle
        case storing(since: Instant)
        case copying
        case finishing
    }

    private enum Role: Sendable { case single, rankZero, otherRank }

    private struct Attempt: Sendable {
        let role: Role
        let spec: CheckpointSpec
        let files: TaskFiles
        /// The attempt's last recorded checkpoint, or else the one it started from.
        var recorded: Checkpoint?
        /// A newer checkpoint that is not yet recorded, since only this node is known to store it.
        var pending: (tree: FileTree, time: WallTime)?
        var step = Step.idle
        /// Whether an interval has passed since the last checkpoint request.
        var isDue = false
        var hasRemarked = false
    }

    private let storeWait: Duration
    private let mutation: NodeMutation?
    private var attempts: [ContainerID: Attempt] = [:]

    init(timing: BlobTiming, mutation: NodeMutation?) {
        storeWait = timing.storeWait
        self.mutation = mutation
    }

    // MARK: Events

    /// Starts periodic checkpoints; `spec.checkpoint.start` is the folder's last known state.
    mutating func begin(_ id: ContainerID, _ spec: TaskSpec, at now: Instant) -> [Action] {
        invariant(spec.takesCheckpoints, "\(id) takes periodic checkpoints, which are not its job")
        guard attempts[id] == nil, let attempt = attempt(spec) else { return [] }
        attempts[id] = attempt
        return [.timer(.checkpoints(.taker(.interval(id))), due: now + attempt.spec.pace)]
    }

    /// Takes a periodic checkpoint without waiting for the interval.
    mutating func takeNow(_ id: ContainerID, _ context: Context) -> [Action] {
        guard attempts[id]?.step == .idle, context.isRunning else { return [] }
        attempts[id]?.isDue = true
        return awaitInterval(id, context)
    }

    /// Takes the final checkpoint, then sends `checkpointTaken` to `ContainerSupervisor`.
    mutating func finish(
        _ id: ContainerID, _ spec: TaskSpec, _ exit: ExitStatus, _ context: Context
    ) -> [Action] {
        attempts[id] = attempts[id] ?? attempt(spec)
        attempts[id]?.step = .finishing
        let isSuccess = exit.code == 0 || mutation.isOn(.trustsKilledPrograms)
        return [.timer(.checkpoints(.taker(.finalOverdue(id))), due: context.now + storeWait)]
            + request(id, isSuccess ? .exited : exit.code < 128 ? .failed : .killed, context)
    }

    /// Handles an expired timer; ignores one that is obsolete.
    mutating func expired(_ timer: Timer, _ context: Context) -> [Action] {
        let id = timer.attempt
        guard case .interval = timer else {
            return conclude(id, .notStored(CheckpointFailure(.timedOut)), context)
        }
        guard let attempt = attempts[id], attempt.step != .finishing else { return [] }
        guard context.isRunning else {
            attempts[id] = nil
            return []
        }
        attempts[id]?.isDue = true
        let next = Action.timer(.checkpoints(.taker(timer)), due: context.now + attempt.spec.pace)
        if case .storing(let since) = attempt.step,
            context.now - since > attempt.spec.interval + storeWait
        {
            return [next] + note(CheckpointFailure(.timedOut), of: id, context)
        }
        return attempt.step == .idle ? [next] + awaitInterval(id, context) : [next]
    }

    /// Handles the result of a checkpoint request.
    mutating func stored(
        _ id: ContainerID, _ occasion: CheckpointRequest.Occasion, _ result: CheckpointResult,
        _ context: Context
    ) -> [Action] {
        guard occasion == .periodic else { return conclude(id, result, context) }
        guard let step = attempts[id]?.step, step == .finishing || context.isRunning else {
            return []
        }
        let discards = take(result, of: id, context)
        // Keep the periodic result as a fallback for the final checkpoint.
        guard step != .finishing else { return discards }
        if case .notStored(let failure) = result {
            // Don't warn if a rank's exit interrupted this checkpoint; the final one follows.
            let warning = failure.cause == .interrupted ? [] : note(failure, of: id, context)
            return warning + awaitInterval(id, context)
        }
        guard let tree = attempts[id]?.pending?.tree.digest else {
            return discards + awaitInterval(id, context)
        }
        attempts[id]?.step = .copying
        guard !mutation.isOn(.recordsUncopiedCheckpoints) else {
            return discards + copied(id, copies: 2, context)
        }
        return discards + [.trees(.copy(tree, for: .checkpoint(id), copies: 2))]
    }

    /// Handles the end of a periodic checkpoint's replication, with its number of copies.
    mutating func copied(_ id: ContainerID, copies: Int, _ context: Context) -> [Action] {
        guard attempts[id]?.step == .copying, context.isRunning else { return [] }
        invariant(attempts[id]?.pending != nil, "\(id) waits for the copy of no checkpoint")
        guard copies >= (context.isAlone ? 1 : 2) else {
            return note(CheckpointFailure(.notCopied), of: id, context) + awaitInterval(id, context)
        }
        return record(id, sequence: nextSequence(of: id, context)) + awaitInterval(id, context)
    }

    /// Records a remark; only the attempt's first is kept.
    private mutating func remark(_ remark: CheckpointRemark, on id: ContainerID) -> [Action] {
        guard attempts[id]?.hasRemarked == false else { return [] }
        attempts[id]?.hasRemarked = true
        let extras = CheckpointExtras(remark: .init(token: id.token, remark: remark))
        return [
            .table(.writeCheckpointExtras(id.task, extras)),
            .warning(about: id.task, remark.message),
        ]
    }

    // MARK: Steps

    private func attempt(_ spec: TaskSpec) -> Attempt? {
        let role: Role =
            spec.kind.startsAlone ? .single : spec.kind.standsForItself ? .rankZero : .otherRank
        return spec.checkpoint.map {
            Attempt(
                role: role, spec: $0, files: spec.files ?? TaskFiles(inputs: nil),
                recorded: role == .otherRank ? nil : $0.start)
        }
    }

    /// Requests a periodic checkpoint if one is due, or else goes idle.
    private mutating func awaitInterval(_ id: ContainerID, _ context: Context) -> [Action] {
        guard attempts[id]?.isDue == true else {
            attempts[id]?.step = .idle
            return []
        }
        attempts[id]?.isDue = false
        attempts[id]?.step = .storing(since: context.now)
        return request(id, .periodic, context)
    }

    private func request(
        _ id: ContainerID, _ occasion: CheckpointRequest.Occasion, _ context: Context
    ) -> [Action] {
        guard let attempt = attempts[id] else { return [] }
        // The store detects changes by comparing the folder with `previous`, the last recorded
        // checkpoint. Omit it if it is damaged, or if a newer checkpoint is pending: "unchanged"
        // could then refer to either. Rank 0 passes it despite a pending checkpoint, since
        // checkpoint rounds need it.
        let isClear = attempt.pending == nil || attempt.role == .rankZero
        let previous = isClear ? attempt.recorded?.tree.digest : nil
        var request = CheckpointRequest(
            spec: attempt.spec, files: attempt.files, occasion: occasion,
            previous: previous.flatMap { context.storedTrees[$0]?.digest })
        if attempt.role == .rankZero { return [.checkpoints(.startRound(id, request))] }
        if attempt.role == .otherRank { request.step = .read(round: nil) }
        return [.store(.storeCheckpoint(id, request))]
    }

    /// Makes a newly stored checkpoint `pending`, to be recorded later, and releases the previous
    /// pending checkpoint.
    private mutating func take(_ result: CheckpointResult, of id: ContainerID, _ context: Context)
        -> [Action]
    {
        guard let attempt = attempts[id] else { return [] }
        var tree: FileTree?
        var actions: [Action] = []
        switch result {
        case .stored(let stored): tree = stored
        case .storedWithRemark(let stored, let text):
            (tree, actions) = (stored, remark(text, on: id))
        case .unchanged: break
        case .notStored, .setAside: return []
        }
        if tree == attempt.recorded?.tree { tree = nil }
        guard tree != attempt.pending?.tree else { return actions }
        attempts[id]?.pending = tree.map { ($0, context.wallTime) }
        return actions + (attempt.pending.map { [.trees(.supersede($0.tree.digest))] } ?? [])
    }

    private mutating func conclude(
        _ id: ContainerID, _ result: CheckpointResult, _ context: Context
    ) -> [Action] {
        guard attempts[id]?.step == .finishing else { return [] }
        var actions = take(result, of: id, context)
        switch result {
        case .notStored(let failure), .setAside(_, let failure):
            actions += record(id, sequence: nextSequence(of: id, context))
            actions += note(failure, of: id, sequence: Checkpoint.finalSequence, context)
        case .stored, .storedWithRemark, .unchanged:
            actions += record(id, sequence: Checkpoint.finalSequence)
        }
        if case .setAside(let tree, _) = result, !mutation.isOn(.discardsDoubtfulFolders) {
            let folder = Checkpoint(
                token: id.token, sequence: Checkpoint.finalSequence, tree: tree,
                time: context.wallTime)
            actions.append(.setAside(folder, of: id.task, because: .interrupted))
        }
        let last = attempts.removeValue(forKey: id)?.recorded
        return actions + [.supervisor(.checkpointTaken(id, last))]
    }

    /// Writes the pending checkpoint into the table, if there is one.
    private mutating func record(_ id: ContainerID, sequence: UInt64) -> [Action] {
        guard let (tree, time) = attempts[id]?.pending else { return [] }
        invariant(tree != attempts[id]?.recorded?.tree, "\(id) records one folder twice in a row")
        invariant(
            sequence < Checkpoint.finalSequence || attempts[id]?.step == .finishing,
            "\(id) records a final checkpoint while it runs")
        let checkpoint = Checkpoint(token: id.token, sequence: sequence, tree: tree, time: time)
        attempts[id]?.pending = nil
        attempts[id]?.recorded = checkpoint
        // Ranks above 0 record their checkpoint parts only in their attempt rows.
        guard attempts[id]?.role != .otherRank else { return [] }
        return [.table(.writeCheckpoints(id.task, CheckpointRegister(checkpoint)))]
    }

    /// Updates the task's checkpoint warning, which stays until a newer checkpoint.
    private func note(
        _ failure: CheckpointFailure, of id: ContainerID, sequence: UInt64? = nil,
        _ context: Context
    ) -> [Action] {
        let warning = context.register.warning
        guard failure != warning || sequence != nil else { return [] }
        let note = CheckpointRegister.Note(
            token: id.token, sequence: sequence ?? nextSequence(of: id, context), failure: failure)
        let write = Action.table(.writeCheckpoints(id.task, CheckpointRegister(note: note)))
        guard failure.cause != warning?.cause else { return [write] }
        let text = "its checkpoint was not stored: \(failure.message)"
        return (attempts[id]?.role == .otherRank ? [] : [write]) + [.warning(about: id.task, text)]
    }

    /// A checkpoint sequence number higher than any that the attempt has used.
    ///
    /// It is based on the machine's clock, since after a crash this node may have forgotten a
    /// number that peers have seen.
    private func nextSequence(of id: ContainerID, _ context: Context) -> UInt64 {
        let known = context.register.lastSequence(of: id.token) ?? 0
        let milliseconds = UInt64(clamping: context.now.nanoseconds / 1_000_000)
        return min(
            max(min(known, Checkpoint.finalSequence) + 1, milliseconds),
            Checkpoint.finalSequence - 1)
    }
}

extension Action {
    /// Records a checkpoint with its task, marked so that no attempt resumes from it by default.
    static func setAside(
        _ folder: Checkpoint, of task: TaskID, because cause: SetAsideCheckpoint.Cause
    ) -> Action {
        let extras = CheckpointExtras(setAside: SetAsideCheckpoint(folder, cause: cause))
        return .table(.writeCheckpointExtras(task, extras))
    }
}
