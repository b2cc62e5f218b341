import Cluster
import Model
import NodeInspection

/// Checks the factor by which nodes multiply their steal delays.
extension World {
    /// Checks that a node which has asked for claims has waited as long as its steal factor says.
    func checkStealFactor(of machine: Machine) {
        guard let node = machine.node, case let factor = node.ask({ $0.stealFactor }), factor > 1
        else { return }
        counts.stealFactorMax = max(counts.stealFactorMax, factor)
        let local = machine.clock.local(at: now)
        if faults.kinds.isEmpty, !isStudy {
            checker.fail("\(machine.name) has a steal factor of \(factor) on a fast LAN", at: now)
        }
        for claim in node.ask({ $0.askedClaims }) {
            let wait = scenario.policy.rule.shortestWait(lag: claim.lag) * factor
            guard let since = claim.since, local + .milliseconds(1) < since + wait else { continue }
            checker.fail(
                "\(machine.name) asked for \(claim.task) too early for a steal factor of \(factor)",
                at: now)
        }
    }
}
