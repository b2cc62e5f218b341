import Messaging
import Model
import Table

extension PlacementReport {
    /// The wait reason if the task has more ranks than there are nodes that can run it.
    var lackOfNodes: WaitReason? {
        guard record.spec.leadsRanks else { return nil }
        let nodes = reachable.map { (name: $0.name, reasons: obstacles(on: $0)) }
        let unable = nodes.filter { !$0.reasons.isEmpty }
        let count = nodes.count - unable.count
        guard count < record.spec.rankCount else { return nil }
        let summary = ObstacleSummary(unable)
        let dead = members.filter { $0.state == .dead }.map(\.name).sorted()
        let remedies =
            (dead.isEmpty ? [] : ["start \(Self.list(dead))"]) + summary.remedies + [
                "add nodes", "cancel the task, which stays queued until then, and ask for fewer",
            ]
        return WaitReason(
            .noEligibleNode,
            "the task needs \(record.spec.rankCount) nodes, and only \(count) can run it"
                + (unable.isEmpty ? "" : " (\(summary.reason))"),
            remedy: remedies.joined(separator: "; or "))
    }
}
