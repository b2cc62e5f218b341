import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Key rotation: a node gets a new key and keeps its ID, and the old key becomes useless.
@Suite struct RotationTests {
    /// A cluster of machines 0…4 in which 0 and 1 vote; 3 has sponsored 4.
    private func network(seed: UInt64 = 1) throws -> VirtualNetwork {
        let network = VirtualNetwork(seed: seed, count: 7)
        try network.bootstrap()
        for number in 1..<5 {
            try network.join(number, by: network.token(from: number == 4 ? 3 : 0))
            network.run(for: .seconds(2))
        }
        network.tellVoters([0, 1])
        network.run(for: .seconds(10))
        return network
    }

    @Test(.slow, arguments: 1...10 as ClosedRange<UInt64>, [0, 1, 3])
    func `a node that rotates its key stays a member, and nobody is declared dead`(
        seed: UInt64, number: Int
    ) throws {
        let network = try network(seed: seed)
        let begin = network.now
        let old = network.machines[number].key
        try network.renew(number)
        network.run(for: .seconds(30))
        #expect(network.machines[number].notes.keysRenewed == 1)
        #expect(network.allSee(0..<5))
        #expect(network.deaths(of: 0..<5, seenBy: 0..<5, since: begin) == 0)
        for observer in 0..<5 {
            let ring = try #require(network.machines[observer].membership?.ring)
            let key = try #require(ring[network.id(number)])
            #expect(key != old.publicKey)
            #expect(ring.keyOwner(under: key.id) == (network.id(number), false))
            #expect(ring.keyOwner(under: old.publicKey.id) == (network.id(number), true))
            let outsider = network.machines[6].key.publicKey.id
            #expect(ring.keyOwner(under: outsider) == (outsider, false))
            #expect(ring.admissions.count == 4)
        }
        let prints = (0..<5).compactMap { network.machines[$0].membership?.fingerprint }
        #expect(Set(prints).count == 1)
        // Rotate once more, and restart all nodes.
        try network.renew(number)
        network.run(for: .seconds(10))
        for machine in 0..<5 { network.kill(machine) }
        for machine in 0..<5 { try network.start(machine) }
        network.run(for: .seconds(30))
        #expect(network.allSee(0..<5))
        #expect(network.machines[number].membership?.keySerial == 2)
    }

    @Test func `packets under a retired key are dropped`() throws {
        let network = try network()
        let boot = try #require(network.machines[3].membership?.boot)
        let thief = network.machines[3].key
        try network.renew(3)
        network.run(for: .seconds(5))
        let alive = network.machines[3].key
        network.machines[3].key = thief
        network.machines[2].notes.delivered = []
        network.machines[2].notes.dropped = [:]
        network.speak(as: 3, boot: boot, to: 2, .application([1]))
        network.speak(as: 3, boot: boot, to: 2, .application([1]), via: .stream)
        network.machines[3].key = alive
        #expect(network.machines[2].notes.delivered.isEmpty)
        #expect(network.machines[2].notes.dropped["retired key"] == 2)
    }

