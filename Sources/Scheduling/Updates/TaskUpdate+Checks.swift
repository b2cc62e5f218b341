import Messaging
import Model
import Table

extension TaskUpdate {
    /// Throws if the update cannot apply to a task, or would stop it at once.
    func check(_ record: TaskRecord, _ table: TaskTable, at wall: WallTime) throws(Refusal) {
        let id = record.id
        guard !record.isSchedule else {
            throw Refusal(.invalid, "\(id) is a schedule; remove it, and add it again")
        }
        if let owner = record.kind.owner {
            throw Refusal(.invalid, "task \(id) is a part of \(owner); update that instead")
        }
        guard !record.state.isTerminal, !record.isCancelRequested else {
            let state = record.state.isTerminal ? record.state.rawValue : "canceled"
            throw Refusal(
                .conflict, "task \(id) has ended (\(state)); 'client retry' runs it again")
        }
        if let priority, !TaskSpec.priorities.contains(priority) {
            throw Refusal(.invalid, "a priority is in \(TaskSpec.priorities)")
        }
        try checkParallelMax(of: record)
        try checkTimeLimit(of: record, table, at: wall)
    }

    private func checkParallelMax(of record: TaskRecord) throws(Refusal) {
        guard let parallelMax else { return }
        guard let array = record.spec.array else {
            throw Refusal(.invalid, "task \(record.id) is no array, so it has no --max-parallel")
        }
        let width = record.spec.gateWidth
        guard parallelMax > 0, min(parallelMax, array.chunkCount) <= width else {
            let cause =
                width < ArraySpec.usualParallelMax
                ? ", since it was submitted before all nodes were upgraded" : ""
            throw Refusal(
                .conflict,
                "--max-parallel of array \(record.id) can be 1 to \(width)\(cause); for more, "
                    + "submit it again")
        }
    }

    private func checkTimeLimit(of record: TaskRecord, _ table: TaskTable, at wall: WallTime)
        throws(Refusal)
    {
        guard let limit = timeLimit, limit != .zero else { return }
        guard limit > .zero, limit <= Self.timeLimitMax else {
            throw Refusal(.invalid, "a time limit is positive, and at most thirty years")
        }
        // The start of a chunk is not that of its current member, nor that of a requeued job.
        let ages = ([record] + table.openChunkRows(of: record.id)).compactMap { part -> Duration? in
            guard part.state == .running, part.spec.chunk?.hasSeveralMembers != true,
                let age = part.latestAttempt?.started.map({ wall - $0 }),
                part.spec.timeLimit.map({ age < $0 && limit < $0 }) ?? true
            else { return nil }
            return age
        }
        guard let age = ages.max(), age >= limit else { return }
        throw Refusal(
            .conflict,
            "\(record.spec.array == nil ? "" : "a member of ")task \(record.id) has run for "
                + "\(age.shortText), so a time limit of \(limit.shortText) would stop it now; to add "
                + "that time, write +\(limit.shortText), and to stop it, cancel it")
    }
}

extension TaskSpec {
    /// Stamps `--first`, and drops the fields for updates and messages that are of no use; a
    /// resubmission keeps what the `known` spec has.
    mutating func prepareForUpdates(known: TaskSpec?, at wall: WallTime) {
        if firstSince != nil { firstSince = known?.firstSince ?? wall }
        if notify == .attached || notify == nil && known?.notify == .attached {
            notify = known.map(\.notify) ?? .attached
        }
        let isOfUse = array.map { $0.parallelMax < min($0.chunkCount, gateWidth) } == true
        parallelCeiling = known.map(\.parallelCeiling) ?? (isOfUse ? parallelCeiling : nil)
    }
}
