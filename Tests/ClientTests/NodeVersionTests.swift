@testable import Console
import StateLiterals
import ControlAPI
import Testing

@testable import APIClient
@testable import Client

/// How the client shows releases and problems, also when an older daemon answers.
@Suite struct NodeVersionTests {
    private func node(_ version: String, problems: [String]? = nil) -> NodeView {
        var node = NodeView(
            id: "1", name: "a", address: "127.0.0.1:1", state: "alive", eligible: true, voter: true,
            leader: false, running: 0, cpus: 1, memory: 1, load: 0, incarnation: 1,
            version: version, labels: [])
        node.problems = problems
        return node
    }

    private func lastColumns(_ nodes: [NodeView]) -> [[String]] {
        NodesListCommand.table(nodes, isWide: false).rows.dropFirst().map { Array($0.dropFirst(8)) }
    }

    @Test func `versions and problems get a column only when there is something to see`() {
        let fine = node("0.3.0", problems: [])
        #expect(lastColumns([fine, fine]) == [[], []])
        #expect(
            lastColumns([fine, node("0.3.0", problems: ["disk_failing"]), node("0.1.0")])
                == [["0.3.0", "-"], ["0.3.0", "disk_failing"], ["0.1.0", "unknown"]])
    }

    @Test func `an older daemon's replies are marked as incomplete`() {
        #expect(lastColumns([node("0.1.0"), node("0.3.0")]) == [["0.1.0/0.2.0"], ["0.3.0"]])
        var health = HealthView(
            healthy: true, canStartWork: true, summary: "", tolerance: "", node: "a")
        #expect(HealthCommand.markingOlderDaemon(health).findings.map(\.code) == ["state_unknown"])
        health.unconfirmed = 0
        #expect(HealthCommand.markingOlderDaemon(health).findings.isEmpty)
    }
}
