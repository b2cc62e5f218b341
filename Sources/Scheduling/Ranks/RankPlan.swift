import Execution
import Gossip
package import Model
import Table

/// Which nodes start, or keep room for, each multi-node task, and what this node must do.
package struct RankPlan: Sendable {
    /// The status of one waiting multi-node task in the plan.
    package struct Outlook: Sendable {
        /// How many nodes hold one of the task's ranks, or have room for one.
        package var roomCount = 0
        /// The room that is kept for the task.
        package var reservation: RoomReservation?
        /// The earlier task that has taken the nodes this task needs.
        package var rival: TaskID?
        /// How many nodes could ever have room for a rank; `nil` if enough could.
        package var possibleCount: Int?
        /// Whether submitters with a much smaller share may take the task's room.
        package var yieldsToShares = false
        /// When this node first saw room kept for the task.
        var keptSince: Instant?
        /// The task's latest start, if it uses room that is kept for another task.
        var startDeadline: Instant?
    }

    /// A rank that this node may claim.
    struct Offer: Sendable {
        let task: TaskID
        let rank: TaskID
        /// How many nodes were assigned the same rank before this node.
        let turn: Int
        /// The local tasks that may be preempted for the rank; empty if it fits anyway.
        let victims: [TaskID: Preemption.Ground]
        /// When this node was first offered a rank of the task; rank 0 is timed separately.
        var since = Instant.zero

        var leads: Bool { rank == task }
    }

    /// The room that this node keeps for a multi-node task.
    struct Hold: Sendable {
        /// How close the task is to starting; at later stages, fewer other tasks may use its room.
        enum Stage: Comparable {
            /// Too few nodes have room.
            case waiting
            /// Rank 0 is about to be claimed.
            case ready
            /// Rank 0 is claimed, and the other ranks are being claimed.
            case gathering
        }

        var room: KeptRoom
        var stage: Stage
        let precedence: RankPrecedence

        /// Whether `record` outranks the task that the room is kept for.
        func yields(to record: TaskRecord, since: Instant) -> Bool {
            stage != .gathering
                && precedence.follows(record, since: since, countsAgeing: stage == .ready)
        }
    }

    /// The plan's status for each multi-node task; omits tasks that exceed their submitter's limit,
    /// are backing off, or are far back in their queue.
    package var outlooks: [TaskID: Outlook] = [:]
    /// The ranks offered to this node, in claim order.
    var offers: [Offer] = []
    var hold: Hold?
    /// The smallest multi-node task that fits this node according to the task table, but not in
    /// fact.
    var shortOf: TaskID?
    /// Whether an earlier multi-node task takes over the room kept here for a single-node task.
    var displacesKeptRoom = false
    /// The planning work: the number of records and task-node pairs examined.
    var cost = 0
}

extension RankPlan {
    /// Computes the plan for the multi-node tasks that wait in `scheduler`.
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
        // Don't offer a rank while this node still copies outputs under an earlier claim on it,
        // since the lock would grant the old token again.
        offers.removeAll { offer in
            supervisor.liveRanks.contains { $0.spec.owningTask ?? $0.id.task == offer.task }
                || !supervisor.claims { $0.id.task == offer.rank }.isEmpty
        }
    }
}

extension Scheduler {
    /// The latest plan for multi-node tasks, which may be slightly stale.
    package var rankPlan: RankPlan { rankTurn.plan }

    /// The room that this node keeps for a single-node or multi-node task that does not fit yet.
    package var keptRoom: KeptRoom? {
        stealer.keptRoom ?? rankPlan.hold.flatMap { $0.stage == .waiting ? $0.room : nil }
    }
}
