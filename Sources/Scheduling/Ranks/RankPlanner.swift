import Execution
import Gossip
import Messaging
import Model
import Table

/// Makes a `RankPlan`: one pass of EASY backfill over the waiting multi-node tasks.
///
/// Every node plans from its own table, and claims only the ranks assigned to itself. If tables
/// differ, a rank may stay unclaimed, and rank 0 then releases the claimed ranks
/// (`Docs/Internals/Decisions/0093`).
struct RankPlanner {
    /// The facts about this node that its peers cannot know.
    struct Own {
        /// Whether this node can run a task, once it has room.
        let mayRun: (TaskSpec) -> Bool
        /// This node's real free capacity once `victims` have ended.
        let room: (_ victims: [TaskID: Preemption.Ground]) -> Resources
        /// The single-node task that this node keeps room for, and when the task began to wait.
        let favored: (record: TaskRecord, since: Instant)?
    }

    private struct Waiter {
        let task: TaskRecord
        /// The numbers of the task's unclaimed ranks.
        let missing: [Int]
        let nodes: Set<NodeID>
        /// The nodes on which a rank of the task failed to start.
        let failed: Set<NodeID>
        var precedence: RankPrecedence
    }

    /// A node that has room for a rank; the planner prefers the lowest `order`.
    private struct Opening {
        let index: Int
        let victims: [TaskID: Preemption.Ground]
        let order: (Int, Double, Int)
        var startDeadline: Instant?
    }

    private let keepers: RoomKeepers
    private let own: Own
    private let mutation: NodeMutation?
    private let now: Instant
    private var nodes: [NodeRoom]
    private var waiters: [Waiter] = []
    /// For each node, the room that it keeps.
    private var holds: [RankPlan.Hold?]
    /// For each node, the earliest waiting task that could use it.
    private var firsts: [TaskID?]
    private var plan = RankPlan()

    init(_ keepers: RoomKeepers, _ own: Own, mutation: NodeMutation?, at now: Instant) {
        (self.keepers, self.own, self.mutation, self.now) = (keepers, own, mutation, now)
        nodes = keepers.membership.members.filter(\.state.isInReach).map {
            NodeRoom($0, held: keepers.held(by: $0.id), keepers.table)
        }
        holds = nodes.map { _ in nil }
        firsts = nodes.map { _ in nil }
        plan.cost = nodes.reduce(0) { $0 + $1.held.count }
    }

    /// Plans the next task in queue order, on the nodes that no earlier task could use.
    mutating func add(
        _ task: TaskRecord, keptSince: Instant?, _ context: RankContext, _ preemptor: Preemptor
    ) {
        let attempt = task.isGathering ? task.latestAttempt?.token : nil
        var claims = attempt.map { context.claims(for: $0, of: task) } ?? []
        if claims.first.flatMap({ $0 }) == nil { claims = [] }
        let rows = task.roster == nil ? [] : keepers.table.ranks(of: task).flatMap(\.attempts)
        var waiter = Waiter(
            task: task,
            missing: (0..<task.spec.rankCount).filter { claims.isEmpty || claims[$0] == nil },
            nodes: Set(claims.compactMap { $0?.node }),
            failed: Set(rows.filter { $0.phase == .lost && $0.started == nil }.map(\.node)),
            precedence: RankPrecedence(
                of: task, claimCount: claims.count { $0 != nil }, keepers.holders.shares,
                preemptor.timing, wall: keepers.now, at: now))
        plan.outlooks[task.id] = reserve(for: &waiter, since: keptSince ?? now, preemptor)
        plan.cost += nodes.count
        waiters.append(waiter)
    }

    /// Assigns the ranks of each task for which enough nodes have room.
    mutating func finish() -> RankPlan {
        var dealt: [RankPlan.Hold] = []
        let order = waiters.map(\.precedence.order)
        for index in waiters.indices.sorted(by: { order[$0] < order[$1] }) {
            if let hold = deal(waiters[index]) { dealt.append(hold) }
        }
        plan.hold = nodes.indices.first(where: isOwn).flatMap { holds[$0] }
        for hold in dealt {
            guard var sum = plan.hold else {
                plan.hold = hold
                continue
            }
            sum.room.resources = sum.room.resources + hold.room.resources
            (sum.room.backfillEnd, sum.stage) = (now, max(sum.stage, hold.stage))
            plan.hold = sum
        }
        if let hold = plan.hold, let (record, since) = own.favored {
            plan.displacesKeptRoom = !hold.precedence.follows(favored: record, since: since)
        }
        return plan
    }

    // MARK: Keeping room

