import Model
import TestSupport
import Testing

@testable import Gossip
@testable import GossipHarness

/// Reintroduces known bugs of other implementations one by one; the tests must detect each.
@Suite(.slow) struct MutationTests {
    @Test(arguments: GossipMutation.allCases)
    func `each known bug fails its scenario, which passes without the bug`(
        bug: GossipMutation
    ) throws {
        #expect(try problem(with: bug, isIn: false) == nil)
        #expect(try problem(with: bug, isIn: true) != nil, "\(bug) goes unnoticed")
    }

    /// Runs a bug's scenario with or without the bug, and returns the problem, if any.
    private func problem(with bug: GossipMutation, isIn: Bool) throws -> String? {
        let network = VirtualNetwork(seed: 5, count: 5, mutation: isIn ? bug : nil)
        try network.form()
        switch bug {
        case .leavesDeadForGood: return try massRestart(network)
        case .revivesByOldView: return death(network)
        case .takesLeftForDead: return leaving(network)
        case .starvesPayloads: return news(network)
        case .stopsReconnecting: return longPartition(network)
        case .stopsAtMalformed: return garbage(network)
        case .obeysSuspicion: return silence(network)
        case .believesNewest: return try copy(network)
        case .believesOldAnswers: return try lateAnswer(network)
        case .obeysRefusal: return lie(network)
        case .admitsByAnyToken: return try leakedToken(isIn ? bug : nil)
        case .believesAnyAmendment: return try lieOnEviction(network)
        case .hearsEvicted: return try thiefOfAnEvictedKey(network)
        case .countsRepeatedAccuser: return try repeatedAccusation(network)
        case .gossipsEveryJoin: return try crowd(isIn ? bug : nil)
        case .repeatsFalseAlarms: return try slowMembers(isIn ? bug : nil)
        case .hearsOldReleases: return try oldRelease(network)
        case .hurriesBusySeed: return try busySeed(isIn ? bug : nil)
        }
    }

    /// Scenario: 200 nodes on two cores join within two seconds, at the costs of real daemons.
    private func crowd(_ bug: GossipMutation?) throws -> String? {
        let network = VirtualNetwork(seed: 1, count: 200, mutation: bug)
        let all = network.machines.indices
        try network.bootstrap()
        network.processors = Processors(
            machines: all.count, cores: 2,
            costs: Processors.Costs(
                datagram: .microseconds(500), frame: .microseconds(500),
                kilobyte: .microseconds(50), handshake: .milliseconds(2),
                memberChange: .microseconds(500)))
        let token = try network.token()
        for number in all.dropFirst() {
            try network.join(number, by: token)
            network.run(for: .milliseconds(10))
        }
        for _ in 0..<90 {
            network.run(for: .seconds(1))
            guard network.failedCount == 0 else { return "a live member is shown as failed" }
            if network.allSee(all) { return nil }
        }
        return "the member lists are incomplete"
    }

    /// Scenario: five of 200 members read their packets only every seven seconds, and one fails.
    private func slowMembers(_ bug: GossipMutation?) throws -> String? {
        let network = VirtualNetwork(seed: 1, count: 200, mutation: bug)
        try network.startFormed()
        let (slow, others, failed, seconds) = (0..<5, 5..<199, 199, 160)
        for second in 0..<seconds {
            if second == 100 { network.kill(failed) }
            for number in slow {
                if (second + number) % 7 == 0 {
                    network.thaw(number)
                } else {
                    network.freeze(number)
                }
            }
            network.run(for: .seconds(1))
        }
        guard others.allSatisfy({ network.state(of: failed, at: $0) == .dead }) else {
            return "the failure goes unnoticed for a minute"
        }
        let rate = network.packetsSent / (network.machines.count * seconds)
        return rate < 10 ? nil : "each node sends \(rate) packets a second"
    }

    /// Scenario: the seed's machine accepts the connection, but its daemon gets no CPU for a minute.
    private func busySeed(_ bug: GossipMutation?) throws -> String? {
        let network = VirtualNetwork(seed: 5, count: 2, mutation: bug)
        try network.bootstrap()
        let token = try network.token()
        network.freeze(0)
        try network.join(1, by: token)
        network.run(for: .seconds(60))
        guard network.machines[1].packetsSent <= 5 else { return "requests pile up at the seed" }
        network.thaw(0)
        network.run(for: .seconds(5))
        return network.allSee(0..<2) ? nil : "the joiner has given up"
    }

    /// Scenario: a thief uses one stolen key to accuse a node three times, while that node is
    /// frozen for less than the suspicion timeout.
    private func repeatedAccusation(_ network: VirtualNetwork) throws -> String? {
        let thief = try #require(network.machines[4].membership)
        let incarnation = try #require(thief.member(network.id(2))).incarnation
        let accusation = network.accusation(of: 2, incarnation: incarnation, by: 4)
        let begin = network.now
        network.kill(4)
        network.freeze(2)
        network.speak(
            as: 4, boot: thief.boot, to: 0, .rumours([accusation, accusation, accusation]))
        network.run(for: .milliseconds(2_900))
        network.thaw(2)
        network.run(for: .seconds(5))
        let deaths = network.deaths(of: [2], seenBy: 0..<4, since: begin)
        return deaths == 0 ? nil : "one key has made a member dead"
    }

