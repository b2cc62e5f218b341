import ControlAPI
import Gossip
import Messaging
import Model
import Testing

@testable import Daemon
@testable import Execution
@testable import Reports

/// How a node judges its reachability from its own connection attempts and its peers' reports,
/// without sockets.
@Suite struct ReachabilityTests {
    private let ring = (1...5).map { (number: UInt8) in
        NodeStatus(
            id: NodeID(Wide128(high: UInt64(number) << 56, low: 0)), name: "n\(number)",
            address: PeerAddress(ip: [192, 0, 2, number], port: 7_946), state: .alive,
            isEligible: true, isVoter: true, isLeader: false, runningCount: 0, capacity: .zero,
            reserved: .zero, incarnation: 1, version: "0", labels: [])
    }

    private struct Machine: MachineNetwork {
        let addresses: [(ip: [UInt8], device: String)] = [
            ([192, 0, 2, 1], "eth0"), ([10, 0, 0, 1], "vpn"),
        ]
        let firewall: Firewall? = .ufw

        func isOwn(_ ip: [UInt8]) -> Bool { addresses.contains { $0.ip == ip } }
        func source(towards ip: [UInt8]) -> [UInt8]? { addresses[0].ip }
    }

    private func faults(_ reach: Reachability) -> [MachineFault] {
        reach.faults(of: ring[0].address, on: Machine())
    }

    @Test(
        arguments: [
            (.blocked, nil, .firewall(.ufw)), (.blocked, [192, 0, 2, 1], .firewall(.ufw)),
            (.blocked, [10, 0, 0, 1], .otherAddress("10.0.0.1")),
            (.unanswered, [198, 51, 100, 1], .nat("198.51.100.1")),
            (.stalled, [192, 0, 2, 1], .largePackets(device: "eth0")),
        ] as [(Reachability.Outcome, [UInt8]?, PortObstacle)])
    func `a node blames what its witnesses have seen`(
        outcome: Reachability.Outcome, source: [UInt8]?, expected: PortObstacle
    ) {
        var (own, members) = (Reachability(), ring)
        for index in [3, 4] {
            var witness = Reachability()
            _ = witness.due(for: ring[index].id, among: ring, at: .zero)
            for _ in 0..<10 {
                let source = source.map { PeerAddress(ip: $0, port: 1) }
                witness.dialled(ring[0], outcome, source: source, at: .zero)
            }
            members[index].faults = faults(witness)
        }
        _ = own.due(for: ring[0].id, among: members, at: .zero)
        #expect(faults(own).map { PortObstacle($0.subject) } == [expected])
    }

    @Test(arguments: [64, 65])
    func `a node without UDP takes no tasks in a cluster too large for streams`(count: Int) throws {
        var watch = NetworkWatch(ring[0].address, own: nil, wasOwn: true)
        let reading = NetworkReading(
            node: ring[0].id, members: [ring[0]] + Array(repeating: ring[1], count: count - 1),
            datagrams: .noneArrive)
        let fault = try #require(watch.look(reading, on: Machine(), at: .zero).faults.first)
        #expect(fault.code == .udpClosed)
        #expect(fault.obstructs(TaskSpec(command: ["true"]), labels: []) == (count > 64))
    }

    @Test func `a node dials the next two that are alive, and seldom one that it has reached`() {
        var (reach, members) = (Reachability(), ring)
        members[0].state = .dead
        func due(at now: Instant) -> [String] {
            reach.due(for: ring[3].id, among: members, at: now).map(\.name)
        }
        #expect(due(at: .zero) == ["n5", "n2"])
        reach.dialled(ring[4], .reached, at: .zero)
        #expect(due(at: .zero) == ["n2"])
        #expect(due(at: .zero + Reachability.interval) == ["n5", "n2"])
    }

    @Test(arguments: [(31, 1), (32, 2), (160, 10), (1_000, 10)])
    func `a larger cluster is checked less often`(count: Int, seconds: Int) {
        var reach = Reachability()
        _ = reach.due(for: ring[0].id, among: Array(repeating: ring[1], count: count), at: .zero)
        #expect(reach.pause == .seconds(seconds))
    }

    @Test(
        arguments: [
            (.blocked, false, 2), (.blocked, true, 4), (.rankPortsBlocked, false, 2),
            (.unanswered, false, 10),
        ] as [(Reachability.Outcome, Bool, Int)])
    func `a fault is reported after several failures, and cleared by one success`(
        outcome: Reachability.Outcome, wasReached: Bool, count: Int
    ) {
        var reach = Reachability()
        _ = reach.due(for: ring[0].id, among: ring, at: .zero)
        if wasReached { reach.dialled(ring[1], .reached, at: .zero) }
        for _ in 0..<count {
            #expect(faults(reach) == [])
            reach.dialled(ring[1], outcome, at: .zero)
        }
        let fault = MachineFault(
            outcome == .rankPortsBlocked ? .peerRankPortsClosed : .peerClosed,
            MachineFault.key(of: ring[1].id))
        #expect(faults(reach) == [fault])
        reach.dialled(ring[1], .reached, at: .zero)
        #expect(faults(reach) == [])
    }

    @Test(arguments: [[3], [4], [1, 2], [3, 4]])
    func `a port is closed only if both witnesses say so`(complainers: [Int]) {
        var (reach, members) = (Reachability(), ring)
        for index in complainers {
            members[index].faults = [MachineFault(.peerClosed, MachineFault.key(of: ring[0].id))]
        }
        _ = reach.due(for: ring[0].id, among: members, at: .zero)
        let expected = complainers == [3, 4] ? [MachineFault(.portClosed, "ufw")] : []
        #expect(faults(reach) == expected)
    }

    @Test(arguments: [
        (Firewall.ufw, "ufw allow 7946", "from 192.0.2.0/24 to any port 1024:65535"),
        (.firewalld, "--add-port=7946/udp", "family=ipv4 source address=192.0.2.0/24"),
        (.nftables, "udp dport 7946 accept", "ip saddr 192.0.2.0/24 tcp dport 1024-65535"),
        (.iptables, "-p udp --dport 7946", "-s 192.0.2.0/24 -p tcp --dport 1024:65535"),
    ])
    func `a remedy opens the ports of ranks only to the nodes' network`(
        firewall: Firewall, own: String, ranks: String
    ) {
        let plain = Firewall.remedy(firewall, on: "n", port: 7_946, rankPeers: [])
        #expect(plain.contains(own) && !plain.contains("65535"))
        #expect(plain.contains("saved rules") == [.nftables, .iptables].contains(firewall))
        let wide = Firewall.remedy(firewall, on: "n", port: nil, rankPeers: ring.map(\.address))
        #expect(wide.ranges(of: ranks).count == 1 && !wide.contains("7946"))
        #expect(wide.hasSuffix("--reload") == (firewall == .firewalld))
    }

    @Test func `without a known firewall the remedy names the ports`() {
        let text = Firewall.remedy(nil, on: "n", port: 7_946, rankPeers: [])
        #expect(text.contains("7946/tcp and 7946/udp") && !text.contains("sudo"))
    }

    @Test func `the client knows the code of every fault of a machine`() {
        let codes = MachineFault.Kind.allCases.compactMap { MachineFault($0).code?.rawValue }
        #expect(Set(codes) == NodeView.machineProblems)
    }
}
