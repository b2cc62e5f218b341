import Foundation
import TestSupport
import Testing

/// Captures the datagrams between real daemons, to check their encryption.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct WiretapTests {
    @Test func `no datagram between daemons reveals a task's command`() async throws {
        let tap = try DatagramTap()
        let marker = "hunter\(UInt64.random(in: .min ... .max))"
        do {
            try await listen(by: tap, to: marker)
        } catch {
            try await tap.end()
            throw error
        }
        try await tap.end()
    }

    private func listen(by tap: DatagramTap, to marker: String) async throws {
        var addresses: Set<String> = []
        try await TestCluster.run(of: 3) { cluster in
            addresses = Set(cluster.nodes.map(\.address))
            for (number, node) in cluster.nodes.enumerated() {
                let reply = try await node.client("run", "echo", "\(marker)-\(number)")
                #expect(reply.code == 0, "\(reply.errors)")
                #expect(reply.output == "\(marker)-\(number)\n")
            }
            for node in cluster.nodes {
                try await eventually("\(node.name) shows all tasks") {
                    try await cluster.tasks(seenBy: node).count { $0.state == "complete" } == 3
                }
            }
        }
        // Control: the tap does capture a plaintext datagram.
        let open = try #require(DatagramTap.say(marker))
        try await eventually("the tap hears") {
            tap.datagrams.contains { $0.target == open && $0.contains(marker) }
        }
        let between = tap.datagrams.filter { addresses.contains($0.target) }
        #expect(between.count > 50, "the cluster was not heard")
        #expect(Set(between.map(\.target)) == addresses)
        #expect(!between.contains { $0.contains(marker) })
        // Node names, which the daemons exchange all the time, are encrypted too.
        #expect(!between.contains { $0.contains("node1") || $0.contains("node2") })
    }
}
