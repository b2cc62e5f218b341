import Execution
import Model

/// A node's room on the GPUs that tasks share, and the cards that it keeps for a waiting task.
struct GPURoom: Sendable {
    /// The pool's layout at the start of the round, with the round's claims added.
    private var layout = GPULayout()
    /// What the claims need that get their GPUs once their victims have ended.
    private var unassigned: [Resources] = []
    /// The `shortName` of each card that is kept: free, or being emptied.
    private var kept: Set<String> = []
    /// The kept cards that still have parts.
    private var emptying: Set<Device> = []
    /// The newest claim of a part when a card was last chosen for emptying.
    private var newestAtChoice = FencingToken.zero
    private var isKeptForPart = false
    private var keepsCards = true

    // MARK: Events

    /// Takes over what the node's containers hold now.
    mutating func update(_ supervisor: ContainerSupervisor, mutation: NodeMutation?) {
        layout = supervisor.devices.layout
        unassigned = layout.cards.isEmpty ? [] : supervisor.unassignedGPUs
        keepsCards = !mutation.isOn(.emptiesNoGPU)
    }

    /// Counts a task that the lock is being asked for.
    mutating func ask(for task: TaskID, _ resources: Resources, isFavored: Bool) {
        guard !layout.cards.isEmpty, resources.usesGPU else { return }
        let id = ContainerID(task: task, token: .zero)
        layout.add(resources, of: id, avoiding: isFavored ? [] : avoided(by: resources))
    }

    /// Chooses the cards to keep for a task that needs `demand`; `nil` if no room is kept.
    ///
    /// If too few are free, those with the fewest parts take no new ones. One of those may hold a
    /// notebook for days, so another card is added whenever all of its parts have been replaced.
    mutating func keep(for demand: Resources?) {
        guard let demand, demand.usesGPU, keepsCards, !layout.cards.isEmpty else {
            (kept, emptying) = ([], [])
            return
        }
        let part = demand.gpuMebibytes
        let useful = layout.cards.filter { part > 0 ? $0.mebibytes >= part : !$0.isBusy }
        let wanted = part > 0 ? 1 : Int(demand.counts[ResourceCounts.gpu])
        let ready =
            part > 0
            ? layout.card(for: part).map { [$0] } ?? []
            : Array(useful.filter(\.isFree).prefix(wanted))
        empty(wanted - ready.count, of: useful.filter { !$0.parts.isEmpty })
        kept = Set((ready.map(\.device) + emptying).map(\.shortName))
        isKeptForPart = part > 0
    }

    // MARK: Queries

    /// The largest part that would fit if the node had no task, in MiB.
    var idleMebibytes: UInt32 { layout.cards.map(\.mebibytes).max() ?? 0 }

    /// Corrects `room`, in which only whole-card tasks were counted, once `victims` have ended.
    func correct(_ room: inout Resources, freeing victims: [ContainerID]) {
        guard !layout.cards.isEmpty else { return room.offerPart(upTo: 0) }
        var later = layout
        for victim in victims { later.remove(victim) }
        let sharedCount = zip(layout.cards, later.cards).count { now, later in
            !now.parts.isEmpty && (!later.parts.isEmpty || later.isBusy)
        }
        room.takeGPUs(sharedCount + unassigned.count { $0.gpuMebibytes > 0 })
        // A new part could land on the very card that a preemptor's victims are leaving.
        room.offerPart(upTo: unassigned.isEmpty ? later.largestPart() : 0)
    }

    /// What is left of `room` beside the task for which `demand` is kept.
    func room(_ room: Resources, beside demand: Resources) -> Resources {
        var rest = room.left(after: demand)
        guard !layout.cards.isEmpty else { return rest }
        rest.offerPart(upTo: min(room.gpuMebibytes, layout.largestPart(except: kept)))
        guard isKeptForPart else { return rest }
        rest.takeGPUs(layout.cards.count { $0.isFree && kept.contains($0.device.shortName) })
        return rest
    }

    /// The kept cards that a task takes only as a last resort; all cards are alike to whole-card tasks.
    func avoided(by resources: Resources) -> Set<String> {
        isKeptForPart || resources.gpuMebibytes > 0 ? kept : []
    }

    /// Whether a part would take a card that is still whole.
    func opensCard(for resources: Resources) -> Bool {
        resources.gpuMebibytes > 0 && layout.card(for: resources.gpuMebibytes)?.isFree == true
    }

    private mutating func empty(_ count: Int, of shared: [GPULayout.Card]) {
        emptying = count == 0 ? [] : emptying.intersection(shared.map(\.device))
        guard count > 0 else { return }
        let others = shared.filter { !emptying.contains($0.device) }
            .sorted { ($0.parts.count, $0.device) < ($1.parts.count, $1.device) }
        let added =
            emptying.count < count
            ? others.prefix(count - emptying.count)
            : others.filter { $0.parts.keys.allSatisfy { $0.token > newestAtChoice } }.prefix(1)
        guard !added.isEmpty else { return }
        emptying.formUnion(added.map(\.device))
        newestAtChoice = shared.flatMap(\.parts.keys).map(\.token).max() ?? .zero
    }
}

extension Resources {
    /// Subtracts whole GPUs, stopping at zero.
    mutating func takeGPUs(_ count: Int) {
        guard count > 0 else { return }
        counts = counts.left(after: ResourceCounts([ResourceCounts.gpu: UInt32(clamping: count)]))
    }
}
