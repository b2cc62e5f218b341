import Execution
import Gossip
import Model
import Table

/// What one member has left for ranks: by the table, by its announcements, and by the plan so far.
struct NodeRoom {
    let member: MemberInfo
    /// Its tasks whose programs have not ended.
    let held: [TaskRecord]
    /// The tasks on several nodes of which it holds a rank.
    let ranked: Set<TaskID>
    let preemptible: [TaskRecord]
    private let taken: Resources
    /// The task on one node for which it keeps room.
    var favored: TaskRecord?
    /// It has no room for so much, whatever the table shows.
    var lacks: Resources?
    /// What the plan has dealt to it.
    var dealt = Resources.zero

    init(_ member: MemberInfo, held: [TaskRecord], _ table: TaskTable) {
        (self.member, self.held) = (member, held)
        ranked = Set(held.filter { $0.spec.ranks != nil }.map(\.listedID))
        preemptible = held.filter(\.spec.isPreemptible)
        taken = held.reduce(.zero) { $0 + $1.spec.resources }
        favored = member.metadata.report?.keptRoom.flatMap(table.record)
            .flatMap { $0.state == .queued && $0.spec.rankCount == 1 ? $0 : nil }
        lacks = member.metadata.report?.shortOf.flatMap(table.record)?.spec.resources
    }

    /// Whether the table shows room for so much, once these tasks have ended.
    func fits(_ demand: Resources, without victims: some Collection<TaskID>) -> Bool {
        preemptible.reduce(taken + demand) {
            victims.contains($1.id) ? $0.left(after: $1.spec.resources) : $0
        }
        .fits(within: member.metadata.capacity)
    }

    /// Its tasks that may be stopped for another.
    func victims(of precedence: RankPrecedence) -> [TaskID: Preemption.Ground] {
        preemptible.reduce(into: [:]) { $0[$1.id] = precedence.ground(against: $1) }
    }

    /// How full it would be with one more task.
    func load(with demand: Resources) -> Double {
        (taken + dealt + demand).dominantShare(of: member.metadata.capacity)
    }

    /// When it will have room for a rank, if it has none now; `nil` for never.
    func forecast(
        for task: TaskRecord, _ demand: Resources, _ precedence: RankPrecedence, hasRoom: Bool,
        behind favored: TaskRecord?, at now: WallTime
    ) -> RoomForecast? {
        let (others, victims) = (held.filter { $0.listedID != task.id }, victims(of: precedence))
        let isShort = !hasRoom && favored == nil && fits(demand, without: victims.keys)
        // Its tasks use more than they reserve, so any of them may be in the way. Without tasks,
        // something outside the cluster is.
        if isShort, others.count == victims.count { return nil }
        return RoomForecast(
            for: demand, among: others, behind: hasRoom ? nil : favored,
            capacity: isShort ? demand : member.metadata.capacity, at: now
        ) { victims[$0.id] != nil }
    }
}
