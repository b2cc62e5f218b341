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
    /// For each claim, the limit of memory that its node knew at the grant.
    var memoryAtGrant: [ContainerID: UInt64?] = [:]

    /// The submitter of tasks that ask for hours, and run for a moment.
    static let timedSubmitter = "dee"

    /// Seeds a separate generator, so that limits do not affect the run's other draws.
    init(seed: UInt64) {
        random = SeededGenerator(seed: seed ^ 0x7175_6F74_6173_2121)
    }

    /// Draws a change of one or two limits, to values low enough to make tasks wait.
    mutating func drawChange() -> LimitChange {
        if random.happens(0.25) {
            let kind: LimitKind = random.happens(0.7) ? .timeout : .defaultTimeout
            let hours = UInt64(1 + random.index(below: 4))
            return LimitChange(submitter: Self.timedSubmitter, [kind: .atMost(hours * 3_600)])
        }
        var change = LimitChange(
            submitter: ["ana", "ana", "ben", nil][random.index(below: 4)], [:])
        for _ in 0..<2 {
            let kind = LimitKind.counted[random.index(below: LimitKind.counted.count)]
            let amount =
                switch kind {
                case .gpus: random.index(below: 4)
                case .cpus: 300 + random.index(below: 1_500)
                case .memory: (100 + random.index(below: 400)) << 20
                case .tasks, .timeout, .defaultTimeout: 5 + random.index(below: 40)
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
        limits.isOn = limits.random.happens(scenario.limitChance)
        guard limits.isOn else { return }
        queue.insert(.client(.changeLimits), at: now)
        for hours in 0..<6 {
            let due = now + limits.random.duration(upTo: scenario.safetyPhase).nanoseconds
            var spec = TaskSpec(command: ["sleep", "0.1"])
            spec.resources = Resources(cpuMillis: 50, memoryBytes: 16 << 20)
            spec.submitter = LimitWorkload.timedSubmitter
            spec.timeout = hours < 2 ? nil : .seconds(hours * 3_600)
            let id = TaskID(at: VirtualClock().wall(at: due), using: &limits.random)
            queue.insert(.client(.submit(clients.add(Job(id: id, spec: spec)))), at: due)
        }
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
            for kind in LimitKind.counted where kind.amount(in: asked) > 0 {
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
    /// the limit of unfinished tasks, or may not have that much time.
    func noteLimit(on id: RequestID, _ spec: TaskSpec, as task: TaskID?, at machine: Machine) {
        guard limits.isOn, !spec.isPreemptible, let node = machine.node, let task,
            node.ask({ $0.spec(of: task) }) == nil
        else { return }
        if let wanted = spec.timeout, let cap = timeCap(of: spec, on: machine), wanted > cap {
            limits.excessive.insert(id)
        }
        guard let limit = node.limitAudit.limit(.tasks, of: spec.submitter ?? ""),
            node.limitAudit.unfinishedCount(of: spec.submitter) >= limit
        else { return }
        limits.excessive.insert(id)
    }

    /// Checks that a task over its submitter's limit of unfinished tasks or of time is refused.
    func checkLimit(on request: RequestID, _ reply: NodeReply, by machine: Machine) {
        guard limits.excessive.remove(request) != nil, case .submitted(let task, _) = reply else {
            return
        }
        checker.fail(
            "\(machine.name) accepted \(task) over a limit of unfinished tasks or of time", at: now)
    }

    /// Records the limit of memory that a node knows when it is granted a claim.
    func noteMemoryCap(at id: ContainerID, on machine: Machine) {
        guard limits.isOn, let spec = machine.node?.ask({ $0.spec(of: id.task) }) else { return }
        limits.memoryAtGrant[id] = memoryLimit(of: spec, on: machine)
    }

    /// Checks that a task without `--memory` is capped at its submitter's limit, and no other is.
    func checkMemoryCap(of spec: TaskSpec, _ id: ContainerID, on machine: Machine) {
        guard let atGrant = limits.memoryAtGrant.removeValue(forKey: id),
            ![atGrant, memoryLimit(of: spec, on: machine)].contains(spec.memoryCapBytes)
        else { return }
        checker.fail("\(machine.name) gave \(id) the wrong cap of memory", at: now)
    }

    private func memoryLimit(of spec: TaskSpec, on machine: Machine) -> UInt64? {
        guard spec.unnamedLimits.contains(.memory), !spec.isPreemptible else { return nil }
        return machine.node?.limitAudit.limit(.memory, of: spec.submitter ?? "")
    }

    private func timeCap(of spec: TaskSpec, on machine: Machine) -> Duration? {
        machine.node?.limitAudit.limit(.timeout, of: spec.submitter ?? "").map { .seconds($0) }
    }
}
