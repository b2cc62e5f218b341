import Execution
import Gossip
import Model
import Table

/// Releases claims whose tasks have not started, and should start elsewhere or later.
///
/// A backfilled task that starts too late would delay the task for which the room is kept. A
/// preemptor can move to a node that has become free, instead of waiting for its victims to exit.
struct ClaimReturns: Sendable {
    /// How many times in a row a task's claim may be released so that a free peer can run it.
    ///
    /// A limit is needed because the peer may only appear to be free.
    static let movesMax = 4

    /// When each backfilled task must have started.
    private var deadlines: [TaskID: Instant] = [:]
    /// The claims whose tasks have not started here and could start on a free peer.
    ///
    /// A claim is released when two reviews in a row find it movable.
    private var movable: Set<ContainerID> = []

    /// Sets the deadline by which a task in kept room must start.
    mutating func limit(_ task: TaskID, to deadline: Instant?) {
        deadlines[task].bringForward(to: deadline)
    }

    /// Clears a task's start deadline when it is claimed again.
    mutating func forget(_ task: TaskID) { deadlines[task] = nil }

    /// Releases claims that missed their start deadline, or that a free peer could start sooner.
    ///
    /// Call it every few seconds.
    mutating func review(
        _ supervisor: ContainerSupervisor, _ keepers: RoomKeepers, _ stealer: Stealer,
        at now: Instant
    ) -> [Action] {
        let (unstarted, asked) = (supervisor.claims { $0.phase == .creating }, stealer.askedTasks)
        deadlines = deadlines.filter { task, _ in
            asked.contains(task) || unstarted.contains { $0.task == task }
        }
        let late = unstarted.filter { deadlines[$0.task].map { $0 <= now } == true }
        let former = movable
        movable = Set(
            supervisor.preemptors.filter { Self.hasFreeNode(for: $0.task, keepers, stealer) })
        return late.map { .supervisor(.giveBack($0, reason: AttemptReason.lateForBackfill)) }
            + movable.intersection(former).sorted().map {
                .supervisor(.giveBack($0, reason: AttemptReason.roomElsewhere))
            }
    }

    private static func hasFreeNode(for id: TaskID, _ keepers: RoomKeepers, _ stealer: Stealer)
        -> Bool
    {
        guard let record = keepers.table.record(id),
            record.attempts.reversed().prefix(while: { $0.started == nil }).count <= movesMax
        else { return false }
        let taken = keepers.table.record(record.listedID)?.roster?.entries.map(\.node) ?? []
        return keepers.membership.members.contains { member in
            let held = keepers.holders.load(of: member)
            guard member.id != keepers.membership.id else {
                // `held` already includes this claim's resources.
                return held.admits(.zero) && !stealer.isBlockedByOveruse(.zero)
            }
            return held.admits(record.spec.resources)
                && member.metadata.report?.keptRoom == nil && !taken.contains(member.id)
                && member.mayStart(record.spec)
        }
    }
}