    @Test func `a statement under a retired key is ignored, but is no forgery`() throws {
        let network = try network()
        let boot = try #require(network.machines[2].membership?.boot)
        let retired = network.machines[3].key
        try network.renew(3)
        network.run(for: .seconds(5))
        network.freeze(2)
        let membership = try #require(network.machines[0].membership)
        let accused = try #require(membership.member(network.id(1)))
        let alive = network.machines[3].key
        network.machines[3].key = retired
        let accusation = network.accusation(of: 1, incarnation: accused.incarnation, by: 3)
        network.machines[3].key = alive
        var leaveMessage = LeaveStatement(
            subject: network.id(2),
            incarnation: try #require(membership.member(network.id(2))).incarnation)
        leaveMessage.signature = network.machines[2].key.sign(
            leaveMessage.statement(in: try #require(membership.clusterID)))
        network.machines[0].notes.dropped = [:]
        network.speak(as: 2, boot: boot, to: 0, .rumours([accusation, .leave(leaveMessage)]))
        #expect(network.state(of: 1, at: 0) == .alive)
        // The next rumour in the same message is still processed.
        #expect(network.state(of: 2, at: 0) == .left)
        #expect(network.machines[0].notes.dropped["forged statement"] == nil)
    }

    @Test func `joiners accept the accusations of a node that has rotated its key`() throws {
        let network = try network()
        network.kill(4)
        network.run(for: .seconds(60)) { network.state(of: 4, at: 3) == .dead }
        try network.renew(3)
        network.run(for: .seconds(5))
        try network.join(5, by: network.token(from: 3), seeds: [3])
        network.run(for: .seconds(5)) { network.machines[5].membership?.isMember == true }
        #expect(network.state(of: 4, at: 5) == .suspect)
        #expect(network.machines[5].notes.dropped["forged statement"] == nil)
    }

    @Test func `a later admission by the retired key is void`() throws {
        let network = try network()
        let thief = network.machines[3].key
        try network.renew(3)
        network.run(for: .seconds(5))
        let ring = try #require(network.machines[2].membership?.ring)
        let joiner = network.machines[6].key
        let seed = [UInt8](repeating: 5, count: 32)
        let token = JoinToken(
            cluster: ring.cluster, inviter: thief, seed: seed,
            expiry: network.wallTime + .seconds(60), scheme: network.scheme)
        let pair = network.scheme.keyPair(seed: seed)
        var admission = Admission(
            nodeKey: joiner.publicKey, invitation: token.invitation,
            tokenSignature: network.scheme.sign(
                Admission.tokenStatement(nodeKey: joiner.publicKey, cluster: ring.cluster),
                secret: pair.secret), admitter: network.id(3))
        admission.signature = thief.sign(admission.statement)
        var copy = ring
        #expect(copy.add(admission) == .void)
        #expect(copy[joiner.id] == nil)
        // A node that was sponsored with the old key before the rotation stays a member.
        #expect(copy[network.id(4)] != nil)
    }

    @Test func `a token issued before a rotation stays valid`() throws {
        let network = try network()
        let token = try network.token(from: 3)
        try network.renew(3)
        network.run(for: .seconds(5))
        try network.join(5, by: token, seeds: [2])
        network.run(for: .seconds(5))
        #expect(network.machines[5].membership?.isMember == true)
        try network.join(6, by: network.token(from: 3), seeds: [5])
        network.run(for: .seconds(20))
        #expect(network.allSee(0..<7))
    }

    @Test func `a joiner that missed its rotated sponsor's reply joins through any seed`() throws {
        let network = try network()
        try network.renew(3)
        network.run(for: .seconds(5))
        network.isOpen = { from, to, _ in from != 3 || to != 5 }
        try network.join(5, by: network.token(from: 3), seeds: [2])
        network.run(for: .seconds(5)) { network.state(of: 5, at: 2) != nil }
        #expect(network.state(of: 5, at: 2) != nil)
        #expect(network.machines[5].membership?.isMember == false)
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(10)) { network.machines[5].membership?.isMember == true }
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<6))
    }

    @Test func `a join under the retired key is refused`() throws {
        let network = try network()
        let thief = network.machines[3].key
        try network.renew(3)
        network.run(for: .seconds(5))
        network.kill(3)
        network.machines[3].disk = [:]
        network.machines[3].key = thief
        network.machines[3].nextKey = nil
        try network.join(3, by: network.token(from: 0), seeds: [2])
        network.run(for: .seconds(5))
        #expect(network.machines[3].notes.refusal == .retiredKey)
    }

