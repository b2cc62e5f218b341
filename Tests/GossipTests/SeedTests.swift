import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Tests nodes that restart at new addresses, and can find each other only through their seed
/// addresses.
@Suite struct SeedTests {
    /// Forms a cluster on the first `count` machines, and moves their disks to the next `count`
    /// machines.
    private func movedCluster(seed: UInt64, count: Int) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: 2 * count + 1)
        try network.bootstrap()
        for number in 1..<count { try network.join(number, by: network.token()) }
        network.run(for: .seconds(20))
        try #require(network.allSee(0..<count))
        for number in 0..<count {
            network.kill(number)
            network.machines[count + number].disk = network.machines[number].disk
            network.machines[count + number].key = network.machines[number].key
        }
        return network
    }

    private func start(_ number: Int, seeds: [Int], in network: VirtualNetwork) throws {
        try network.start(number)
        network.machines[number].membership?.useSeeds(seeds.map(VirtualNetwork.address))
    }

    /// Whether these machines all see each other alive, at their current addresses.
    private func isHealed(_ numbers: Range<Int>, in network: VirtualNetwork) -> Bool {
        network.allSee(numbers)
            && numbers.allSatisfy { observer in
                numbers.allSatisfy {
                    network.machines[observer].membership?.member(network.id($0))?.address
                        == VirtualNetwork.address($0)
                }
            }
    }

    @Test func `without seeds a moved cluster stays apart`() throws {
        let network = try movedCluster(seed: 1, count: 3)
        for number in 3..<6 { try start(number, seeds: [], in: network) }
        network.run(for: .seconds(300))
        #expect(network.state(of: 3, at: 4) == .dead)
    }

    /// No node may ever be mistaken for a duplicate, and a node that has learned a peer's new
    /// address must keep it.
    @Test(.slow, arguments: 1...8 as ClosedRange<UInt64>, [2, 3, 7])
    func `a moved cluster heals under loss, duplication and delay`(seed: UInt64, count: Int) throws
    {
        let network = try movedCluster(seed: seed, count: count)
        let moved = count..<(2 * count)
        (network.datagramLoss, network.streamLoss, network.duplication) = (0.2, 0.2, 0.2)
        network.delayMax = .milliseconds(40)
        // The first seed is an address where nothing listens; the second starts last.
        for number in moved.dropFirst() {
            try start(number, seeds: [2 * count, count], in: network)
        }
        network.run(for: network.random.duration(upTo: .seconds(120)))
        try start(count, seeds: [], in: network)
        var found: Set<[Int]> = []
        network.run(for: .seconds(120)) {
            for observer in moved {
                for member in moved {
                    let known = network.machines[observer].membership?.member(network.id(member))
                    if known?.address == VirtualNetwork.address(member) {
                        found.insert([observer, member])
                    } else if found.remove([observer, member]) != nil {
                        Issue.record("\(observer) went back to the old address of \(member)")
                    }
                }
            }
            return isHealed(moved, in: network)
        }
        #expect(isHealed(moved, in: network))
        for number in moved { #expect(network.machines[number].notes.original == nil) }
    }

    @Test func `seeds are contacted with backoff, and not at all once nobody is missing`() throws {
        let network = try movedCluster(seed: 2, count: 3)
        func contacts(in time: Duration) -> Int {
            network.recorded = []
            network.run(for: time)
            return network.recorded?.count { $0.to == 6 } ?? 0
        }
        try start(4, seeds: [6, 3], in: network)
        #expect((10...16).contains(contacts(in: .seconds(80))))
        try start(3, seeds: [], in: network)
        try start(5, seeds: [4], in: network)
        network.run(for: .seconds(60))
        try #require(isHealed(3..<6, in: network))
        #expect(contacts(in: .seconds(80)) == 0)
    }

    @Test func `a seed in another cluster learns nothing`() throws {
        let network = try movedCluster(seed: 3, count: 3)
        try network.start(
            6, genesis: Genesis(bootstrapNode: network.machines[6].key.publicKey, nonce: 1))
        try start(3, seeds: [6], in: network)
        network.run(for: .seconds(30))
        #expect(network.machines[6].notes.dropped["foreign", default: 0] > 0)
        #expect(network.machines[6].membership?.memberCount == 1)
        #expect(network.state(of: 6, at: 3) == nil)
    }

    @Test func `a duplicate that contacts a seed does not displace the original`() throws {
        let network = try movedCluster(seed: 4, count: 3)
        for number in 0..<3 { try network.start(number) }
        network.run(for: .seconds(20))
        // The duplicate of machine 1 reaches its seed and nothing else.
        network.isOpen = { from, to, channel in
            from != 4 && to != 4 || from == 4 && to == 0 && channel == .stream
        }
        try start(4, seeds: [0], in: network)
        network.run(for: .seconds(120))
        #expect(isHealed(0..<3, in: network))
        #expect(network.machines[1].notes.original == nil)
    }
}
