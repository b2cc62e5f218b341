import Execution
import Model

/// A container of this node that the waiting task has the right to stop.
struct Victim {
    let id: ContainerID
    let chunk: ChunkSpec?
    let key: QueueKey
    let reserved: Resources
    /// What stopping the container frees: its reservation plus any overuse.
    let freed: Resources
    let runTime: Duration
    let isStopping: Bool
    var ground = Preemption.Ground.priority

    init(_ allocation: Allocation, overuse: Resources, at now: WallTime) {
        invariant(allocation.phase != .ended, "\(allocation.id) has no room to give up")
        id = allocation.id
        chunk = allocation.spec.chunk
        key = QueueKey(allocation.spec)
        reserved = allocation.charge
        freed = allocation.spec.resources + overuse
        runTime = allocation.started.map { now - $0 } ?? .zero
        isStopping = allocation.endCause != nil
    }
}

/// Picks the fewest victims that make room; ties go to the lowest priority, then the youngest.
///
/// The greedy choice has no needless victims, and is optimal if only one resource is short. Parts
/// of GPUs are tried in the order of ties, until those on one card suffice.
struct VictimChoice {
    /// What the waiting task needs.
    let demand: Resources
    /// The node's free capacity once these victims have ended.
    let room: ([Victim]) -> Resources

    /// Chooses which tasks to preempt to make room; `nil` if they cannot free enough.
    ///
    /// `isAllowed` can veto each victim.
    func choose(
        from victims: [Victim], isAllowed: (Victim, _ chosen: [Victim]) -> Bool = { _, _ in true }
    ) -> [Victim]? {
        var rest = victims.filter { !$0.isStopping }.sorted {
            ($0.key.priority, $0.runTime, $1.id) < ($1.key.priority, $1.runTime, $0.id)
        }
        var chosen = victims.filter(\.isStopping)
        guard demand.fits(within: room(chosen + rest)) else { return nil }
        while !demand.fits(within: room(chosen)) {
            let lack = demand.left(after: room(chosen))
            rest.removeAll { !isAllowed($0, chosen) }
            let lacks = rest.map { Self.weight(of: lack.left(after: $0.freed), in: lack) }
            guard let least = lacks.min(), let best = lacks.firstIndex(of: least) else {
                return nil
            }
            chosen.append(rest.remove(at: best))
        }
        for index in chosen.indices.reversed() {
            var without = chosen
            without.remove(at: index)
            if demand.fits(within: room(without)) { chosen = without }
        }
        invariant(demand.fits(within: room(chosen)), "the victims leave too little room")
        invariant(Set(chosen.map(\.id)).count == chosen.count, "a victim is counted twice")
        return chosen
    }

    /// The sum, over all resources, of `part` divided by `whole`.
    private static func weight(of part: Resources, in whole: Resources) -> Double {
        let cpu = Double(part.cpuMillis) / Double(max(whole.cpuMillis, 1))
        let memory = Double(part.memoryBytes) / Double(max(whole.memoryBytes, 1))
        return part.counts.entries.reduce(cpu + memory) {
            $0 + Double($1.count) / Double(max(whole.counts[$1.name], 1))
        }
    }
}
