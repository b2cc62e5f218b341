import CRDT
package import Model

extension TaskRecord {
    /// The most bytes by which a rank's spec is longer than its task's.
    package static let rankSpecGrowthBytesMax = 64

    /// Whether this is a rank other than 0, which users do not see as a task.
    package var isRank: Bool { spec.owningTask != nil }

    /// The latest roster that rank 0 has written.
    package var roster: Roster? { content.roster?.content }

    /// The task's rank numbers above 0; empty unless this is rank 0 of a task with `--nodes`.
    package var otherRanks: Range<Int> { 1..<(spec.leadsRanks ? spec.rankCount : 1) }

    /// Whether losing rank 0 ends the task; a node then needs no free capacity to close the task.
    package var endsWithRankZero: Bool {
        guard spec.leadsRanks, state != .queued, let row = latestAttempt else { return false }
        return !spec.runsAgain(after: .loss, row.count)
    }

    /// An ended task's approximate size in the lock, including its ranks, which are freed with it.
    var lockSizeBytesWithRanks: Int { isRank ? 0 : (close?.lockSizeBytes ?? 0) * spec.rankCount }

    /// The attempt with this token.
    package func row(_ token: FencingToken) -> AttemptRow? { attempts.last { $0.token == token } }

    /// This rank's attempt that belongs to rank 0's `attempt`.
    ///
    /// There may be several, since a node with a stale table may claim an ended rank again. The
    /// last one that started is returned, or the last of all if none started.
    package func row(serving attempt: FencingToken) -> AttemptRow? {
        attempts.last { $0.started != nil && $0.reason.rankZero == attempt }
            ?? attempts.last { $0.reason.rankZero == attempt }
    }

    /// The submission for this task's rank `number`, which is above 0.
    ///
    /// It omits variables, dependencies and checkpoint, which the rank's node reads from the task's
    /// record. Only rank 0 decides when the rank runs.
    fileprivate func submission(ofRank number: Int) -> Submission {
        var spec = submittedSpec
        spec.ranks?.part = RankSpec.Part(task: id, birth: birth, number: number)
        (spec.restart, spec.attemptsMax) = (.always, nil)
        (spec.environment, spec.dependencies, spec.checkpoint) = ([], [], nil)
        (spec.scheduleRole, spec.notBefore, spec.isHeld) = (nil, nil, false)
        (spec.options.hasInput, spec.options.terminal) = (false, nil)
        return Submission(
            birth: RankNames(task: id).birth(of: number), spec: spec, submitted: submitted)
    }

    /// Which rank this is; `nil` without `--nodes`.
    package var rankNumber: Int? { spec.ranks?.number }

    /// A rank's part of a checkpoint, for as long as rank 0 may need to merge it.
    package var finalPart: Checkpoint? {
        isRank && outcome == nil ? latestAttempt?.outputs.checkpoint : nil
    }
}

/// Writes, finds and collects the records of ranks.
extension TaskTable {
    /// Merges a roster into its task, and creates missing rank records while gathering.
    mutating func write(_ roster: Roster, of id: TaskID, at now: Instant) {
        mutate(id, at: now) { $0.boxedRoster = Box(roster) }
        guard roster.stage == .gathering, let task = tasks[id] else { return }
        for number in task.otherRanks where rank(number, of: id) == nil {
            let submission = task.submission(ofRank: number)
            guard !isCollected(submission.birth) else { continue }
            var delta = TaskDelta(id: RankNames(task: id).id(of: number), dots: [])
            delta.submission = submission
            if tasks[delta.id] == nil { joinOwn(delta, at: now) }
        }
    }

    /// The record of a rank other than 0, if this table has it.
    package func rank(_ number: Int, of task: TaskID) -> TaskRecord? {
        tasks[RankNames(task: task).id(of: number)].flatMap {
            $0.spec.owningTask == task ? $0 : nil
        }
    }

    /// The records that this table has of a task's ranks above 0.
    package func ranks(of task: TaskRecord) -> [TaskRecord] {
        task.otherRanks.compactMap { rank($0, of: task.id) }
    }

    /// Whether a rank's record was collected, or an unrelated task was submitted under its ID.
    package func isGone(rank number: Int, of task: TaskID) -> Bool {
        let names = RankNames(task: task)
        guard let record = tasks[names.id(of: number)] else {
            return isCollected(names.birth(of: number))
        }
        return record.spec.owningTask != task
    }

    /// Whether an ended task's rank results have all arrived; they can lag behind its close.
    package func hasRankResults(of task: TaskRecord) -> Bool {
        guard task.spec.leadsRanks, let attempt = task.outcome?.reason.rankZero else { return true }
        return task.otherRanks.allSatisfy { number in
            rank(number, of: task.id)?.row(serving: attempt).map { $0.phase > .lost }
                ?? isGone(rank: number, of: task.id)
        }
    }

    /// Whether a record is a rank that must be kept, because its task is still in the table and
    /// needs the rank's results.
    func isKeptForTask(_ record: TaskRecord) -> Bool {
        record.spec.owningTask.map { tasks[$0] != nil } ?? false
    }

    /// Makes a collected task's ended ranks due for collection too.
    mutating func expireRanks(of task: TaskRecord, at now: Instant) {
        for rank in ranks(of: task) {
            guard let time = rank.closed else { continue }
            closed.evict(TaskHistory.Rank(closed: time, id: rank.id), at: now)
            closed.postpone(rank.id, until: now)
        }
    }
}

extension TaskSpec {
    /// On how many nodes the task runs.
    package var rankCount: Int { ranks?.count ?? 1 }

    /// The resources of all ranks together, if each needs `resources`.
    package func total(_ resources: Resources) -> Resources {
        (1..<rankCount).reduce(resources) { sum, _ in sum + resources }
    }
}

extension TaskKind {
    /// The kind of a rank: rank 0 is the task itself, and the others are its parts.
    init(_ ranks: RankSpec) {
        let task = ranks.part?.task
        self.init(
            owner: task, isQueued: task == nil, startsAlone: false, standsForItself: task == nil)
    }
}
