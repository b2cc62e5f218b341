import Execution
package import Gossip
import Messaging
package import Model
package import Scheduling
package import Table

/// Says where the ranks of a task are, and what keeps them from starting together.
package struct RankReport {
    let context: RankContext

    /// Captures the node's state.
    package init(_ dispatcher: Dispatcher, _ table: TaskTable, _ membership: Membership) {
        context = dispatcher.rankContext(table, membership)
    }

    /// The ranks of a task's newest attempt; for an ended task, of the last attempt that ran.
    func statuses(of task: TaskRecord) -> [RankStatus] {
        let ran = task.state == .canceled ? task.attempts.last { $0.started != nil } : nil
        let newest = task.state == .queued ? nil : (ran ?? task.latestAttempt)?.token
        return statuses(of: task, attempt: task.outcome?.reason.rankZero ?? newest)
    }

    /// The ranks of one attempt; with no attempt, all ranks are waiting.
    package func statuses(of task: TaskRecord, attempt: FencingToken?) -> [RankStatus] {
        guard task.spec.leadsRanks else { return [] }
        let isOver = attempt.map { context.isOver($0, of: task) } ?? task.state.isTerminal
        return (0..<task.spec.rankCount).map { number in
            var status = RankStatus(
                number: number, id: RankNames(task: task.id).id(of: number),
                state: isOver ? .stopped : .waiting)
            if number == 0 { status.outputs = task.outputs(ofClosing: attempt) }
            guard let record = number == 0 ? task : context.table.rank(number, of: task.id),
                let row = attempt.flatMap({ number == 0 ? task.row($0) : record.row(serving: $0) })
            else { return status }
            var shown = StatusReport.attempt(row, of: record, context.membership)
            shown.number = attempt.flatMap(task.row(_:)).map(task.number) ?? 0
            (status.attempt, status.state, status.usage) = (shown, .init(shown.phase), row.usage)
            if status.outputs.isEmpty { status.outputs = row.outputs }
            status.outputs.checkpoint = nil
            return status
        }
    }

    /// Warns if an ended task's checkpoint covers only rank 0; this is inferred here, since release
    /// 0.3.0 stored no such warning.
    func remark(on task: TaskStatus) -> CheckpointRemark? {
        guard task.state.isTerminal, task.checkpoint != nil, task.checkpointWarning == nil
        else { return nil }
        let partless = task.ranks.dropFirst().first { rank in
            guard let token = rank.attempt?.token, rank.outputs.files != nil else { return false }
            return context.table.record(rank.id)?.row(token)?.outputs.checkpoint == nil
        }
        return partless.map {
            CheckpointRemark(.rankZeroOnly, detail: "the node of rank \($0.number)")
        }
    }

    /// What the ranks of a claimed or running task wait for.
    func wait(of task: TaskRecord) -> WaitReason? {
        guard let roster = task.roster, roster.token == task.latestAttempt?.token else {
            return nil
        }
        let claims = context.claims(for: roster.token, of: task)
        func names(where isListed: (AttemptRow) -> Bool) -> NameList? {
            let rows = claims.compactMap { $0 }.filter(isListed)
            return rows.isEmpty
                ? nil : NameList(rows.map { context.membership.displayName(of: $0.node) })
        }
        switch roster.stage {
        case .gathering:
            let missing = claims.count { $0 == nil }
            guard missing > 0, let held = names(where: { _ in true }) else { return nil }
            return WaitReason(
                .ranks,
                "the task has \(claims.count - missing) of \(claims.count) nodes (\(held)), and "
                    + "is claiming \(missing) more")
        case .placed:
            return names { $0.phase == .claimed }.map {
                WaitReason(
                    .ranks,
                    "all ranks have a node; inputs or containers are not ready on \($0), or "
                        + "preempted tasks are in their grace period there")
            }
        case .started, .stopping: return absentRank(of: task)
        }
    }

    /// The wait reason if a started task has a rank on an unreachable node.
    func absentRank(of task: TaskRecord) -> WaitReason? {
        guard let roster = task.roster, roster.token == task.latestAttempt?.token,
            roster.stage == .started || roster.stage == .stopping
        else { return nil }
        let absent = roster.entries.enumerated().first { number, entry in
            !context.membership.isReachable(entry.node)
                && context.table.rank(number, of: task.id).map {
                    context.isOver(entry.token, of: $0)
                }
                    == false
        }
        let fate = task.spec.onPartition == .pause ? "that rank is paused" : "the attempt is lost"
        return absent.map {
            WaitReason(
                .lease,
                "node \($1.name), which has rank \($0), is unreachable; \(fate) when that node's "
                    + "lease expires")
        }
    }

    /// Adds the ranks to a task's status, if it has any.
    func complete(_ status: inout TaskStatus, of record: TaskRecord) {
        guard record.spec.leadsRanks else { return }
        status.ranks = statuses(of: record)
        status.checkpointRemark = status.checkpointRemark ?? remark(on: status)
    }
}

extension TaskRecord {
    /// Rank 0's outputs from the task's outcome, which may arrive before the attempt's row.
    fileprivate func outputs(ofClosing attempt: FencingToken?) -> AttemptOutputs {
        guard let reason = outcome?.reason, reason.rankZero == attempt else { return .init() }
        return reason.outputs
    }

    /// If this is the record of a rank other than 0, the ID of the rank's task and the rank's
    /// current node.
    func placeOfRank(in table: TableSnapshot) -> (TaskID, NodeID)? {
        guard isRank, let task = table[listedID], task.state != .queued,
            let row = task.latestAttempt.flatMap({ row(serving: $0.token) }),
            task.state.isTerminal || !row.phase.isTerminal
        else { return nil }
        return (task.id, row.node)
    }
}

extension RankStatus.State {
    fileprivate init(_ phase: AttemptRow.Phase) {
        self =
            switch phase {
            case .claimed: .claimed
            case .starting: .ready
            case .running: .running
            case .lost: .lost
            case .canceled: .stopped
            case .failed: .failed
            case .complete: .complete
            }
    }
}
