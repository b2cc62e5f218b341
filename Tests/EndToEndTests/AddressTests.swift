import Foundation
import TestSupport
import Testing

/// Machines with several networks, of which one is the cluster's.
@Suite(.sharesCore, .serialized, .needsContainers, .timeLimit(.minutes(30)))
struct AddressTests {
    @Test func `a node stays at the address by which it has joined, until that is gone`()
        async throws
    {
        let network = try await TestNetwork.make(of: 2)
        do {
            try await network.addUplink(to: 1)
            try await network.allowNonlocalBind(on: 1)
            let addresses = [network.address(of: 0), "0.0.0.0:7946"]
            try await TestCluster.run(of: 2, network: network, addresses: addresses) { cluster in
                try await check(cluster, network)
            }
        } catch {
            await network.remove()
            throw error
        }
        await network.remove()
    }

    private func check(_ cluster: TestCluster, _ network: TestNetwork) async throws {
        let node = cluster.nodes[1]
        func expectSame(_ when: Comment) async throws {
            let own = try await cluster.members(seenBy: node).first { $0.name == node.name }
            #expect(own?.address == network.address(of: 1), when)
        }
        try await expectSame("the route to the member that it asked")
        await node.stop()
        try await node.start(["start"])
        try await expectSame("the default route leads elsewhere")

        await node.stop()
        try await network.setAddress(of: 1, isThere: false)
        async let isStarted: Void = node.start(["start"])
        try await eventually("it waits for its address") {
            let path = node.dataDirectory.path + ".log"
            return try String(contentsOfFile: path, encoding: .utf8).contains("waiting for it")
        }
        try await network.setAddress(of: 1, isThere: true)
        try await isStarted
        try await expectSame("the machine got it after the daemon had started")

        await node.stop()
        try await network.removeDefaultRoute(of: 1)
        try await node.start(["start"])
        try await expectSame("there is no default route")
        try await eventually("the others reach it") {
            try await cluster.aliveCount(seenBy: cluster.nodes[0]) == 2
        }

        try await network.replaceInterface(of: 1, host: "10.99.0.77")
        try await eventually("the others reach it at its new address") {
            try await cluster.members(seenBy: cluster.nodes[0]).contains {
                $0.address == "10.99.0.77:7946" && $0.state == "alive"
            }
        }
    }
}
