import Execution
import Gossip
import Model
import Table

/// One node's free capacity for ranks, from the table, its announcements and the plan so far.
struct NodeRoom {
    let member: MemberInfo
    /// The node's tasks whose programs have not ended.
    let held: [TaskRecord]
    /// The multi-node tasks of which the node holds a rank.
    let ranked: Set<TaskID>
    let preemptible: [TaskRecord]
    private let taken: Resources
    /// The single-node task for which the node keeps room.
    var favored: TaskRecord?
    /// A resource request that the node says it can't fit, although the table may show room.
    var lacks: Resources?
    /// The resources that the plan has assigned on the node so far.
    var dealt = Resources.zero

    init(_ member: MemberInfo, held: [TaskRecord], _ table: TaskTable) {
        (self.member, self.held) = (member, held)
        ranked = Set(held.filter { $0.spec.ranks != nil }.map(\.listedID))
        preemptible = held.filter(\.spec.isPreemptible)
        taken = held.reduce(.zero) { $0 + $1.charge }
        favored = member.metadata.report?.keptRoom.flatMap(table.record)
            .flatMap { $0.state == .queued && $0.spec.rankCount == 1 ? $0 : nil }
        lacks = member.metadata.report?.shortOf.flatMap(table.record)?.spec.resources
    }

    /// Whether the table shows room for `demand`, once `victims` have ended.
    func fits(_ demand: Resources, without victims: some Collection<TaskID>) -> Bool {
        var load = NodeLoad(on: member.metadata)
        if victims.isEmpty, taken.gpuMebibytes == 0 {
            load.add(taken)
        } else {
            for task in held where !victims.contains(task.id) {
                load.add(task.spec.resources, on: task.sharedCard)
            }
        }
        return load.admits(demand)
    }

    /// The node's tasks that the waiting multi-node task may preempt.
    func victims(of precedence: RankPrecedence) -> [TaskID: Preemption.Ground] {
        preemptible.reduce(into: [:]) { $0[$1.id] = precedence.ground(against: $1) }
    }

    /// The node's load with `demand` added.
    func load(with demand: Resources) -> Double {
        (taken + dealt + demand).dominantShare(of: member.metadata.capacity)
    }

    /// When the node will have room for a rank, if it has none now; `nil` for never.
    func forecast(
        for task: TaskRecord, _ demand: Resources, _ precedence: RankPrecedence, hasRoom: Bool,
        behind favored: TaskRecord?, at now: WallTime
    ) -> RoomForecast? {
        let (others, victims) = (held.filter { $0.listedID != task.id }, victims(of: precedence))
        let isShort = !hasRoom && favored == nil && fits(demand, without: victims.keys)
        // If the node has less room than the table shows, one of its tasks may be exceeding its
        // reservation. But if room is short even with all its tasks preempted, the cause is a
        // non-Magpie program, which may never end.
        if isShort, others.count == victims.count { return nil }
        return RoomForecast(
            for: demand, among: others, behind: hasRoom ? nil : favored,
            on: NodeLoad(on: member.metadata, capacity: isShort ? demand : nil), at: now
        ) { victims[$0.id] != nil }
    }
}
