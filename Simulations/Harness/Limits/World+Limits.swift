import Cluster
import Model
import NodeInspection

/// A simulated admin who sets and unsets limits through any member during faults.
struct LimitWorkload {
    var random: SeededGenerator
    var isOn = false
    /// Until when the limits stay in force after the faults end.
    var keptUntil: Int64?
    /// The submissions that exceed a limit, and so must be refused.
    var excessive: Set<RequestID> = []

    /// Seeds a separate generator, so that limits do not affect the run's other draws.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7175_6F74_6173_2121)
    }

    /// Draws a change of one or two limits, to values low enough to make tasks wait.
    mutating func drawChange() -> LimitChange {
        var change = LimitChange(
            submitter: ["ana", "ana", "ben", nil][random.index(below: 4)], [:])
        for _ in 0..<2 {
            let kind = LimitKind.allCases[random.index(below: LimitKind.allCases.count)]
            let amount =
                switch kind {
                case .gpus: random.index(below: 4)
                case .cpus: 300 + random.index(below: 1_500)
                case .memory: (100 + random.index(below: 400)) << 20
                case .tasks: 5 + random.index(below: 40)
                }
            change.settings[kind] =
                random.happens(0.8)
                ? .atMost(UInt64(amount)) : random.happens(0.5) ? .unset : .unlimited
        }
        return change
    }
}

/// The simulated admin's steps, and the invariants of limits.
extension World {
    /// Decides whether the run has limits.
    func planLimits() {
        limits.isOn = scenario.features >= .release3 && limits.random.happens(scenario.limitChance)
        if limits.isOn { queue.insert(.client(.changeLimits), at: now) }
    }

    /// Makes a random change to a limit; in the liveness phase, instead unsets all limits once the
    /// nodes agree on them.
    func changeLimits() {
        let pause = limits.random.duration(upTo: .seconds(3) * scenario.absenceScale)
        queue.insert(.client(.changeLimits), at: now + pause.nanoseconds)
        let present = machines.filter { !absentees.contains($0.index) }
        let asked = present[limits.random.index(below: present.count)]
        guard let node = asked.node, node.isMember else { return }
        if isSafetyPhase { return ask(asked, .changeLimits(limits.drawChange()), for: .limits) }
        let end = limits.keptUntil ?? now + scenario.leaseLength.nanoseconds
        limits.keptUntil = end
        guard now >= end, differingLimits(among: present) == nil else { return }
        let unset = Dictionary(
            uniqueKeysWithValues: LimitKind.allCases.map { ($0, LimitSetting.unset) })
        for owner in node.limitAudit.owners {
            ask(asked, .changeLimits(LimitChange(submitter: owner, unset)), for: .limits)
        }
    }

    /// Describes nodes that disagree about submitters' limits, or still have a limit set.
    func unsettledLimits(among present: [Machine]) -> String? {
        guard limits.isOn else { return nil }
        return differingLimits(among: present)
            ?? present.first { $0.node?.limitAudit.owners.isEmpty == false }
            .map { "\($0.name) still has limits" }
    }

    private func differingLimits(among present: [Machine]) -> String? {
        let first = present.first?.node?.limitAudit.bytes
        return present.first { $0.node?.limitAudit.bytes != first }
            .map { "the limits of \(present[0].name) and \($0.name) differ" }
    }

    // MARK: Checks

    /// Checks that no submitter's limit is exceeded by the tasks that a node requests, added to the
    /// usage that the node's table shows.
    func checkLimits(ofClaimsBy machine: Machine) {
        guard limits.isOn, let audit = machine.node?.limitAudit else { return }
        let held = audit.held
        for (submitter, asked) in audit.asked.sorted(by: { $0.key < $1.key }) {
            for kind in LimitKind.allCases where kind.amount(in: asked) > 0 {
                guard let limit = audit.limit(kind, of: submitter) else { continue }
                counts.limitedClaims += 1
                let total = kind.amount(in: asked + (held[submitter] ?? .zero))
                guard total > limit else { continue }
                checker.fail(
                    "\(machine.name) asked for tasks that put '\(submitter)' at \(kind.text(total)), "
                        + "over the limit of \(kind.number(limit))", at: now)
            }
        }
    }

    /// Checks a node's usage totals against a recount.
    ///
    /// An ended task that is still counted could block its submitter's other tasks for ever.
    func checkLimitCounts(of machine: Machine) {
        guard limits.isOn, let audit = machine.node?.limitAudit, audit.isInForce,
            audit.counted != audit.held
        else { return }
        checker.fail("\(machine.name) has miscounted what is used of limits", at: now)
    }

    /// Records that a submission must be refused if, in the node's table, its submitter has reached
    /// the limit of unfinished tasks.
    func noteLimit(on id: RequestID, _ spec: TaskSpec, as task: TaskID?, at machine: Machine) {
        guard limits.isOn, !spec.isPreemptible, let node = machine.node, let task,
            node.ask({ $0.spec(of: task) }) == nil,
            let limit = node.limitAudit.limit(.tasks, of: spec.submitter ?? ""),
            node.limitAudit.unfinishedCount(of: spec.submitter) >= limit
        else { return }
        limits.excessive.insert(id)
    }

    /// Checks that a task over its submitter's limit of unfinished tasks is refused.
    func checkLimit(on request: RequestID, _ reply: NodeReply, by machine: Machine) {
        guard limits.excessive.remove(request) != nil, case .submitted(let task, _) = reply else {
            return
        }
        checker.fail("\(machine.name) accepted \(task) over a limit of unfinished tasks", at: now)
    }
}
