import Foundation
import TestSupport
import Testing

/// A cluster that has lost most of its voters continues once an operator forces a new quorum.
@Suite(.sharesCore, .serialized, .timeLimit(.minutes(30)), .needsContainers)
struct RecoverLockTests {
    @Test func `a new quorum can be forced only when the lock's majority is lost`() async throws {
        try await TestCluster.run(of: 3, options: TestCluster.shortLease) { cluster in
            let last = cluster.nodes[0]
            try await eventually("all three vote") { try await voters(in: cluster) == 3 }
            let early = try await recover(last)
            #expect(early.code == 1)
            #expect(early.errors.contains("reachable"), "\(early.errors)")

            for node in cluster.nodes.dropFirst() { await node.kill() }
            let submitted = try await last.client("run", "-d", "--ack", "1", "true")
            #expect(submitted.code == 0, "\(submitted.errors)")
            try await eventually("nobody doubts the loss") { try await recover(last).code == 0 }
            try await eventually("the task is done") {
                try await cluster.tasks(seenBy: last).map(\.state) == ["complete"]
            }

            // Nodes that come back join the lock's new generation.
            for node in cluster.nodes.dropFirst() { try await node.start(["start"]) }
            try await eventually("all three vote again") { try await voters(in: cluster) == 3 }
            let reply = try await cluster.nodes[2].client("run", "true")
            #expect(reply.code == 0, "\(reply.errors)")
        }
    }

    private func recover(_ node: TestNode) async throws -> ProgramResult {
        try await Program.run(
            "daemon", ["recover-lock", "--data-dir", node.dataDirectory.path])
    }

    private func voters(in cluster: TestCluster) async throws -> Int {
        try await cluster.members(seenBy: cluster.nodes[0]).count(where: \.voter)
    }
}