    /// A non-voter signs another member's eviction.
    private func lieOnEviction(_ network: VirtualNetwork) throws -> String? {
        network.tellVoters([0])
        let boot = try #require(network.machines[4].membership?.boot)
        let certificate = network.certificate(
            of: network.eviction(of: [2], by: 4, sparing: []), signedBy: 4)
        network.freeze(4)
        network.speak(as: 4, boot: boot, to: 1, .rumours([.ringChange(certificate)]))
        return network.state(of: 2, at: 1) == .evicted ? "a member shuts out another one" : nil
    }

    /// An evicted node that has not learned of its eviction keeps sending.
    private func thiefOfAnEvictedKey(_ network: VirtualNetwork) throws -> String? {
        network.tellVoters([0])
        network.evict([4], by: 0, sparing: [], toldTo: [0], isTold: false)
        network.run(for: .seconds(1))
        network.machines[1].notes.delivered = []
        // The payload is long enough to trigger a challenge.
        let payload = [UInt8](repeating: 1, count: 100)
        network.tell(4, .send(payload: payload, to: network.id(1), via: .datagram))
        network.run(for: .milliseconds(500))
        return network.machines[1].notes.delivered.isEmpty ? nil : "a thief is heard"
    }

    /// All daemons are killed, and one restarts long before the others.
    private func massRestart(_ network: VirtualNetwork) throws -> String? {
        for number in 0..<5 { network.kill(number) }
        network.run(for: .seconds(5))
        try network.start(0)
        network.run(for: .seconds(60))
        for number in 1..<5 { try network.start(number) }
        network.run(for: .seconds(60)) { network.allSee(0..<5) }
        return network.allSee(0..<5) ? nil : "live nodes are seen dead"
    }

    /// One member is upgraded by two releases, and the others send it payloads.
    private func oldRelease(_ network: VirtualNetwork) throws -> String? {
        for (number, version) in [(1, "0.7.0"), (0, "0.9.0")] {
            network.machines[number].version = version
            try network.start(number)
            network.run(for: .seconds(30))
        }
        network.tell(1, .send(payload: [1], to: network.id(0), via: .stream))
        network.run(for: .seconds(1))
        return network.machines[0].notes.delivered.isEmpty ? nil : "an old release is heard"
    }

    /// A member dies, while stale member lists that show it as alive keep circulating.
    private func death(_ network: VirtualNetwork) -> String? {
        network.kill(4)
        network.run(for: .seconds(60))
        guard (0..<4).allSatisfy({ network.state(of: 4, at: $0) == .dead }) else {
            return "the dead are not seen dead"
        }
        let begin = network.now
        network.run(for: .seconds(300))
        let isRevived = network.machines.contains { machine in
            machine.notes.changes.contains { $0.at > begin && $0.member == network.id(4) }
        }
        return isRevived ? "the dead come back" : nil
    }

    /// Two joiners present one single-use token to two members that cannot reach each other.
    private func leakedToken(_ bug: GossipMutation?) throws -> String? {
        let network = VirtualNetwork(seed: 6, count: 5, mutation: bug)
        try network.bootstrap()
        for number in 1..<3 { try network.join(number, by: network.token()) }
        network.run(for: .seconds(10))
        network.isOpen = { from, to, _ in Set([from, to]).intersection([0, 1, 2]).count < 2 }
        let token = try network.token(from: 0, uses: 1)
        for number in 3..<5 { try network.join(number, by: token, seeds: [number - 2]) }
        network.run(for: .seconds(1))
        let count = (3..<5).count { network.machines[$0].membership?.isMember == true }
        return count > 1 ? "a token for one use has let \(count) in" : nil
    }

    private func leaving(_ network: VirtualNetwork) -> String? {
        network.tell(4, .leave)
        network.run(for: .seconds(10))
        network.kill(4)
        network.run(for: .seconds(30))
        network.recorded = []
        network.run(for: .seconds(120))
        let isTried = network.recorded?.contains { $0.to == 4 } == true
        if isTried { return "who has left is tried again and again" }
        return (0..<4).allSatisfy { network.state(of: 4, at: $0) == .left } ? nil : "not seen left"
    }