    @Test(arguments: [false, true])
    func `of two nodes, one learns the new key from the other`(isAway: Bool) throws {
        let network = VirtualNetwork(seed: 3, count: 2)
        try network.form()
        network.tellVoters([0])
        network.run(for: .seconds(2))
        if isAway { network.kill(1) } else { network.isOpen = { _, _, _ in false } }
        let change = try network.planRotation(of: 0)
        network.agree(on: change, toldTo: [0])
        network.run(for: .seconds(2))
        #expect(network.machines[0].notes.keysRenewed == 1)
        network.isOpen = { _, _, _ in true }
        if isAway { try network.start(1) }
        network.run(for: .seconds(10)) { network.machines[1].membership?.ringChanges.count == 1 }
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<2))
        #expect(network.machines[1].membership?.ringChanges.count == 1)
    }

    @Test(arguments: [false, true])
    func `two nodes that rotated their keys while apart find each other again`(
        isRestarted: Bool
    ) throws {
        let network = VirtualNetwork(seed: 8, count: 2)
        try network.form()
        network.tellVoters([0, 1])
        network.run(for: .seconds(2))
        network.isOpen = { _, _, _ in false }
        for number in 0..<2 {
            let change = try network.planRotation(of: number)
            network.agree(on: change, toldTo: [number])
            network.run(for: .seconds(1))
        }
        #expect((0..<2).allSatisfy { network.machines[$0].notes.keysRenewed == 1 })
        if isRestarted { for number in 0..<2 { network.kill(number) } }
        network.isOpen = { _, _, _ in true }
        if isRestarted { for number in 0..<2 { try network.start(number) } }
        network.run(for: .seconds(60)) {
            (0..<2).allSatisfy { network.machines[$0].membership?.ringChanges.count == 2 }
        }
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<2))
        #expect(
            (0..<2).allSatisfy { network.machines[$0].membership?.ringChanges.count == 2 })
    }

    // MARK: Crashes and races

    /// The step of the rotation at which the daemon crashes.
    enum Crash: CaseIterable {
        case beforeTheLockAgrees, beforeItHears, beforeTheKeyIsKept
    }

    @Test(arguments: Crash.allCases)
    func `a node recovers from a crash with one of its two keys`(crash: Crash) throws {
        let network = try network()
        let change = try network.planRotation(of: 3)
        if crash == .beforeTheKeyIsKept {
            network.agree(on: change, toldTo: [0, 1])
            network.run(for: .seconds(3))
        }
        network.kill(3)
        if crash == .beforeItHears { network.agree(on: change, toldTo: [0, 1]) }
        network.run(for: .seconds(20))
        try network.start(3)
        network.tellVoters([0, 1])
        network.run(for: .seconds(60)) { network.allSee(0..<5) }
        #expect(network.allSee(0..<5))
        #expect(
            network.machines[3].membership?.keySerial == (crash == .beforeTheLockAgrees ? 0 : 1))
        #expect(network.machines[3].notes.keysRenewed > 0 || crash == .beforeTheLockAgrees)
    }

    @Test func `a node that restarts during a rotation admits nobody with the old key`() throws {
        let network = try network()
        let change = try network.planRotation(of: 3)
        network.kill(3)
        network.agree(on: change, toldTo: [0, 1])
        network.run(for: .seconds(3))
        // A new node tries to join through the restarted node 3, which does not yet know that its
        // own key rotation was committed.
        network.isOpen = { from, to, _ in [3, 5].contains(from) == [3, 5].contains(to) }
        try network.start(3)
        try network.join(5, by: network.token(from: 3), seeds: [3])
        network.run(for: .seconds(1))
        #expect(network.machines[5].membership?.isMember == false)
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(60)) { network.allSee(0..<6) }
        #expect(network.allSee(0..<6))
        #expect(network.machines[3].notes.keysRenewed > 0)
    }

    @Test func `a node keeps its ID whichever writes of a rotation survive a crash`() throws {
        let network = try network()
        let node = network.id(3)
        let ringChange = KeyRingChange(
            mark: FencingToken(generation: 1, index: 1), kind: try network.planRotation(of: 3))
        let planned = network.machines[3]
        let next = try #require(planned.nextKey)
        var membership = try #require(planned.membership)
        var writes: [[DurableWrite]] = []
        membership.handle(.changeRing(ringChange), at: network.now) { effect in
            if case .persist(let rows) = effect { writes.append(rows) }
        }
        #expect(writes.count > 1)
        for count in 0...writes.count {
            network.machines[3] = planned
            network.store(writes.prefix(count).flatMap { $0 }, 3)
            try network.start(3)
            let isRenewed = network.machines[3].notes.keysRenewed > 0
            #expect(isRenewed == (count > 0))
            // Restart with only the new key, as if the key file had been replaced. The node must
            // keep its ID, which the new key file does not contain.
            if isRenewed { try network.start(3, key: next) }
            #expect(network.machines[3].membership?.id == node)
        }
    }

    @Test func `when a thief rotates the key first, the owner learns of it and stops`() throws {
        let network = try network()
        let owner = network.machines[3].key
        let mine = try network.planRotation(of: 3)
        // A thief with the node's old key also rotates it, but to a different new key than the node
        // chose.
        let ring = try #require(network.machines[3].membership?.ring)
        var theirs = RotationStatement(
            node: owner.id, serial: 1,
            newKey: NodeKey(seed: [UInt8](repeating: 77, count: 32), scheme: network.scheme)
                .publicKey.bytes, spared: [network.id(4)])
        theirs.signature = owner.sign(theirs.statement(in: ring.cluster))
        network.agree(on: .rotation(theirs), toldTo: [0, 1])
        network.run(for: .seconds(5))
        #expect(network.machines[3].notes.isSuperseded)
        let sent = network.machines[3].packetsSent
        network.run(for: .seconds(30))
        #expect(network.machines[3].packetsSent == sent)
        #expect(mine != .rotation(theirs))
    }

    @Test func `a voter can't rotate another node's key without that node's signature`() throws {
        let network = try network()
        var forged = RotationStatement(
            node: network.id(3), serial: 1, newKey: network.machines[1].key.publicKey.bytes,
            spared: [])
        forged.signature = network.machines[1].key.sign(
            forged.statement(in: try #require(network.machines[0].membership?.clusterID)))
        network.agree(on: .rotation(forged), toldTo: [0, 1])
        network.run(for: .seconds(10))
        #expect(network.allSee(0..<5))
        #expect(
            network.machines[2].membership?.ring?[network.id(3)]
                == network.machines[3].key.publicKey)
    }

    @Test(arguments: [(1, 2), (RotationStatement.sparedMax, 1)])
    func `a member presents the newest key-ring changes that fit, and the largest fits`(
        sparedCount: Int, shownCount: Int
    ) throws {
        let network = try network()
        let node = network.id(3)
        var membership = try #require(network.machines[3].membership)
        for serial in 1...2 as ClosedRange<UInt32> {
            var rotation = RotationStatement(
                node: node, serial: serial,
                newKey: [UInt8](repeating: UInt8(serial), count: RotationStatement.keySizeBytes),
                spared: (0..<sparedCount).map { NodeID(Wide128(high: 2, low: UInt64($0))) })
            rotation.signature = [UInt8](repeating: 2, count: RotationStatement.signatureSizeBytes)
            var certificate = KeyRingChangeCertificate(
                ringChange: KeyRingChange(
                    mark: FencingToken(generation: 1, index: 1_000 + UInt64(serial)),
                    kind: .rotation(rotation)), signer: network.id(0))
            certificate.signature = [UInt8](repeating: 3, count: Signature.sizeBytes)
            _ = membership.identity.apply(certificate) { _ in }
        }
        let message = try #require(
            Introducer.message(about: node, table: membership.table, identity: membership.identity))
        #expect(
            message.encoded.count + Envelope.overheadSizeBytes
                <= GossipMessage.introductionSizeBytesMax)
        guard case .introduction(_, let shown) = message else { throw CodecError.malformed }
        let marks: [UInt64?] = shown.map { rumour in
            guard case .ringChange(let certificate) = rumour else { return nil }
            return certificate.ringChange.mark.index
        }
        #expect(marks == [1_001, 1_002].suffix(shownCount))
    }

    @Test(arguments: [0, 1])
    func `a key rotation spares nodes up to its limit, and no more`(excess: UInt64) {
        let spared = (1...UInt64(RotationStatement.sparedMax) + excess).map {
            NodeID(Wide128(high: 2, low: $0))
        }
        var rotation = RotationStatement(
            node: spared[0], serial: 1,
            newKey: [UInt8](repeating: 1, count: RotationStatement.keySizeBytes), spared: spared)
        rotation.signature = [UInt8](repeating: 2, count: RotationStatement.signatureSizeBytes)
        #expect(((try? RotationStatement(decoding: rotation.encoded)) == nil) == (excess == 1))
    }
}

