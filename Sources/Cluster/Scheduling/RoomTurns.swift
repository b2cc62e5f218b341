import Gossip
import Model

/// Decides whose turn it is to keep room for a task that smaller ones keep overtaking.
///
/// Every node works this out alone, from its own table; see `KeptRoom`.
struct RoomTurns {
    private struct HeldTask {
        var holder: NodeID
        var resources: Resources
        /// When it was claimed; `nil` when that is not known.
        var claimed: WallTime?
    }

    private let node: NodeID
    private let members: [MemberInfo]
    private let held: [HeldTask]
    /// What this node's containers reserve that are stuck in creation, for an unknown time.
    private let stuck: Resources
    private let clock: WallClock

    init(
        _ holders: HolderIndex, stuck: Resources, _ table: TaskTable, _ membership: Membership,
        _ clock: WallClock
    ) {
        node = membership.id
        members = membership.members
        held = holders.map { task, holder, resources in
            HeldTask(
                holder: holder, resources: resources,
                claimed: table.record(task)?.latestAttempt?.claimed)
        }
        self.stuck = stuck
        self.clock = clock
    }

    /// Whether this node is the first in the ring that has room once its short tasks have ended.
    ///
    /// If other nodes gain room during a turn, the turn only moves to one earlier in the ring.
    func isOwnTurn(for passed: PassedTask, _ spec: TaskSpec) -> Bool {
        let since = clock.time(at: passed.lastingSince)
        var lasting = [node: stuck]
        for task in held where task.claimed.map({ $0 <= since }) ?? true {
            lasting[task.holder] = (lasting[task.holder] ?? .zero) + task.resources
        }
        let ring = members.filter {
            $0.state.isInReach && Eligibility.mayRun(spec, on: $0.metadata)
        }
        guard !ring.isEmpty else { return false }
        let start = passed.start(among: ring.count)
        let first = (ring[start...] + ring[..<start]).first { member in
            let needed = (lasting[member.id] ?? .zero) + spec.resources
            return needed.fits(within: member.metadata.capacity)
        }
        return first?.id == node
    }
}