    /// All nodes gossip changes while node 0 sends application messages.
    private func news(_ network: VirtualNetwork) -> String? {
        var sent = 0
        for round in 0..<10 {
            for number in 0..<5 {
                let labels = ["round=\(round)"]
                network.tell(
                    number, .updateMetadata(VirtualNetwork.metadata(number, labels: labels)))
            }
            for number in 1..<5 {
                network.tell(0, .send(payload: [1], to: network.id(number), via: .datagram))
                sent += 1
            }
            network.run(for: .milliseconds(500))
        }
        let delivered = network.machines.reduce(0) { $0 + $1.notes.delivered.count }
        return delivered == sent ? nil : "\(sent - delivered) payloads of \(sent) are missing"
    }

    private func longPartition(_ network: VirtualNetwork) -> String? {
        network.isOpen = { from, to, _ in (from < 3) == (to < 3) }
        network.run(for: .seconds(60))
        for number in 0..<5 { network.freeze(number) }
        network.run(for: .seconds(2 * 86_400))
        for number in 0..<5 { network.thaw(number) }
        network.run(for: .seconds(300))
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(60)) { network.allSee(0..<5) }
        return network.allSee(0..<5) ? nil : "the halves stay apart"
    }

    /// A member sends an undecodable packet, and dies.
    private func garbage(_ network: VirtualNetwork) -> String? {
        guard let boot = network.machines[4].membership?.boot else { return "no boot" }
        network.kill(4)
        for victim in 0..<4 { network.speak(as: 4, boot: boot, to: victim, bytes: [255, 1, 2]) }
        let begin = network.now
        network.run(for: .seconds(60))
        let isNoticed = network.machines[0].notes.dropped["malformed"] == 1
        let deaths = network.deaths(of: 0..<4, seenBy: 0..<4, since: begin)
        return isNoticed && deaths == 0 ? nil : "\(deaths) live members are seen dead"
    }

    /// Starts a copy of machine 2's disk on machine 4; the two machines can't reach each other.
    private func startCopy(in network: VirtualNetwork) throws {
        network.kill(4)
        network.machines[4].disk = network.machines[2].disk
        network.isOpen = { from, to, _ in from + to != 6 || abs(from - to) != 2 }
        try network.start(4, key: network.machines[2].key)
    }

    private func copy(_ network: VirtualNetwork) throws -> String? {
        let original = network.machines[2].membership?.boot
        try startCopy(in: network)
        network.run(for: .seconds(3))
        let isKept = [0, 1, 3].allSatisfy {
            network.machines[$0].membership?.sessions[network.id(2)]?.boot == original
        }
        return isKept ? nil : "the copy has shut out the original"
    }

    /// Scenario: a peer notices a duplicate and challenges the original node.
    ///
    /// The answer arrives only after that node has restarted at the duplicate's address.
    private func lateAnswer(_ network: VirtualNetwork) throws -> String? {
        try startCopy(in: network)
        let hasLink = network.isOpen
        network.isOpen = { from, to, channel in
            hasLink(from, to, channel) && (from != 2 || to != 0 || channel == .datagram)
        }
        network.recorded = []
        network.run(for: .seconds(3)) { network.machines[0].notes.dropped["clone"] != nil }
        network.run(for: .milliseconds(20))
        let answers = (network.recorded ?? []).filter {
            $0.from == 2 && $0.to == 0 && $0.channel == .stream
        }
        guard !answers.isEmpty else { return "the copy was not noticed" }
        network.kill(4)
        network.kill(2)
        network.run(for: .seconds(1))
        try network.start(4)
        network.run(for: .seconds(1)) {
            network.machines[0].membership?.arbiter.inquiries[network.id(2)] != nil
        }
        let boot = network.machines[4].membership?.boot
        for answer in answers {
            network.tell(
                0, .received(answer.bytes, from: VirtualNetwork.address(2), via: .stream))
        }
        network.run(for: .milliseconds(300))
        let believed = network.machines[0].membership?.sessions[network.id(2)]?.boot
        return believed == boot ? nil : "a node that has moved is refused"
    }

    /// A thief of a member's key claims that another member is a duplicate.
    private func lie(_ network: VirtualNetwork) -> String? {
        guard let boot = network.machines[3].membership?.boot,
            let victim = network.machines[2].membership?.boot
        else { return "no boot" }
        network.kill(3)
        network.speak(
            as: 3, boot: boot, to: 2,
            .refusal(of: victim, original: BootID(1), at: VirtualNetwork.address(4)))
        network.run(for: .seconds(5))
        return network.machines[2].notes.original == nil ? nil : "a member has stopped another one"
    }

    /// A member is cut off until all others declare it dead, and then learns that they have.
    private func silence(_ network: VirtualNetwork) -> String? {
        network.isOpen = { from, to, _ in from != 2 && to != 2 }
        let rest = [0, 1, 3, 4]
        network.run(for: .seconds(60)) { rest.allSatisfy { network.state(of: 2, at: $0) == .dead } }
        network.isOpen = { _, _, _ in true }
        network.run(for: .seconds(60)) { network.allSee(0..<5) }
        return network.allSee(0..<5) ? nil : "a live member has obeyed"
    }
}
