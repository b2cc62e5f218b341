/// Measures of multi-node tasks: their waits, and the capacity left idle while their ranks gather.
extension StudyRun {
    /// The executions of single-node tasks; a study never interrupts multi-node tasks.
    var interruptibleSpans: [Span] { spans.filter { tasks[$0.task].nodeCount == 1 } }

    /// Sets each multi-node task's start and end to the latest start and end among its ranks.
    ///
    /// It records a violation unless the ranks ran once each, on different nodes.
    package mutating func joinRanks() {
        let ranks = Dictionary(grouping: spans.filter { tasks[$0.task].nodeCount > 1 }, by: \.task)
        for (task, spans) in ranks.sorted(by: { $0.key < $1.key }) {
            tasks[task].started = spans.map(\.from).max()
            tasks[task].ended = spans.map(\.to).max()
            let (count, nodes) = (tasks[task].nodeCount, spans.map(\.node).sorted())
            guard violation == nil, nodes.count != count || Set(nodes).count != count else {
                continue
            }
            violation = Violation(
                message: "task \(task) has \(count) ranks, but ran on nodes \(nodes)", time: end)
        }
    }

    /// Measures the tasks on several nodes, if there are any.
    func measureRanks(_ result: inout FairnessResult) {
        let wide = tasks.filter { $0.nodeCount > 1 }
        guard !wide.isEmpty else { return }
        let held = meanShares(holds.lazy.map { ($0.task, $0.from, $0.to) })
        result.measures[.gatheringIdle] = held.reduce(0) { $0 + $1.cpu }
        result.measures[.gatheringsAbandoned] = Double(abandonedCount) / Double(wide.count)
        let waits = wide.filter { $0.submitted >= warmUpEnd }.compactMap { task in
            task.started.map { Double($0 - task.submitted) / 1e9 }
        }
        guard !waits.isEmpty else { return }
        result.measures[.multiNodeWaitMean] = Statistics.mean(waits)
        result.measures[.multiNodeWaitP95] = Statistics.quantile(0.95, of: waits.sorted())
    }
}
