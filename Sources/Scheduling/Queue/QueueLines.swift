import Model

/// All tasks that this node could claim, in one `StealQueue` for each submitter and priority.
struct QueueLines: Sendable {
    /// The keys of the non-empty queues, sorted, so that each submitter's are adjacent.
    private(set) var keys: [QueueKey] = []
    /// The queue for each of `keys`, at the same index.
    private(set) var queues: [StealQueue] = []
    /// Changes whenever a queue is added or removed, which shifts the indices.
    private(set) var revision: UInt64 = 0
    private var keyOfTask: [TaskID: QueueKey] = [:]
    private(set) var allowances = LimitAllowances()

    // MARK: Changes

    /// Appends a task to its queue, unless it is queued already.
    mutating func insert(
        _ task: TaskID, resources: Resources, key: QueueKey, at now: Instant,
        generator: SeededGenerator
    ) {
        guard keyOfTask[task] == nil else { return }
        keyOfTask[task] = key
        let line = position(of: key)
        if line == keys.count || keys[line] != key {
            keys.insert(key, at: line)
            queues.insert(StealQueue(), at: line)
            updateAllowance(of: line)
            revision += 1
        }
        queues[line].insert(task, resources: resources, at: now, generator: generator)
    }

    mutating func remove(_ task: TaskID) {
        guard let key = keyOfTask.removeValue(forKey: task) else { return }
        let line = position(of: key)
        queues[line].remove(task)
        guard queues[line].count == 0 else { return }
        keys.remove(at: line)
        queues.remove(at: line)
        revision += 1
    }

    /// Calls `change` on the queue that contains a task, if any.
    mutating func withLine(of task: TaskID, _ change: (inout StealQueue) -> Void) {
        if let key = keyOfTask[task] { change(&queues[position(of: key)]) }
    }

    /// Sets each submitter's remaining allowance under its limits.
    mutating func limit(to allowances: LimitAllowances) {
        guard allowances.limits.isInForce || self.allowances.limits.isInForce else { return }
        self.allowances = allowances
        for line in keys.indices { updateAllowance(of: line) }
    }

    /// Charges a requested task to its submitter's allowance, until the next `limit(to:)`.
    mutating func spendAllowance(on task: TaskID) {
        guard let key = keyOfTask[task], !key.isExempt, allowances[key.submitter] != nil,
            let candidate = self[task]
        else { return }
        // Hide the task until the pass ends, or `scanWindow` would count it again.
        withLine(of: task) { $0.postpone(task, until: candidate.notBefore + .nanoseconds(1)) }
        guard !allowances.mutation.isOn(.limitsIgnoreOwnBatch) else { return }
        allowances.add(candidate.resources, to: key.submitter)
        var line = keys.partitionPoint { $0.submitter < key.submitter }
        while line < keys.count, keys[line].submitter == key.submitter {
            updateAllowance(of: line)
            line += 1
        }
    }

    /// Ends the expired backoffs, and returns when the next one expires.
    mutating func endBackoffs(at now: Instant) -> Instant? {
        var next: Instant?
        for line in queues.indices where queues[line].backoffs.count > 0 {
            queues[line].endBackoffs(at: now)
            next.bringForward(to: queues[line].backoffs.next)
        }
        return next
    }

    // MARK: Queries

    var count: Int { keyOfTask.count }

    subscript(task: TaskID) -> StealQueue.Candidate? {
        keyOfTask[task].flatMap { queues[position(of: $0)][task] }
    }

    func key(of task: TaskID) -> QueueKey? { keyOfTask[task] }

    /// Whether a task is queued, and its submitter's limits allow it.
    func isWithinLimit(_ task: TaskID) -> Bool {
        guard let key = keyOfTask[task], let candidate = self[task] else { return false }
        return queues[position(of: key)].allowance?.admits(candidate.resources) != false
    }

    /// The index of a key's queue; `nil` when it has no tasks.
    func line(of key: QueueKey) -> Int? {
        let line = position(of: key)
        return line < keys.count && keys[line] == key ? line : nil
    }

    /// The oldest task in queue `line` that fits into `room` and is not postponed.
    mutating func oldest(in line: Int, fitting room: Resources) -> StealQueue.Candidate? {
        queues[line].oldest(fitting: room)
    }

    /// Whether some queue has a task claimable since `cutoff`, but no task that fits `room`.
    ///
    /// A task that needs a named resource is ignored: nodes without the resource may well be idle.
    mutating func hasBlockedLine(since cutoff: Instant, room: Resources, capacity: Resources)
        -> Bool
    {
        keys.indices.contains { line in
            guard !queues[line].mayFit(within: room),
                let oldest = queues[line].oldest(fitting: capacity)
            else { return false }
            return oldest.notBefore <= cutoff && !oldest.resources.hasNamedResource
        }
    }

    private mutating func updateAllowance(of line: Int) {
        queues[line].allowance = keys[line].isExempt ? nil : allowances[keys[line].submitter]
    }

    /// The index of a key, or its insertion point.
    private func position(of key: QueueKey) -> Int { keys.partitionPoint { $0 < key } }
}
