package import Model
package import Table

/// The nodes that keep room for a multi-node task, and when all of them will have enough room.
///
/// Every node computes this from the table alone. A keeper is replaced only by a node that will
/// have room sooner, so replacements cannot prolong the wait for ever.
package struct RoomReservation: Sendable {
    /// A node that will have room if it claims no new tasks.
    typealias Prospect = (node: NodeID, forecast: RoomForecast)

    /// For each node that keeps room, the deadline by which its backfilled tasks must end.
    package private(set) var backfillEnds: [NodeID: Instant] = [:]
    /// The time by which timeouts guarantee enough room, and the node that frees its room last.
    package private(set) var promise: (time: WallTime, node: NodeID)?
    /// The tasks without a timeout that must end to make room; empty if there is a `promise`.
    package private(set) var untimedTasks: [TaskID] = []
    /// The time until which all the nodes that keep room allow backfill.
    private let lendingEnd: WallTime

    /// Chooses which of at least `count` nodes keep room; on a tie, the one listed first wins.
    init(
        count: Int, among prospects: [Prospect], waited: Duration, wall: WallTime, at now: Instant
    ) {
        invariant(prospects.count >= count && count > 0, "too few nodes can keep room")
        func sorted(by key: (RoomForecast) -> (Int, Duration)) -> [Prospect] {
            prospects.sorted { key($0.forecast) < key($1.forecast) }
        }
        // `surest` and `soonest` are the same nodes if all tasks have a timeout, or none has.
        let surest = sorted { ($0.unknownCount, $0.timedWait) }.prefix(count)
        var soonest = sorted { (0, $0.agelessEstimate) }.prefix(count)
        // Use `surest` if only queued tasks make the forecasts of the `soonest` nodes uncertain,
        // since the estimates omit queued tasks' run time.
        if soonest.allSatisfy(\.forecast.untimedTasks.isEmpty),
            surest.allSatisfy({ $0.forecast.limit != nil })
        {
            soonest = surest
        }
        var keepers = Array(surest + soonest)
        if soonest.contains(where: { $0.forecast.limit == nil }) {
            let joined = PassedTask.joinerCount(after: waited)
            let chosen = Set(keepers.map(\.node))
            keepers += sorted { (0, $0.estimate) }.filter { !chosen.contains($0.node) }
                .prefix(min(joined, RoomKeepers.countMax(among: prospects.count)))
        }
        var lendingMax: Duration?
        let limits = surest.compactMap { node, forecast in forecast.limit.map { ($0, node) } }
        if limits.count == count, let (limit, node) = limits.max(by: <) {
            // Victims are stopped only once all ranks are claimed, so add their grace period.
            let (grace, slowest) =
                surest.map { ($0.forecast.victimGrace, $0.node) }.max(by: <) ?? (.zero, node)
            promise = (wall + limit + grace, grace > limit ? slowest : node)
            lendingMax = surest.map(\.forecast.lendingTime).max()
        } else {
            untimedTasks = soonest.flatMap(\.forecast.untimedTasks)
        }
        let lending = soonest.map(\.forecast.lendingTime).max() ?? .zero
        for (node, forecast) in keepers {
            let time = max(lending, forecast.lendingTime)
            backfillEnds[node] = now + min(time, lendingMax ?? time)
        }
        lendingEnd = wall + min(lending, lendingMax ?? lending)
    }

    /// The longest timeout that would let a task backfill the kept room now; negative if no timeout
    /// is short enough.
    package func timeoutMax(for task: TaskRecord, at wall: WallTime) -> Duration {
        lendingEnd - wall - task.spec.grace - Backfill.setUpTime(onSeveralNodes: task)
    }
}
