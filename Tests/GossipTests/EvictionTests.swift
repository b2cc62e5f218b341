import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// All members ignore an evicted node, and no token lets it join again.
@Suite struct EvictionTests {
    /// A cluster of machines 0…4, all of which know that 0 and 1 are the voters.
    private func network(
        seed: UInt64 = 1, mutation: GossipMutation? = nil
    ) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: 7, mutation: mutation)
        try network.bootstrap()
        for number in 1..<5 {
            try network.join(number, by: network.token(from: number == 4 ? 3 : 0))
            network.run(for: .seconds(2))
        }
        network.tellVoters([0, 1])
        network.run(for: .seconds(10))
        return network
    }

    private func everybody(
        _ network: VirtualNetwork, sees state: MembershipState?, of number: Int,
        among observers: [Int] = [0, 1, 2, 4]
    ) -> Bool {
        observers.allSatisfy { network.state(of: number, at: $0) == state }
    }

    @Test(.slow, arguments: 1...10 as ClosedRange<UInt64>)
    func `an evicted node is shown so, learns of it, and goes silent`(seed: UInt64) throws {
        let network = try network(seed: seed)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        #expect(everybody(network, sees: .evicted, of: 3))
        #expect(network.allSee([0, 1, 2, 4]))
        #expect(network.machines[3].notes.isEvicted)
        let sent = network.machines[3].packetsSent
        network.run(for: .seconds(60))
        #expect(network.machines[3].packetsSent == sent)
        // The evicted node and the others remember the eviction after a restart.
        for number in 0..<4 { network.kill(number) }
        for number in 0..<4 { try network.start(number) }
        #expect(network.machines[3].membership?.ownEviction != nil)
        network.run(for: .seconds(30))
        #expect(everybody(network, sees: .evicted, of: 3))
        #expect(network.allSee([0, 1, 2, 4]))
        #expect(network.machines[3].packetsSent == sent)
    }

    @Test func `member lists agree after an eviction, so exchanges stop`() throws {
        let network = try network()
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(20))
        let prints = [0, 1, 2, 4].compactMap { network.machines[$0].membership?.fingerprint }
        #expect(Set(prints).count == 1 && prints.count == 4)
    }

    @Test func `a copy of an evicted key can do nothing`() throws {
        let network = try network()
        let boot = try #require(network.machines[3].membership?.boot)
        network.kill(3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        let alive = try #require(network.machines[2].membership?.table[network.id(2)]?.alive)
        network.machines[2].notes.delivered = []
        for channel in [Channel.datagram, .stream] {
            for message in [
                .application([1, 2, 3]), .ping(number: 7, memberList: 0, []),
                .rumours([network.accusation(of: 1, incarnation: 1, by: 3), .alive(alive)]),
                .exchange([], wantsReply: true), .wantAdmission(network.id(1)),
            ] as [GossipMessage] {
                network.recorded = []
                network.speak(as: 3, boot: boot, to: 2, message, via: channel)
                let answers = (network.recorded ?? []).filter { $0.from == 2 && $0.to == 3 }
                // An evicted node gets a rate-limited eviction notice over a stream, but no answer
                // to a datagram.
                #expect(answers.isEmpty || channel == .stream)
            }
        }
        #expect(network.machines[2].notes.delivered.isEmpty)
        #expect(network.machines[2].notes.dropped["evicted"] == 10)
        #expect(network.state(of: 1, at: 2) == .alive)
    }

    @Test func `an evicted key can't join again with any token`() throws {
        let network = try network()
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        network.machines[3].disk = [:]
        try network.join(3, by: network.token(from: 1), seeds: [2])
        network.run(for: .seconds(5))
        #expect(network.machines[3].notes.refusal == .evicted)
        #expect(network.machines[3].membership?.isMember == false)
        #expect(everybody(network, sees: .evicted, of: 3))
    }

    @Test func `an evicted node's tokens are void`() throws {
        let network = try network()
        let token = try network.token(from: 3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        try network.join(5, by: token, seeds: [2])
        network.run(for: .seconds(5))
        #expect(network.machines[5].notes.refusal == .evictedInviter)
    }

    @Test func `nodes that an evicted node sponsored stay only if they are spared`() throws {
        let network = try network()
        try network.join(5, by: network.token(from: 4), seeds: [4])
        network.run(for: .seconds(5))
        let spares = try #require(
            network.machines[0].membership?.plannedEviction(
                of: network.id(3), isCascading: false, at: network.now))
        #expect(spares.nodes == [network.id(3)] && spares.spared == [network.id(4)])
        let cascade = try #require(
            network.machines[0].membership?.plannedEviction(
                of: network.id(3), isCascading: true, at: network.now))
        #expect(Set(cascade.nodes) == Set([3, 4, 5].map(network.id)) && cascade.spared.isEmpty)
        network.evict([3], by: 0, sparing: [], toldTo: [0, 1])
        network.run(for: .seconds(3))
        // Nodes admitted through the evicted node, even indirectly, lose their admission.
        #expect(everybody(network, sees: .evicted, of: 4, among: [0, 1, 2]))
        #expect(everybody(network, sees: .evicted, of: 5, among: [0, 1, 2]))
        #expect(network.machines[2].membership?.ring?[network.id(5)] == nil)
    }

    @Test func `a node admitted by an evicted key is rejected by all, however late they learn`()
        throws
    {
        let network = try network()
        // Partition machines 3, 4 and 6 from the rest, so that they do not learn of machine 3's
        // eviction.
        let outside: Set = [3, 4, 6]
        network.isOpen = { from, to, _ in outside.contains(from) == outside.contains(to) }
        let token = try network.token(from: 3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1], isTold: false)
        network.run(for: .seconds(2))
        try network.join(6, by: token, seeds: [3])
        network.run(for: .seconds(5))
        #expect(network.machines[6].membership?.isMember == true)
        #expect(network.state(of: 6, at: 4) == .alive)
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(60))
        #expect(everybody(network, sees: .evicted, of: 3))
        #expect(everybody(network, sees: nil, of: 6, among: [0, 1, 2]))
        #expect(network.machines[4].membership?.ring?[network.id(6)] == nil)
        #expect(network.allSee([0, 1, 2, 4]))
        // The rejected node may still join with another member's token.
        network.machines[6].disk = [:]
        try network.join(6, by: network.token(from: 0), seeds: [4])
        network.run(for: .seconds(20))
        #expect(network.allSee([0, 1, 2, 4, 6]))
    }

    @Test(arguments: [false, true])
    func `a joiner too late to be spared is notified, and remembers it after a restart`(
        isHeardOf: Bool
    ) throws {
        let network = try network()
        // Nodes sponsored by node 3 survive its eviction only if they were admitted before the
        // eviction was requested. Node 5 joins too late: either while the lock commits the
        // eviction, or afterwards, while node 3 is still unaware of it.
        let token = try network.token(from: 3)
        if !isHeardOf {
            network.isOpen = { from, to, _ in [3, 5].contains(from) == [3, 5].contains(to) }
            network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        }
        try network.join(5, by: token, seeds: [3])
        network.run(for: .seconds(5))
        #expect(network.machines[5].membership?.isMember == true)
        if isHeardOf {
            network.tellVoters([0, 1])
            network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        }
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(60)) { network.machines[5].notes.isEvicted }
        #expect(network.machines[5].notes.isEvicted)
        #expect(network.allSee([0, 1, 2, 4]))
        network.kill(5)
        try network.start(5)
        #expect(network.machines[5].membership?.ownEviction != nil)
    }

    @Test(.slow, arguments: 1...30 as ClosedRange<UInt64>)
    func `a node whose disk lost its own admission does not count as evicted`(seed: UInt64) throws {
        let network = try network(seed: seed)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        network.kill(2)
        let admission = try #require(
            network.machines[0].membership?.ring?.chain(of: network.id(2)).last)
        guard case .put(let space, let key, _) = MembershipRows.admission(admission) else {
            Issue.record("an admission is not stored as a row")
            return
        }
        try #require(network.machines[2].disk[space]?[key] != nil)
        network.store([.delete(space, key: key)], 2)
        try network.start(2)
        #expect(network.machines[2].membership?.ownEviction == nil)
        network.run(for: .seconds(30))
        #expect(network.allSee([0, 1, 2, 4]))
        // The node has recovered its admission.
        #expect(network.machines[2].disk[space]?[key] != nil)
    }

    @Test(arguments: [false, true])
    func `a node that was away learns of an eviction when it is back`(restarts: Bool) throws {
        let network = try network()
        if restarts {
            network.kill(2)
        } else {
            network.isOpen = { from, to, _ in from != 2 && to != 2 }
        }
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(20))
        if restarts { try network.start(2) }
        network.isOpen = { _, _, _ in true }
        network.tellVoters([0, 1])
        network.run(for: .seconds(5))
        #expect(network.state(of: 3, at: 2) == .evicted)
        network.run(for: .seconds(10))
        #expect(network.allSee([0, 1, 2, 4]))
    }

    @Test func `a node evicted while it was away is notified when it is back`() throws {
        let network = try network()
        network.kill(3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(5))
        try network.start(3)
        network.run(for: .seconds(5)) { network.machines[3].notes.isEvicted }
        #expect(network.machines[3].notes.isEvicted)
        network.kill(3)
        try network.start(3)
        #expect(network.machines[3].membership?.ownEviction != nil)
    }

    /// Found by a soak test: the eviction was signed only by a voter that the evicted node did not
    /// know.
    @Test func `an evicted node that missed a voter change is still notified`() throws {
        let network = try network()
        network.kill(3)
        network.tellVoters([1, 2])
        network.evict([3], by: 2, sparing: [4], toldTo: [2])
        network.run(for: .seconds(5))
        #expect(everybody(network, sees: .evicted, of: 3))
        try network.start(3)
        network.run(for: .seconds(60)) { network.machines[3].notes.isEvicted }
        #expect(network.machines[3].notes.isEvicted)
    }

    /// Found by a soak test: the eviction notice was sent to the evicted node's old address, so a
    /// duplicate at another address kept running.
    @Test func `a copy of an evicted node's disk is notified, wherever it runs`() throws {
        let network = try network()
        network.kill(3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        network.machines[5].key = network.machines[3].key
        network.machines[5].disk = network.machines[3].disk
        try network.start(5)
        network.run(for: .seconds(10)) { network.machines[5].notes.isEvicted }
        #expect(network.machines[5].notes.isEvicted)
        #expect(everybody(network, sees: .evicted, of: 3))
    }

    @Test func `a joiner learns of an eviction from its first member list`() throws {
        let network = try network()
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        network.kill(1)
        try network.join(5, by: network.token(from: 0), seeds: [2])
        network.run(for: .seconds(1))
        #expect(network.machines[5].membership?.isMember == true)
        #expect(network.state(of: 3, at: 5) == .evicted)
    }

    // MARK: Trusted signers

    @Test func `neither a non-voter nor a forged signature can evict a node`() throws {
        let network = try network()
        let boot = try #require(network.machines[2].membership?.boot)
        network.freeze(2)
        var certificate = network.certificate(
            of: network.eviction(of: [0], by: 1, sparing: [1, 2, 3, 4]), signedBy: 2)
        network.speak(as: 2, boot: boot, to: 4, .rumours([.ringChange(certificate)]))
        #expect(network.machines[4].membership?.ringChanges.isEmpty == true)
        certificate.signer = network.id(1)
        network.speak(as: 2, boot: boot, to: 4, .rumours([.ringChange(certificate)]))
        #expect(network.machines[4].membership?.ringChanges.isEmpty == true)
        #expect(network.machines[4].notes.dropped["forged statement"] == 1)
        // Any member may relay a voter's certificate.
        certificate = network.certificate(
            of: network.eviction(of: [3], by: 1, sparing: [4]), signedBy: 1)
        network.speak(as: 2, boot: boot, to: 4, .rumours([.ringChange(certificate)]))
        #expect(network.machines[4].membership?.ringChanges.count == 1)
    }

    @Test func `a joiner accepts only its own eviction from any member`() throws {
        let network = try network()
        try network.join(5, by: network.token(from: 3), seeds: [3])
        network.run(for: .seconds(5))
        let boot = try #require(network.machines[3].membership?.boot)
        network.freeze(3)
        for (spared, isOut) in [([4, 5], false), ([4], true)] {
            let certificate = network.certificate(
                of: network.eviction(of: [3], by: 2, sparing: spared), signedBy: 2)
            network.speak(as: 3, boot: boot, to: 5, .rumours([.ringChange(certificate)]))
            #expect(network.machines[5].membership?.ringChanges.isEmpty == !isOut)
            #expect(network.machines[5].notes.isEvicted == isOut)
        }
    }

    @Test func `an eviction that names a thousand nodes reaches all`() throws {
        let network = try network()
        network.evict([3], by: 0, sparing: [4], andSparing: 1_000, toldTo: [0])
        network.run(for: .seconds(3))
        #expect(everybody(network, sees: .evicted, of: 3))
        #expect(network.allSee([0, 1, 2, 4]))
    }

    @Test func `eviction notices are rate limited`()
        throws
    {
        let network = try network()
        let boot = try #require(network.machines[3].membership?.boot)
        network.kill(3)
        network.evict([3], by: 0, sparing: [4], toldTo: [0, 1])
        network.run(for: .seconds(3))
        network.recorded = []
        for _ in 0..<100 {
            network.speak(as: 3, boot: boot, to: 2, .application([1]), via: .stream)
        }
        let answers = (network.recorded ?? []).count { $0.from == 2 && $0.to == 3 }
        #expect(answers == GossipConfiguration.evictionNoticesPerSecondMax)
    }
}

