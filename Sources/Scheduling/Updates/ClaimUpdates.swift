package import Execution
import Gossip
package import Model
package import Table

/// Applies a task's updates to the claim that this node holds, and answers a new time limit.
///
/// An answer is written twice: at once, and as confirmed when it is on this node's disk. A
/// confirmed limit thus outlasts a restart of the daemon.
package struct ClaimUpdates: Sendable {
    private let mutation: NodeMutation?
    /// The unconfirmed answer that this daemon has written for each claim.
    private var written: [ContainerID: TimeLimitAnswer] = [:]

    init(mutation: NodeMutation?) {
        self.mutation = mutation
    }

    /// Brings this node's claim on a task in line with its record; call it after any change of the
    /// record, and when a change is on disk.
    package mutating func review(
        _ record: TaskRecord, _ supervisor: ContainerSupervisor, _ keepers: RoomKeepers,
        keptFor favored: TaskID?
    ) -> [Action] {
        guard let updates = record.updates, let token = record.latestAttempt?.token,
            let allocation = supervisor.live(ContainerID(task: record.id, token: token))
        else { return [] }
        let id = allocation.id
        var answer = record.timeLimitAnswer
        var write: TimeLimitAnswer?
        if var known = answer, !known.isConfirmed {
            if written[id] != known {
                // An earlier daemon wrote it, and perhaps only a peer has stored it.
                known.round += known.round < .max ? 1 : 0
                write = known
            } else if !keepers.table.isStoring(record.id) || mutation.isOn(.confirmsUnstoredLimit) {
                known.isConfirmed = true
                write = known
            }
        } else if answer == nil, let request = updates[.timeLimit] {
            answer = Self.answer(request, for: allocation, record, keepers, keptFor: favored)
            write = answer
        }
        let limit = answer.map(\.limit) ?? allocation.spec.timeLimit
        let update = Action.supervisor(.update(id, record.spec, timeLimit: limit))
        guard let write else { return [update] }
        written[id] = write.isConfirmed ? nil : write
        var change = TaskUpdates()
        change.answer = write
        return [.table(.update([(record.id, change)])), update]
    }

    /// Forgets the claims that have ended; call it every few seconds.
    package mutating func keepHouse(_ supervisor: ContainerSupervisor) {
        written = written.filter { supervisor.holds($0.key) }
    }

    private static func answer(
        _ request: TaskUpdates.Register, for allocation: Allocation, _ record: TaskRecord,
        _ keepers: RoomKeepers, keptFor favored: TaskID?
    ) -> TimeLimitAnswer {
        var answer = TimeLimitAnswer(to: request, token: allocation.id.token)
        let former = allocation.spec.timeLimit
        guard answer.limit != former else { return answer }
        if allocation.endCause != nil {
            answer.obstacle = .stopping
        } else if allocation.spec.hasTimerInside, record.kind.standsForItself,
            !allocation.followsTimeLimit || allocation.spec.isReleasedJob
        {
            answer.obstacle = .olderTimer
        } else if let former, answer.limit.map({ $0 > former }) ?? true, !request.takesKeptRoom,
            record.kind.standsForItself
        {
            answer.obstacle = keepers.task(delayedBy: record, with: answer.limit, own: favored)
                .map { .keptRoom($0) }
        }
        if answer.obstacle != nil { answer.limit = former }
        return answer
    }
}

extension RoomKeepers {
    /// Another submitter's task that would start later if `record` had a longer time limit, because
    /// a node of `record` keeps room for it; `own` is the task for which this node does.
    fileprivate func task(delayedBy record: TaskRecord, with limit: Duration?, own: TaskID?)
        -> TaskID?
    {
        let parts = [record] + table.ranks(of: record)
        let ids = Set(parts.map(\.id))
        for part in parts {
            guard let member = part.latestAttempt.flatMap({ membership.member($0.node) }),
                let id = member.id == membership.id ? own : member.metadata.report?.keptRoom,
                let waiter = table.record(id), waiter.state == .queued,
                waiter.spec.submitter != record.spec.submitter,
                let before = forecast(for: waiter, on: member)
            else { continue }
            let longer = held(by: member.id).map {
                ids.contains($0.id) ? $0.assuming(timeLimit: limit) : $0
            }
            guard let after = forecast(for: waiter, on: member, among: longer),
                after.estimate <= before.estimate, after.unknownCount <= before.unknownCount
            else { return id }
        }
        return nil
    }
}
