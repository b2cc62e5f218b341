import Execution
package import Gossip
import Messaging
package import Model
package import Table

/// Decides which nodes keep room for a task that smaller ones overtake.
///
/// Every node decides alone, from its table and its peers' announcements. Current keepers continue,
/// and other nodes join in the order in which they would have room.
package struct RoomKeepers {
    /// The sort key of a node that could keep room for a task; the lowest is preferred.
    private struct Rank: Comparable {
        let forecast: RoomForecast
        let place: Int

        static func < (left: Rank, right: Rank) -> Bool {
            (left.forecast.estimate, left.place) < (right.forecast.estimate, right.place)
        }

        static func == (left: Rank, right: Rank) -> Bool { left.place == right.place }
    }

    /// The peers that could run a task, grouped by which task they keep room for.
    private struct Field {
        /// The peers that keep room for this task, or another of the same queue and size.
        var keepers: [Rank] = []
        /// The peers that could start keeping room, with their ring positions.
        var free: [(member: MemberInfo, place: Int)] = []
        /// How many nodes may keep room, after subtracting the keepers for earlier tasks.
        var countMax = 0
        /// This node's place among the possible keepers; `nil` if it will never have room.
        var own: Rank?
        /// Whether this node is already known to keep room for the task.
        var isKeeper = false
    }

    let holders: HolderIndex
    let table: TaskTable
    let membership: Membership
    /// The reservations of this node's containers that are stuck in creation indefinitely.
    var stuck = Resources.zero
    let now: WallTime

    /// Describes the cluster at one instant.
    package init(
        holders: HolderIndex, table: TaskTable, membership: Membership,
        stuck: Resources = Resources.zero, now: WallTime
    ) {
        (self.holders, self.table, self.membership) = (holders, table, membership)
        (self.stuck, self.now) = (stuck, now)
    }

    /// How many of `count` nodes may keep room at once: a quarter, but at least two.
    static func countMax(among count: Int) -> Int { max(count / 4, 2) }

    /// Whether this node should begin to keep room for a task.
    func shouldJoin(for passed: PassedTask, _ record: TaskRecord) -> Bool {
        let field = field(for: record)
        guard let own = field.own, field.countMax > 0 else { return false }
        let wanted = min(passed.keeperCount, field.countMax)
        // This node kept room for a similar task that started elsewhere; reuse the room if needed.
        if field.isKeeper { return field.keepers.count { $0 < own } < wanted }
        let surelySooner = field.keepers.count { $0.forecast.limit != nil && $0 < own }
        guard surelySooner < passed.count else { return false }
        // With no keeper yet, ignore `countMax`: nodes that seem better may be unable to keep room.
        var open = field.keepers.isEmpty ? passed.keeperCount : wanted - field.keepers.count
        for (member, place) in field.free where open > 0 {
            if let forecast = forecast(for: record, on: member),
                Rank(forecast: forecast, place: place) < own
            {
                open -= 1
            }
        }
        return open > 0
    }

    /// Whether this node should go on keeping room for a task: the task can still fit here, and
    /// this node is among its best `count` keepers.
    func mayStay(for record: TaskRecord, among count: Int) -> Bool {
        let field = field(for: record)
        guard let own = field.own else { return false }
        return field.keepers.count { $0 < own } < min(count, field.countMax)
    }

    /// When a node will have room for a task; `nil` for never.
    package func forecast(
        for record: TaskRecord, on member: MemberInfo, among tasks: [TaskRecord]? = nil
    ) -> RoomForecast? {
        let capacity = member.metadata.capacity.left(
            after: member.id == membership.id ? stuck : .zero)
        return RoomForecast(
            for: record.demand(on: member.id, membership), among: tasks ?? held(by: member.id),
            on: NodeLoad(on: member.metadata, capacity: capacity), at: now
        ) { $0.spec.isPreemptible && $0.spec.priority < record.spec.priority }
    }

    /// A node's tasks whose programs have not ended.
    package func held(by node: NodeID) -> [TaskRecord] {
        holders.tasks(of: node).compactMap(table.record).filter {
            !holders.exited.contains($0.id) && $0.latestAttempt?.isStoringOutputs == false
        }
    }

    private func field(for record: TaskRecord) -> Field {
        let spec = record.spec
        let able = membership.members.filter { $0.id == membership.id || $0.mayStart(spec) }
        var field = Field(countMax: RoomKeepers.countMax(among: able.count))
        let turn = CandidateRing.turn(for: record.id, max(able.count, 1))
        for (index, member) in able.enumerated() {
            let place = (index + turn) % able.count
            var rank: Rank? {
                forecast(for: record, on: member).map { Rank(forecast: $0, place: place) }
            }
            let other = member.metadata.report?.keptRoom.flatMap(table.record)
            let isAlike = other?.spec.needsSameRoom(as: spec) == true
            if member.id == membership.id {
                (field.own, field.isKeeper) = (rank, isAlike)
            } else if isAlike {
                if let rank { field.keepers.append(rank) }
            } else if let other, other.state == .queued, other.spec.priority >= spec.priority {
                // Keepers for a multi-node task do not count against the limit on keepers.
                guard other.spec.rankCount == 1 else { continue }
                let isEarlier = (other.submitted, other.id) < (record.submitted, record.id)
                if isEarlier || other.spec.priority > spec.priority { field.countMax -= 1 }
            } else {
                field.free.append((member, place))
            }
        }
        return field
    }
}

extension TaskSpec {
    /// Whether room kept for this task can be reused for `other`.
    fileprivate func needsSameRoom(as other: TaskSpec) -> Bool {
        QueueKey(self) == QueueKey(other) && resources == other.resources
            && constraints == other.constraints && rankCount == other.rankCount
    }
}

extension MemberInfo {
    /// Whether the node would start a task once it has room, according to its metadata.
    package func mayStart(_ spec: TaskSpec) -> Bool {
        state.isInReach && Eligibility.mayRun(spec, on: metadata)
            && NodeTrouble.advertised(by: metadata)?.contains(where: \.stopsWork) != true
    }
}
