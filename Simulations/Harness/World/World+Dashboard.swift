import Cluster
import Model

/// What the checker remembers to judge the measured use that nodes report of each other.
struct ReportedUseChecker {
    /// When a daemon last handled an event under each ID.
    var lastActive: [NodeID: Int64] = [:]
    /// Every total that was measured under each ID.
    var measured: [NodeID: Set<Resources>] = [:]
    /// When each busy container was first measured, and by which life of its daemon.
    var busySince: [ContainerID: (life: UInt64, time: Int64)] = [:]
}

/// Open dashboards, and the rule that a node's use is either recent and true, or unknown.
extension World {
    /// The age at which a reading must be gone, with room for clock drift.
    private static let readingAgeMax = Duration.seconds(11).nanoseconds

    /// A dashboard polls a node.
    func pollUse(of machine: Machine) {
        guard scenario.hasDashboards, machine.node != nil, machine.frozenUntil <= now else {
            return
        }
        ask(machine, .nodeUse, for: .nodeUse)
    }

    /// A node is about to handle an event.
    func noteActivity(_ event: NodeEvent, of machine: Machine) {
        guard let id = machine.node?.id else { return }
        reportedUse.lastActive[id] = now
        guard case .containersMeasured(let uses) = event else { return }
        reportedUse.measured[id, default: []].insert(uses.reduce(.zero) { $0 + $1.resources })
        for use in uses where reportedUse.busySince[use.container]?.life != machine.life {
            reportedUse.busySince[use.container] = (machine.life, now)
        }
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
                } else if use == .zero, hasBeenBusy(node, since: windowStart) {
                    "which is busy, as zero"
                } else {
                    nil
                }
            guard let fault else { continue }
            checker.fail("\(machine.name) reports the use of node \(node), \(fault)", at: now)
        }
    }

    private func hasBeenBusy(_ node: NodeID, since start: Int64) -> Bool {
        // A clone answers under the same ID.
        let owners = machines.filter { $0.node?.id == node }
        guard owners.count == 1, let owner = owners.first else { return false }
        return owner.runtime.ids.contains { id in
            guard let since = reportedUse.busySince[id], let container = owner.runtime[id] else {
                return false
            }
            return since.life == owner.life && since.time < start && container.phase == .running
                && container.endCause == nil
        }
    }
}
