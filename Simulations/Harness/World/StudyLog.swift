import Model

/// A study's log of a run: which program ran where and when, and how long claims took.
struct StudyLog {
    private struct Execution {
        var node: Int
        var from: Int64
        /// Since when the program has run at the node's current speed.
        var since: Int64
        /// The work left at `since`, in nanoseconds at speed 1.
        var left: Double
    }

    private var running: [ContainerID: Execution] = [:]
    private var records: [(task: TaskID, node: Int, from: Int64, to: Int64)] = []
    /// When each node last asked for claims; one request is under way at a time.
    private var asked: [Int: Int64] = [:]
    /// When each claim was asked for, and how long its answer took.
    private(set) var claims: [(asked: Int64, latency: Int64)] = []
    /// Which task was stopped for which, and when.
    private var stops: [(victim: TaskID, winner: TaskID, time: Int64)] = []
    /// The claims that the ranks of multi-node tasks held before they started.
    var gatherings = GatheringLog()

    mutating func preempted(_ victim: TaskID, for winner: TaskID, at now: Int64) {
        stops.append((victim, winner, now))
    }

    /// All preemptions in their order.
    func preemptions(from start: Int64, number: (TaskID) -> Int?) -> [StudyRun.Preemption] {
        stops.compactMap { stop in
            guard let victim = number(stop.victim),
                let winner = number(stop.winner) ?? gatherings.task(of: stop.winner)
            else {
                return nil
            }
            return StudyRun.Preemption(victim: victim, winner: winner, time: stop.time - start)
        }
    }

    mutating func began(_ id: ContainerID, on node: Int, work: Duration, at now: Int64) {
        running[id] = Execution(
            node: node, from: now, since: now, left: Double(work.nanoseconds))
        gatherings.began(id.task, on: node, at: now)
    }

    mutating func ended(_ id: ContainerID, at now: Int64) {
        guard let execution = running.removeValue(forKey: id) else { return }
        records.append((id.task, execution.node, execution.from, now))
        gatherings.ended(id.task)
    }

    /// Records a node's new speed; returns the remaining time of each of its containers.
    mutating func changed(
        _ node: Int, from old: Double, to new: Double, at now: Int64
    ) -> [(id: ContainerID, delay: Int64)] {
        var delays: [(id: ContainerID, delay: Int64)] = []
        for id in running.keys.sorted() {
            guard var execution = running[id], execution.node == node else { continue }
            execution.left = max(0, execution.left - Double(now - execution.since) * old)
            execution.since = now
            running[id] = execution
            delays.append((id, Int64(execution.left / new)))
        }
        return delays
    }

    mutating func asksForClaims(_ node: Int, at now: Int64) { asked[node] = now }

    mutating func claimAnswered(_ node: Int, at now: Int64) {
        guard let since = asked[node] else { return }
        claims.append((since, now - since))
    }

    /// All executions, sorted by end time; those still running are cut off at `end`.
    func spans(
        from start: Int64, until end: Int64, number: (TaskID) -> Int?
    ) -> [StudyRun.Span] {
        let unfinished = running.sorted { $0.key < $1.key }.map {
            (task: $0.key.task, node: $0.value.node, from: $0.value.from, to: end)
        }
        return (records + unfinished).compactMap { record in
            guard let task = number(record.task) ?? gatherings.task(of: record.task) else {
                return nil
            }
            return StudyRun.Span(
                node: record.node, task: task, from: record.from - start, to: record.to - start)
        }
    }
}
