import Cluster
import Model

/// What the checker remembers in order to verify the resource usage that nodes report for each
/// other.
struct ReportedUseChecker {
    /// When a daemon last handled an event, by node ID.
    var lastActive: [NodeID: Int64] = [:]
    /// Every usage total that was measured, by node ID.
    var measured: [NodeID: Set<Resources>] = [:]
}

/// Simulates dashboards, and checks that any resource usage that a node reports is recent and
/// correct.
extension World {
    /// The age at which a node must stop reporting a usage reading, with a margin for clock drift.
    private static let readingAgeMax = Duration.seconds(11).nanoseconds

    /// A dashboard polls a node.
    func pollUse(of machine: Machine) {
        guard scenario.hasDashboards, machine.node != nil, machine.frozenUntil <= now else {
            return
        }
        ask(machine, .nodeUse, for: .nodeUse)
        // Pick the node round-robin, since a random draw would change the rest of the run.
        let turn = Int(now / scenario.reportInterval.nanoseconds) % machines.count
        guard let shown = machines[turn].node?.id else { return }
        ask(machine, .useHistory(shown, UseQuery(container: nil)), for: .useHistory(shown))
    }

    /// Checks that a usage history is in time order, and shows no more than its node ever measured.
    func check(_ series: TimeSeries<Resources>, of node: NodeID, by machine: Machine) {
        if node != machine.node?.id { counts.useSamples += series.samples.count }
        let measured = reportedUse.measured[node] ?? []
        let cpu = measured.map(\.cpuMillis).max() ?? 0
        let memory = Set(measured.map(\.memoryBytes) + [0])
        let isTrue = series.samples.allSatisfy {
            $0.value.cpuMillis <= cpu && memory.contains($0.value.memoryBytes)
        }
        let isOrdered = zip(series.samples, series.samples.dropFirst()).allSatisfy {
            $0.time < $1.time
        }
        guard !isTrue || !isOrdered else { return }
        checker.fail("\(machine.name) reports a history that node \(node) never had", at: now)
    }

    /// Records a node's activity and usage measurements before it handles an event.
    func noteActivity(_ event: NodeEvent, of machine: Machine) {
        guard let id = machine.node?.id else { return }
        reportedUse.lastActive[id] = now
        guard case .containersMeasured(let uses) = event else { return }
        reportedUse.measured[id, default: []].insert(uses.reduce(.zero) { $0 + $1.resources })
    }

    func checkReportedUse(_ uses: [NodeID: Resources], by machine: Machine) {
        let windowStart = now - World.readingAgeMax
        for (node, use) in uses.sorted(by: { $0.key < $1.key }) where node != machine.node?.id {
            counts.useReadings += 1
            let fault: String? =
                if reportedUse.lastActive[node] ?? .min < windowStart {
                    "which has long been down"
                } else if use != .zero, reportedUse.measured[node]?.contains(use) != true {
                    "which never measured that"
                } else {
                    nil
                }
            guard let fault else { continue }
            checker.fail("\(machine.name) reports the use of node \(node), \(fault)", at: now)
        }
    }
}
