import Execution
import Gossip
import Model
import Table

/// Gives back claims that have not started, and that had better wait elsewhere.
///
/// One that was backfilled must not start so late that it delays the owner of the room. One that waits
/// for its victims' grace period need not, once a node has become free.
struct ClaimReturns: Sendable {
    /// How often a task moves in a row; a node may look free and not be.
    static let movesMax = 4

    /// When each backfilled task must have started.
    private var deadlines: [TaskID: Instant] = [:]
    /// The claims for which a node was free at the last review; it counts if it stays so.
    private var movable: Set<ContainerID> = []

    /// A task uses kept room, and must start by then.
    mutating func limit(_ task: TaskID, to deadline: Instant?) {
        deadlines[task].bringForward(to: deadline)
    }

    /// A task is claimed afresh.
    mutating func forget(_ task: TaskID) { deadlines[task] = nil }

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
                // The claim is part of what this node holds.
                return held.fits(within: capacity) && !stealer.isBlockedByOveruse(.zero)
            }
            return (held + record.spec.resources).fits(within: capacity)
                && member.metadata.report?.keptRoom == nil && !taken.contains(member.id)
                && member.mayStart(record.spec)
        }
    }
}
