import Model

/// Accounts for the room that this node's tasks take.
extension Node {
    /// Keeps a claim, and reserves what it asks for until its program has ended.
    mutating func hold(_ holding: Holding) {
        var holding = holding
        holding.reportsBefore = stealer.reportCount
        holdings[holding.id] = holding
        stealer.reserve(holding.spec.resources)
    }

    mutating func release(_ holding: Holding) {
        stealer.endOveruse(of: holding.id)
        stealer.release(holding.spec.resources, reservedAfter: holding.reportsBefore)
    }

    mutating func markEnded(_ id: ContainerID) {
        guard let holding = holdings[id], holding.phase != .ended else { return }
        holdings[id]?.phase = .ended
        release(holding)
    }

    /// Counts each running task at the larger of its reservation and its measured use.
    mutating func containersMeasured(_ uses: [MeasuredUse]) {
        guard !configuration.mutation.isOn(.ignoresMeasuredUse) else { return }
        stealer.setOveruse(
            uses.compactMap { use in
                guard let holding = holdings[use.container], holding.phase != .ended else {
                    return nil
                }
                return MeasuredUse(
                    container: use.container, resources: holding.spec.overuse(at: use.resources))
            })
    }

    /// Whether this node may run a task that the lock has just granted.
    ///
    /// Any node may claim a task only to close it, and reserves nothing for that. If a newer row
    /// makes the task runnable before the grant arrives, neither eligibility nor room was checked.
    func mayRunGranted(_ spec: TaskSpec, reserved: Resources?) -> Bool {
        guard hindrance(to: spec) == nil else { return false }
        return reserved == spec.resources || stealer.hasRoom(for: spec.resources)
    }
}