extension VirtualNetwork {
    func tellVoters(_ voters: [Int]) {
        for machine in machines { tell(machine.number, .voters(voters.map(id))) }
    }

    func eviction(
        of numbers: [Int], by author: Int, sparing spared: [Int], andSparing more: Int = 0
    ) -> KeyRingChange {
        let unauthenticated = (0..<more).map { NodeID(Wide128(high: 99, low: UInt64($0))) }
        return KeyRingChange(
            mark: FencingToken(generation: 1, index: 50 + UInt64(numbers[0])),
            kind: .eviction(
                Eviction(
                    nodes: numbers.map(id), spared: spared.map(id) + unauthenticated,
                    author: id(author), time: wallTime)))
    }

    /// Delivers an eviction to `voters`, as if the lock had committed it.
    func evict(
        _ numbers: [Int], by author: Int, sparing spared: [Int], andSparing more: Int = 0,
        toldTo voters: [Int], isTold: Bool = true
    ) {
        let ringChange = eviction(of: numbers, by: author, sparing: spared, andSparing: more)
        let isOpen = self.isOpen
        if !isTold { self.isOpen = { !numbers.contains($1) && isOpen($0, $1, $2) } }
        for voter in voters { tell(voter, .changeRing(ringChange)) }
        self.isOpen = isOpen
    }

    func certificate(of ringChange: KeyRingChange, signedBy signer: Int) -> KeyRingChangeCertificate
    {
        var certificate = KeyRingChangeCertificate(ringChange: ringChange, signer: id(signer))
        if let cluster = machines[0].membership?.clusterID {
            certificate.signature = machines[signer].key.sign(certificate.statement(in: cluster))
        }
        return certificate
    }
}
