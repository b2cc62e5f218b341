import Gossip
import Model

/// Makes this node begin or cease to keep room, and works out for how long others may use it.
struct RoomPlanner: Sendable {
    private var nextCheck = Instant.zero

    /// How often a node that keeps room checks that it still should.
    private static let checkInterval: Duration = .seconds(5)

    /// Call it before a pass claims anything, with the tasks that it would overtake.
    mutating func review(
        _ passed: [PassedTask], _ stealer: inout Stealer, _ keepers: RoomKeepers,
        _ arrays: TaskArrays, at now: Instant
    ) {
        for task in passed {
            guard let record = arrays.candidate(task.task, keepers.table),
                keepers.shouldJoin(for: task, record)
            else { continue }
            stealer.keepRoom(for: task)
            nextCheck = now + RoomPlanner.checkInterval
            break
        }
        guard let task = stealer.favored, let record = arrays.candidate(task, keepers.table),
            let member = keepers.membership.member(keepers.membership.id)
        else { return }
        if nextCheck <= now {
            nextCheck = now + RoomPlanner.checkInterval
            guard keepers.mayStay(for: record) else { return stealer.giveUpRoom() }
        }
        let blocked = keepers.forecast(for: record, on: member)?.blockedTime ?? .zero
        stealer.limitBackfill(to: now + blocked)
    }
}
