import Foundation
import Gossip
import GossipFixtures
import Model
import NodeIO
import TestSupport
import Testing

/// Real daemons in a cluster with a long history, whose member lists need many frames and many
/// database rows.
@Suite(.needsCore, .needsContainers, .timeLimit(.minutes(30)))
struct OldClusterTests {
    private let visitorCount = 10_000

    @Test(.slow) func `after ten thousand joins and leaves one more node joins, and runs a task`()
        async throws
    {
        try await TestCluster.run(of: 1) { cluster in
            let bootstrapNode = cluster.nodes[0]
            let token = try await Program.run(
                "daemon", ["token", "--data-dir", bootstrapNode.dataDirectory.path]
            )
            .output.trimmingCharacters(in: .whitespacesAndNewlines)
            await bootstrapNode.stop()
            try addVisitors(to: bootstrapNode.dataDirectory, by: #require(JoinToken(token)))
            try await bootstrapNode.start(["start"])
            let joiner = TestNode(
                name: "newcomer", address: LoopbackAddresses.draw(1)[0],
                dataDirectory: cluster.folder.appendingPathComponent("newcomer"), options: [],
                entrance: [])
            let outcome = await Task {
                try await joiner.start(["join", bootstrapNode.address, "--token", token])
                try await expectAtHome(joiner, in: cluster)
            }.result
            await joiner.stop()
            try await joiner.purge()
            try outcome.get()
        }
    }

    private func expectAtHome(_ joiner: TestNode, in cluster: TestCluster) async throws {
        try await eventually("the newcomer knows all") {
            try await cluster.members(seenBy: joiner).count { $0.state == "left" } == visitorCount
        }
        let reply = try await joiner.client("run", "echo", "hello")
        #expect(reply.code == 0 && reply.output == "hello\n", "\(reply.errors)")
        let log = try String(contentsOfFile: joiner.dataDirectory.path + ".log", encoding: .utf8)
        let lines = log.split(separator: "\n").filter { $0.contains("name=visitor") }
        #expect(Set(lines.map { $0.contains("state=left") }) == [true])
    }

    private func addVisitors(to folder: URL, by token: JoinToken) throws {
        let sponsor = NodeKey(
            seed: Array(try Data(contentsOf: folder.appendingPathComponent("node.key"))))
        let rows = (0..<visitorCount).flatMap {
            PastVisitor.rows($0, by: token, sponsor: sponsor, scheme: Ed25519())
        }
        let store = try DurableStore(path: folder.appendingPathComponent("state.sqlite").path) {
            _ in
        }
        store.submit(rows, PersistTicket(1))
        store.flush()
    }
}
