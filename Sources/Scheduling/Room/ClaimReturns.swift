import Execution
import Gossip
import Model
import Table

/// Releases unstarted claims whose tasks should start elsewhere or later.
///
/// A backfilled task must not start so late that it delays the task that the room is kept for. A
/// preemptor need not wait for its victims' grace period once a node has become free.
struct ClaimReturns: Sendable {
    /// The most times in a row that a claim is released for a peer, which may only seem to be free.
    static let movesMax = 4

    /// When each backfilled task must have started.
    private var deadlines: [TaskID: Instant] = [:]
    /// The unstarted claims that a free peer could take; released if still so at the next review.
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
            let (held, capacity) = (keepers.holders[member.id].resources, member.metadata.capacity)
            guard member.id != keepers.membership.id else {
                // `held` already includes this claim's resources.
                return held.fits(within: capacity) && !stealer.isBlockedByOveruse(.zero)
            }
            return (held + record.spec.resources).fits(within: capacity)
                && member.metadata.report?.keptRoom == nil && !taken.contains(member.id)
                && member.mayStart(record.spec)
        }
    }
}