extension VirtualNetwork {
    /// Generates a new key for a machine, and returns the signed rotation to it.
    func planRotation(of number: Int) throws -> KeyRingChange.Kind {
        let serial = UInt8(truncatingIfNeeded: machines[number].membership?.keySerial ?? 0)
        var seed = [UInt8](repeating: 40 + serial, count: NodeKey.seedSizeBytes)
        seed[0] = UInt8(number)
        let next = NodeKey(seed: seed, scheme: scheme)
        machines[number].nextKey = next
        guard let rotation = machines[number].membership?.planRotation(to: next) else {
            throw CodecError.malformed
        }
        return .rotation(rotation)
    }

    /// Delivers a key-ring change to `voters`, as if the lock had committed it.
    func agree(on change: KeyRingChange.Kind, toldTo voters: [Int]) {
        let ringChange = KeyRingChange(
            mark: FencingToken(
                generation: 1, index: UInt64(now.nanoseconds / 1_000_000)), kind: change)
        for voter in voters { tell(voter, .changeRing(ringChange)) }
    }

    /// Rotates a machine's key, and updates its key files as a daemon would.
    func renew(_ number: Int) throws {
        let change = try planRotation(of: number)
        agree(on: change, toldTo: [0, 1])
        run(for: .seconds(2))
        guard let next = machines[number].nextKey, machines[number].notes.keysRenewed > 0 else {
            return
        }
        machines[number].key = next.owned(by: machines[number].key.id)
        machines[number].nextKey = nil
    }
}
