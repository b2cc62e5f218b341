import Execution
import Model
import Table

/// Decides which preemptible tasks of this node, if any, a waiting task may stop.
///
/// Ageing is ignored, or a victim's priority would rise above its preemptor's.
struct PreemptionRules {
    /// What a submitter holds in the cluster, excluding exited tasks.
    private struct Allocation {
        var resources = Resources.zero
        /// Whether the submitter has a task that is claimed but not started, and so may be waiting
        /// for its victims to exit.
        var isWaiting = false
    }

    /// This node's preemptible containers.
    let running: [Victim]
    /// The tasks that were started in kept room, and which task that room was kept for.
    let borrowers: [TaskID: Preemptor.Loan]
    let stealer: Stealer
    let holders: HolderIndex
    let table: TaskTable
    /// How long a task must run before a submitter with a smaller dominant share may preempt it.
    let runTimeMin: Duration
    let recent: RecentPreemptions
    /// A submitter whose task was preempted after this time may not preempt in return; see
    /// `PreemptionTiming.truce`.
    let truceStart: WallTime
    let mutation: NodeMutation?

    /// The victims that make room for a task; `nil` if there are not enough.
    ///
    /// With `byShare`, other submitters' tasks of equal priority may be victims as a last resort.
    func victims(for waiter: StealQueue.Candidate, _ key: QueueKey, byShare: Bool) -> [Victim]? {
        let choice = VictimChoice(demand: waiter.resources, room: stealer.room(freeing:))
        let hasEquals = running.contains { $0.key.priority == key.priority }
        let spared =
            hasEquals && !mutation.isOn(.preemptsWithoutShares)
            ? recent.winners(over: key, since: truceStart, table) : []
        let lower = running.compactMap { victim(of: waiter, key, $0) }
            .filter { $0.ground == .priority || !spared.contains($0.key.submitter) }
        if let victims = choice.choose(from: lower) { return victims }
        guard byShare else { return nil }
        let own = allocation(of: key.submitter)
        guard !own.isWaiting || mutation.isOn(.preemptsOnStaleShares) else { return nil }
        let capacity = holders.shares.capacity
        let ownShare = (own.resources + waiter.resources).dominantShare(of: capacity)
        var equals = rivals(of: key).filter { rival in
            rival.runTime >= runTimeMin && !rival.isStopping
                && !spared.contains(rival.key.submitter)
                && !lower.contains { $0.id == rival.id }
        }
        for index in equals.indices { equals[index].ground = .share }
        var held: [String: Resources] = [:]
        for name in equals.map(\.key.submitter) where held[name] == nil {
            held[name] = allocation(of: name).resources
        }
        return choice.choose(from: lower + equals) { victim, chosen in
            guard victim.ground == .share, let all = held[victim.key.submitter] else { return true }
            let before = chosen.filter { $0.key.submitter == victim.key.submitter }
                .reduce(all) { $0.left(after: $1.reserved) }
            // The victim's submitter must keep at least the preemptor's share, or it would preempt
            // in return.
            return ownShare < before.dominantShare(of: capacity)
                && ownShare <= before.left(after: victim.reserved).dominantShare(of: capacity)
                || mutation.isOn(.preemptsWithoutShares)
        }
    }

    /// Chooses the victims again once the claim is granted, as tasks may have ended meanwhile.
    func victims(for request: Preemptor.Request) -> [Victim]? {
        let victims = victims(for: request.waiter, request.key, byShare: request.byShare)
        for victim in victims ?? [] where victim.ground != .keptRoom {
            let isLower = victim.key.priority < request.key.priority
            invariant(
                isLower || request.byShare && victim.key.priority == request.key.priority,
                "\(victim.id) outranks its preemptor")
        }
        return victims
    }

    /// Chooses, from those in `allowed`, the victims that make room for a multi-node task's rank.
    func victims(for demand: Resources, among allowed: [TaskID: Preemption.Ground]) -> [Victim]? {
        VictimChoice(demand: demand, room: stealer.room(freeing:)).choose(from: running(allowed))
    }

    /// The node's free capacity once all `allowed` victims have ended.
    func room(without allowed: [TaskID: Preemption.Ground]) -> Resources {
        stealer.room(freeing: running(allowed))
    }

    private func running(_ allowed: [TaskID: Preemption.Ground]) -> [Victim] {
        running.compactMap { victim in
            var victim = victim
            guard let ground = allowed[victim.id.task] else { return nil }
            victim.ground = ground
            return victim
        }
    }

    /// The containers of equal priority whose submitters have a larger share than `key`'s.
    func rivals(of key: QueueKey) -> [Victim] {
        let share = holders.shares.share(of: key.submitter)
        return running.filter {
            $0.key.priority == key.priority && $0.key.submitter != key.submitter
                && holders.shares.share(of: $0.key.submitter) > share
        }
    }

    /// The containers that tasks of queue `key` could preempt; `nil` if none.
    ///
    /// They may preempt tasks of lower priority, and tasks started in room kept for that queue.
    func freeable(for key: QueueKey) -> [Victim]? {
        let lower = running.filter {
            $0.key.priority < key.priority || borrowers[$0.id.task]?.key == key
        }
        return lower.isEmpty ? nil : lower
    }

    /// Returns `victim` if `waiter` may preempt it, because the victim has a lower priority or
    /// borrowed room that was kept for `waiter`.
    private func victim(of waiter: StealQueue.Candidate, _ key: QueueKey, _ victim: Victim)
        -> Victim?
    {
        if victim.key.priority < key.priority { return victim }
        guard let loan = borrowers[victim.id.task], loan.key == key,
            loan.resources == waiter.resources, waiter.since <= loan.time,
            victim.key.submitter == key.submitter
                || holders.shares.share(of: key.submitter)
                    < holders.shares.share(of: victim.key.submitter)
        else { return nil }
        var victim = victim
        victim.ground = .keptRoom
        return victim
    }

    private func allocation(of submitter: String) -> Allocation {
        var allocation = Allocation()
        for task in holders.tasks(ofSubmitter: submitter) {
            guard let record = table.record(task), record.latestAttempt?.isStoringOutputs == false,
                !holders.exited.contains(task),
                !running.contains(where: { $0.id.task == task && $0.isStopping })
            else { continue }
            allocation.resources = allocation.resources + record.charge
            if record.state == .claimed { allocation.isWaiting = true }
        }
        return allocation
    }
}
