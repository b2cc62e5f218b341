import Foundation
import TestSupport
import Testing

@Suite(.sharesCore, .needsContainers, .timeLimit(.minutes(30)))
struct MovedClusterTests {
    @Test func `members that all come back at new addresses heal by their seeds`() async throws {
        try await TestCluster.run(of: 3) { cluster in
            try await eventually("all three vote") {
                try await cluster.members(seenBy: cluster.nodes[0]).count(where: \.voter) == 3
            }
            for node in cluster.nodes { await node.kill() }
            let moved = zip(cluster.nodes, LoopbackAddresses.draw(3)).map { node, address in
                TestNode(
                    name: node.name, address: address, dataDirectory: node.dataDirectory,
                    options: [], entrance: [])
            }
            do {
                try await check(moved, cluster)
            } catch {
                for node in moved { await node.stop() }
                throw error
            }
            for node in moved { await node.stop() }
        }
    }

    private func check(_ moved: [TestNode], _ cluster: TestCluster) async throws {
        // Node 1 starts before node 0, which is its seed.
        try await moved[1].start(["join", moved[0].address])
        try await moved[0].start(["start"])
        try await moved[2].start(["join", moved[0].address])
        for node in moved {
            try await eventually("\(node.name) sees all alive at their new addresses") {
                let alive = try await cluster.members(seenBy: node).filter { $0.state == "alive" }
                return Set(alive.map(\.address)) == Set(moved.map(\.address))
            }
        }
        // A task can start only with a lock quorum, so this shows that the quorum is back.
        for node in moved { #expect(try await node.client("run", "echo", "hi").output == "hi\n") }
        // A member starts even when its seeds are unusable.
        await moved[2].stop()
        try await moved[2].start(["join", "host:port"])
    }
}
