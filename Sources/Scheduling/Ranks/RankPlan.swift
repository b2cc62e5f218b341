import Execution
import Gossip
package import Model
import Table

/// Where the tasks on several nodes start or have room kept, and this node's part in that.
package struct RankPlan: Sendable {
    /// How one task stands.
    package struct Outlook: Sendable {
        /// On how many nodes it has a rank, or room for one.
        package var roomCount = 0
        /// The room that is kept for it.
        package var reservation: RoomReservation?
        /// The earlier task for which the nodes that it needs keep room.
        package var rival: TaskID?
        /// On how many nodes it can ever get room, if those are too few.
        package var possibleCount: Int?
        /// Whether submitters with a much smaller share may take its room.
        package var yieldsToShares = false
        /// Since when room is kept for it, as this node has seen it.
        var keptSince: Instant?
        /// When it must have started, if it uses room that is kept for another task.
        var startDeadline: Instant?
    }

    /// A rank that this node may claim.
    struct Offer: Sendable {
        let task: TaskID
        let rank: TaskID
        /// How many nodes were dealt the same rank before this one.
        let turn: Int
        /// The tasks here that may be stopped for it; empty if it has room without that.
        let victims: [TaskID: Preemption.Ground]
        /// Since when this node is offered such a rank of the task.
        var since = Instant.zero

        var leads: Bool { rank == task }
    }

    /// The room that this node keeps.
    struct Hold: Sendable {
        /// How near the start is; the nearer, the fewer other tasks may use the room.
        enum Stage: Comparable {
            /// Too few nodes have room.
            case waiting
            /// Rank 0 is about to be claimed.
            case ready
            /// The other ranks are being claimed.
            case gathering
        }

        var room: KeptRoom
        var stage: Stage
        let precedence: RankPrecedence

        /// Whether a task comes before the one that the room is for.
        func yields(to record: TaskRecord, since: Instant) -> Bool {
            stage != .gathering
                && precedence.follows(record, since: since, countsAgeing: stage == .ready)
        }
    }

    /// By task; none for one that is over its limit, rests after failed starts, or is far back in its line.
    package var outlooks: [TaskID: Outlook] = [:]
    /// In the order in which they are claimed.
    var offers: [Offer] = []
    var hold: Hold?
    /// The smallest task for which this node has no room, although the table shows some.
    var shortOf: TaskID?
    /// Whether the room that this node keeps for a task on one node goes to an earlier one on several.
    var displacesKeptRoom = false
    /// How many records and pairs of task and node it took to make the plan.
    var cost = 0
}

extension RankPlan {
    /// Plans for the tasks that wait in a scheduler.
    init(
        _ scheduler: Scheduler, _ preemptor: Preemptor, _ supervisor: ContainerSupervisor,
        _ arrays: TaskArrays, _ context: RankContext, mutation: NodeMutation?, wall: WallTime,
        at now: Instant
    ) {
        let (stealer, holders, table) = (scheduler.stealer, scheduler.holders, context.table)
        let waiting = scheduler.rankTurn.waiting(stealer, table, at: wall)
        self.init()
        guard !waiting.isEmpty else { return }
        let own = RankPlanner.Own(
            mayRun: scheduler.mayRun,
            room: preemptor.rules(supervisor.preemptible, stealer, holders, table, at: wall).room,
            favored: stealer.favored.flatMap { stealer.queue[$0] }.flatMap { candidate in
                arrays.candidate(candidate.task, table).map { ($0, candidate.since) }
            })
        let keepers = RoomKeepers(
            holders: holders, table: table, membership: context.membership, now: wall)
        var planner = RankPlanner(keepers, own, mutation: mutation, at: now)
        for task in waiting {
            let since = scheduler.rankPlan.outlooks[task.id]?.keptSince
            planner.add(task, keptSince: since, context, preemptor)
        }
        self = planner.finish()
        // The lock would grant a rank again, with its old token, whose outputs this node still copies.
        offers.removeAll { offer in
            supervisor.liveRanks.contains { $0.spec.owningTask ?? $0.id.task == offer.task }
                || !supervisor.claims { $0.id.task == offer.rank }.isEmpty
        }
    }
}

extension Scheduler {
    /// How the tasks stand that wait for several nodes, as of a moment ago.
    package var rankPlan: RankPlan { rankTurn.plan }

    /// The room that this node keeps for a task that has too little, on one node or on several.
    package var keptRoom: KeptRoom? {
        stealer.keptRoom ?? rankPlan.hold.flatMap { $0.stage == .waiting ? $0.room : nil }
    }
}
