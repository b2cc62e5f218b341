@testable import Console
import StateLiterals
import ControlAPI
import Testing

@testable import APIClient
@testable import Client

/// How the client shows releases and problems.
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
        let fine = node("0.9.0", problems: [])
        #expect(lastColumns([fine, fine]) == [[], []])
        #expect(
            lastColumns([fine, node("0.9.0", problems: ["disk_failing"]), node("0.8.0")])
                == [["0.9.0", "-"], ["0.9.0", "disk_failing"], ["0.8.0", "unknown"]])
    }
}