    private mutating func reserve(for waiter: inout Waiter, since: Instant, _ preemptor: Preemptor)
        -> RankPlan.Outlook
    {
        let (task, count) = (waiter.task, waiter.task.spec.rankCount)
        let able = nodes.indices.filter { firsts[$0] == nil && isAble($0, task.spec) }
        var rival: TaskID? {
            nodes.indices.first { firsts[$0] != nil && isAble($0, task.spec) }
                .flatMap { firsts[$0] }
        }
        guard able.count >= count else { return RankPlan.Outlook(rival: rival) }
        waiter.precedence.spared = preemptor.spared(
            by: QueueKey(task.spec), keepers.table, at: keepers.now)
        waiter.precedence.mayUseShare = !nodes.lazy.flatMap(\.held).contains {
            $0.spec.submitter == task.spec.submitter && $0.state == .claimed
                && $0.listedID != task.id
        }
        waiter.precedence.keptSince = since
        waiter.precedence.wideShare = wideShare(of: task.spec.submitter)
        let prospects = prospects(of: waiter, among: able)
        guard prospects.count >= count else {
            return RankPlan.Outlook(rival: rival, possibleCount: prospects.count)
        }
        let reservation = RoomReservation(
            count: count, among: prospects, waited: keepers.now - task.submitted,
            wall: keepers.now, at: now)
        for index in able {
            firsts[index] = task.id
            guard let end = reservation.backfillEnds[nodes[index].member.id],
                !nodes[index].ranked.contains(task.id)
            else { continue }
            holds[index] = hold(for: waiter, on: index, .waiting, until: end)
        }
        return RankPlan.Outlook(
            reservation: reservation, yieldsToShares: waiter.precedence.wideShare > 0,
            keptSince: since)
    }

    private func wideShare(of submitter: String?) -> Double {
        nodes.lazy.flatMap(\.held)
            .filter {
                $0.spec.rankCount > 1 && $0.spec.submitter == submitter && $0.state == .running
            }
            .reduce(Resources.zero) { $0 + $1.charge }
            .dominantShare(of: keepers.holders.shares.capacity)
    }

    /// The nodes that will have room; those with room now come first.
    private func prospects(of waiter: Waiter, among able: [Int]) -> [RoomReservation.Prospect] {
        able.compactMap { index -> (order: (Int, Double, Int), RoomReservation.Prospect)? in
            let node = nodes[index]
            let order =
                node.ranked.contains(waiter.task.id)
                ? (-1, 0, index) : opening(for: waiter, on: index)?.order
            return node.forecast(
                for: waiter.task, demand(of: waiter, on: index), waiter.precedence,
                hasRoom: order != nil, behind: favored(before: waiter, on: index), at: keepers.now
            ).map { (order ?? (.max, 0, place(of: index, for: waiter)), (node.member.id, $0)) }
        }
        .sorted { $0.order < $1.order }.map(\.1)
    }

    private func hold(
        for waiter: Waiter, on index: Int, _ stage: RankPlan.Hold.Stage, until end: Instant
    ) -> RankPlan.Hold {
        let room = KeptRoom(
            task: waiter.task.id, resources: demand(of: waiter, on: index),
            key: QueueKey(waiter.task.spec), level: waiter.precedence.level, backfillEnd: end)
        return RankPlan.Hold(room: room, stage: stage, precedence: waiter.precedence)
    }

    // MARK: Starting

    /// Assigns unclaimed ranks to nodes; returns the room to keep here if this node gets a rank.
    private mutating func deal(_ waiter: Waiter) -> RankPlan.Hold? {
        let (task, count) = (waiter.task, waiter.missing.count)
        noteShortage(for: waiter)
        let openings = nodes.indices.compactMap { unkeptOpening(for: waiter, on: $0) }
            .sorted { $0.order < $1.order }
        plan.outlooks[task.id]?.roomCount = waiter.nodes.count + min(openings.count, count)
        guard openings.count >= count || mutation.isOn(.claimsWithoutRoom) else { return nil }
        for index in holds.indices where holds[index]?.room.task == task.id { holds[index] = nil }
        for opening in openings.prefix(count) {
            let sum = nodes[opening.index].dealt + demand(of: waiter, on: opening.index)
            nodes[opening.index].dealt = sum
            plan.outlooks[task.id]?.startDeadline.bringForward(to: opening.startDeadline)
        }
        guard count > 0, let position = openings.firstIndex(where: { isOwn($0.index) })
        else { return nil }
        let opening = openings[position]
        // Only rank 0 is offered until it has written its roster.
        let isGathering = !waiter.nodes.isEmpty && task.roster?.token == task.latestAttempt?.token
        if waiter.nodes.isEmpty || isGathering,
            position < count || opening.victims.isEmpty && opening.startDeadline == nil
        {
            let number = isGathering ? waiter.missing[position % count] : 0
            plan.offers.append(
                RankPlan.Offer(
                    task: task.id, rank: RankNames(task: task.id).id(of: number),
                    turn: isGathering ? position / count : position, victims: opening.victims))
        }
        guard position < count else { return nil }
        return hold(for: waiter, on: opening.index, isGathering ? .gathering : .ready, until: now)
    }

