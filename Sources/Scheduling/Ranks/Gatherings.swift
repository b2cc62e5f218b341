import Execution
package import Gossip
package import Model
package import Table

/// The tasks that gather ranks at the moment, and which nodes that leaves to later ones.
///
/// A node is *wanted* by the earliest gathering that could use it, and claims no rank of a later task.
/// A later task that holds a wanted node gives way. So two tasks never wait for each other.
package struct Gatherings: Sendable {
    /// An attempt that lacks nodes.
    struct Gathering: Sendable {
        let task: TaskRecord
        let roster: Roster
        /// The nodes that hold its ranks.
        let nodes: Set<NodeID>
        /// The ranks that nobody holds; not empty.
        let missing: [Int]

        /// `nil` unless the task's rank 0 is gathering, as far as this node can tell.
        init?(_ task: TaskRecord, _ context: RankContext) {
            guard let roster = task.roster, roster.stage == .gathering, !task.isCancelRequested
            else { return nil }
            let claims = context.claims(for: roster.token, of: task)
            missing = claims.indices.filter { claims[$0] == nil }
            guard let first = missing.first, first > 0 else { return nil }
            self.task = task
            self.roster = roster
            nodes = Set(claims.compactMap { $0?.node })
        }
    }

    /// Earliest first.
    private var all: [Gathering] = []
    /// The tasks of which this node has a live rank.
    private var own: Set<TaskID> = []
    private var mutation: NodeMutation?
    /// What services hold on each node, which no rank can wait for.
    var services: [NodeID: HolderIndex.Usage] = [:]

    init() {}

    init(
        among tasks: Set<TaskID>, own: Set<TaskID>, _ context: RankContext,
        _ mutation: NodeMutation?
    ) {
        all = tasks.compactMap { context.table.record($0).flatMap { Gathering($0, context) } }
            .sorted { $0.task.gathers(before: $1.task) }
        self.own = own
        self.mutation = mutation
    }

    /// The gathering that wants a member.
    func first(wanting member: MemberInfo) -> Gathering? {
        all.first { !$0.nodes.contains(member.id) && mayFit($0.task.spec, on: member) }
    }

    /// The earlier task for which a member must stay free of this one.
    package func rival(of task: TaskRecord, on member: MemberInfo) -> TaskID? {
        guard let first = first(wanting: member)?.task, first.gathers(before: task),
            !mutation.isOn(.neverGivesWay)
        else { return nil }
        return first.id
    }

    /// Whether a member could take a rank of a task once it has room.
    package func isOpen(_ member: MemberInfo, to task: TaskRecord) -> Bool {
        mayFit(task.spec, on: member) && rival(of: task, on: member) == nil
    }

    /// Whether enough members are open to a task for all its ranks.
    package func hasNodes(for task: TaskRecord, _ membership: Membership) -> Bool {
        var lacking = task.spec.rankCount
        for member in membership.members where lacking > 0 && isOpen(member, to: task) {
            lacking -= 1
        }
        return lacking == 0
    }

    /// Whether this node has a live rank of a task, and so claims no other.
    func holdsRank(of task: TaskID) -> Bool { own.contains(task) }

    /// Whether this node may claim a task's rank 0.
    func mayBegin(_ task: TaskRecord, _ membership: Membership) -> Bool {
        guard !holdsRank(of: task.id), let member = membership.member(membership.id) else {
            return false
        }
        return rival(of: task, on: member) == nil && hasNodes(for: task, membership)
    }

    private func mayFit(_ spec: TaskSpec, on member: MemberInfo) -> Bool {
        let lasting = services[member.id]?.resources ?? .zero
        return member.mayStart(spec)
            && (lasting + spec.resources).fits(within: member.metadata.capacity)
    }
}

extension TaskRecord {
    /// Orders by priority, submission time and ID, which no node sees differently.
    fileprivate func gathers(before other: TaskRecord) -> Bool {
        (other.spec.priority, submitted, id) < (spec.priority, other.submitted, other.id)
    }
}
