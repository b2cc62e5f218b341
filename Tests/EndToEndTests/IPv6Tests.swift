import Foundation
import TestSupport
import Testing

/// IPv6-only and dual-stack nodes.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct IPv6Tests {
    /// A port outside the range that other tests use.
    ///
    /// These tests bind the wildcard address, which conflicts with the same port on any other
    /// address.
    private static func port() -> Int {
        let taken = LoopbackAddresses.ports
        return Int.random(in: (taken.lowerBound - 10_000)..<(taken.lowerBound - 2))
    }

    @Test func `a cluster works over IPv6, on one address and on all`() async throws {
        let first = IPv6Tests.port()
        let addresses = ["[::1]:\(first)", "[::]:\(first + 1)", "[::1]:\(first + 2)"]
        try await TestCluster.run(of: 3, addresses: addresses) { cluster in
            try await checkRuns(in: cluster)
            let shown = try await cluster.nodes[2].client("nodes", "-o", "json").output
            for port in first...(first + 2) { #expect(shown.contains("\"[::1]:\(port)\"")) }
        }
    }

    @Test func `a dual-stack node on the wildcard address has IPv4 peers`() async throws {
        let old = LoopbackAddresses.draw(1)[0]
        try await TestCluster.run(of: 2, addresses: [old, "[::]:\(IPv6Tests.port())"]) { cluster in
            try await checkRuns(in: cluster)
        }
    }

    @Test func `the API works over IPv6 loopback`() async throws {
        let api = "[::1]:\(IPv6Tests.port())"
        try await TestCluster.run(of: 1, options: ["--api", api, "--api-insecure-loopback"]) {
            cluster in
            let reply = try await Program.run("client", ["-N", api, "run", "echo", "hello"])
            #expect(reply.output == "hello\n", "\(reply.errors)")
        }
    }

    private func checkRuns(in cluster: TestCluster) async throws {
        for node in cluster.nodes {
            let reply = try await node.client("run", "echo", "hello")
            #expect(reply.output == "hello\n", "\(node.name): \(reply.errors)")
            #expect(reply.errors.isEmpty, "\(node.name): \(reply.errors)")
        }
        // Logs of tasks on another node are read over a stream connection.
        for task in try await cluster.tasks(seenBy: cluster.nodes[0]) {
            for node in cluster.nodes {
                #expect(try await node.client("logs", task.id).output == "hello\n")
            }
        }
    }
}