    /// A node's room for a rank; `nil` if the rank would delay a task for which that room is kept.
    private func unkeptOpening(for waiter: Waiter, on index: Int) -> Opening? {
        guard !nodes[index].ranked.contains(waiter.task.id),
            var found = opening(for: waiter, on: index), isAble(index, waiter.task.spec)
        else { return nil }
        guard let hold = holds[index], hold.room.task != waiter.task.id,
            !hold.precedence.follows(waiter.precedence)
        else { return found }
        if let beside = opening(for: waiter, on: index, beside: hold.room.resources),
            beside.victims.isEmpty
        {
            return beside
        }
        found.startDeadline = hold.room.startDeadline(of: waiter.task.spec)
        // Allow for set-up time only if no rank has been claimed yet.
        let setUp = waiter.nodes.isEmpty ? Backfill.setUpTime(onSeveralNodes: waiter.task) : .zero
        let isInTime = found.startDeadline.map { now + setUp <= $0 } == true
        return isInTime && found.victims.isEmpty ? found : nil
    }

    private func opening(for waiter: Waiter, on index: Int, beside kept: Resources = .zero)
        -> Opening?
    {
        let (node, demand) = (nodes[index], demand(of: waiter, on: index))
        guard isOwn(index) || node.lacks?.fits(within: demand) != true else { return nil }
        let favored = favored(before: waiter, on: index)?.spec.resources ?? .zero
        let needed = demand + node.dealt + favored + kept
        func fits(without victims: [TaskID: Preemption.Ground]) -> Bool {
            node.fits(needed, without: victims.keys)
                && (!isOwn(index) || needed.fits(within: own.room(victims)))
        }
        let isFree = fits(without: [:])
        let victims = isFree ? [:] : node.victims(of: waiter.precedence)
        guard isFree || !victims.isEmpty && fits(without: victims) else { return nil }
        let penalty = (waiter.failed.contains(node.member.id) ? 1 : 0) + (isFree ? 0 : 2)
        return Opening(
            index: index, victims: victims,
            order: (penalty, node.load(with: demand), place(of: index, for: waiter)))
    }

    /// Sets `plan.shortOf` to a task that fits this node according to the table, but not in fact.
    private mutating func noteShortage(for waiter: Waiter) {
        guard let index = nodes.indices.first(where: isOwn) else { return }
        let (node, demand) = (nodes[index], demand(of: waiter, on: index))
        let victims = node.victims(of: waiter.precedence)
        guard !node.ranked.contains(waiter.task.id), node.fits(demand, without: victims.keys),
            !demand.fits(within: own.room(victims)), own.mayRun(waiter.task.spec)
        else { return }
        if let known = plan.shortOf.flatMap(keepers.table.record)?.spec.resources,
            known == demand || !demand.fits(within: known)
        {
            return
        }
        plan.shortOf = waiter.task.id
    }

    // MARK: One node

    private func isOwn(_ index: Int) -> Bool { nodes[index].member.id == keepers.membership.id }

    /// Whether the node at `index` can run a task.
    ///
    /// If the local node can't run it, a peer counts only if its metadata confirms that it can.
    /// Otherwise the plan could keep room for a task that no node ever claims.
    private func isAble(_ index: Int, _ spec: TaskSpec) -> Bool {
        let member = nodes[index].member
        return member.mayStart(spec)
            && (own.mayRun(spec)
                || !isOwn(index) && Eligibility.isConfirmed(spec, on: member.metadata))
    }

    /// The single-node task for which a node keeps room, if it outranks `waiter`.
    ///
    /// For peers, only the priorities are compared.
    private func favored(before waiter: Waiter, on index: Int) -> TaskRecord? {
        guard !isOwn(index) else {
            return own.favored.flatMap {
                waiter.precedence.follows(favored: $0, since: $1) ? $0 : nil
            }
        }
        return nodes[index].favored.flatMap {
            $0.spec.priority >= waiter.task.spec.priority ? $0 : nil
        }
    }

    private func demand(of waiter: Waiter, on index: Int) -> Resources {
        waiter.task.demand(on: nodes[index].member.id, keepers.membership)
    }

    private func place(of index: Int, for waiter: Waiter) -> Int {
        (index + CandidateRing.turn(for: waiter.task.id, nodes.count)) % nodes.count
    }
}
